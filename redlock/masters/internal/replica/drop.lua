-- Removes the keys that hold these grants from a master that has no record.
--
-- KEYS and ARGV as in copy.lua
if redis.call('EXISTS', KEYS[1]) == 1 then return redis.error_reply('ADMITTED') end
for i = 2, #KEYS do
  local key, token, id = KEYS[i], ARGV[3 * i - 4], string.match(ARGV[3 * i - 2], '^%d+')
  if try('GET', key) == token and matches(grantOf(key), id) then
    call('DEL', key, companion .. key)
  else
    dropFrozen(key, token, id, 0)
  end
end
return {}
