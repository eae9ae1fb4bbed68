-- Removes these grants, frozen or not, from a master that has no vote.
--
-- KEYS and ARGV as in copy.lua
for i = 2, #KEYS do
  local key, token, id = KEYS[i], ARGV[3 * i - 4], string.match(ARGV[3 * i - 2], '^%d+')
  if try('GET', key) == token and matches(grantOf(key), id) then
    call('DEL', key, companion .. key)
  else
    dropFrozen(key, token, id, 0)
  end
end
return {}
