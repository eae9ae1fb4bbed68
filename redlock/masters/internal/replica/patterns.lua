-- Replaces an application's entry if it is still the one that was read. Returns the entry that is there afterwards.
--
-- KEYS[1] the hash of the entries  KEYS[2] a key that must exist, so that a flushed master stays empty
-- ARGV[1] the entry's field  ARGV[2] the entry that was read, empty for none  ARGV[3] the new entry
-- ARGV[4] the field that lists the other fields, because the proxy's user may lack HKEYS
if redis.call('EXISTS', KEYS[2]) == 0 then return redis.error_reply('ERR the master has been flushed') end
local present = redis.call('HGET', KEYS[1], ARGV[1]) or ''
if present ~= ARGV[2] then return present end
-- After a first write, a script may go on writing on a server that is out of memory.
redis.call('HDEL', KEYS[1], ARGV[1])
redis.call('HSET', KEYS[1], ARGV[1], ARGV[3])
if present == '' then
  redis.call('HSET', KEYS[1], ARGV[4], (redis.call('HGET', KEYS[1], ARGV[4]) or '') .. ARGV[1] .. ' ')
end
return ARGV[3]
