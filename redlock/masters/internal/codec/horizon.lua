-- Makes the horizon live at least so long, and so the one that is being measured
-- (measured.lua), if it is there.
--
-- KEYS[1] the horizon  KEYS[2] what collects it while it is measured
-- ARGV[1] the TTL  ARGV[2], ARGV[3] optional: a shard channel and a message for the other proxies
--
-- PEXPIRE comes first: it works on a master that is out of memory, too.
if redis.call('PTTL', KEYS[1]) < tonumber(ARGV[1]) then
  if redis.call('PEXPIRE', KEYS[1], ARGV[1]) == 0 then redis.call('SET', KEYS[1], '', 'PX', ARGV[1]) end
end
if redis.call('PTTL', KEYS[2]) < tonumber(ARGV[1]) then redis.call('PEXPIRE', KEYS[2], ARGV[1]) end
if ARGV[2] then redis.pcall('SPUBLISH', ARGV[2], ARGV[3]) end
return 0
