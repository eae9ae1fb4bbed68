-- Removes the keys that hold these grants from a master that has no record.
--
-- KEYS and ARGV as in copy.lua
if redis.call('EXISTS', KEYS[1]) == 1 then return redis.error_reply('ADMITTED') end
for i = 2, #KEYS do
  local key = KEYS[i]
  if try('GET', key) == ARGV[3 * i - 4] and matches(grantOf(key), string.match(ARGV[3 * i - 2], '^%d+')) then
    call('DEL', key, companion .. key)
  end
end
return {}
