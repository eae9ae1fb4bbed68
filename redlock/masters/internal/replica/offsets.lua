-- Stores the masters' clock offsets. An empty master must stay empty for bootstrap.
--
-- KEYS[1] the membership record  KEYS[2] the offsets  ARGV[1] their new value
if redis.call('EXISTS', KEYS[1]) == 0 then return 0 end
if redis.pcall('SET', KEYS[2], ARGV[1]).err then
  redis.call('DEL', KEYS[2]) -- lets a full master accept the SET
  redis.call('SET', KEYS[2], ARGV[1])
end
return 1
