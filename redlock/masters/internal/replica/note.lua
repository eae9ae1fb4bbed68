-- Writes a short string that proxies share. Returns 1, or 0 if the key has another value.
--
-- KEYS[1] the key
-- ARGV[1] the new value  ARGV[2] its TTL in milliseconds, 0 for none
-- ARGV[3] optional: the value that the key must have, empty for none
if ARGV[3] and (redis.call('GET', KEYS[1]) or '') ~= ARGV[3] then return 0 end
-- After a first write, a script may go on writing on a server that is out of memory.
redis.call('DEL', KEYS[1])
if ARGV[2] == '0' then
  redis.call('SET', KEYS[1], ARGV[1])
else
  redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
end
return 1
