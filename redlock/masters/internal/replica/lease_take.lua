-- Sets the marker of a resync, unless another attempt has renewed its own recently. A takeover
-- deletes the other attempt's marker, which stops its writes.
--
-- KEYS[2] the lease, which names the current marker  KEYS[3] the new marker
-- ARGV[1] the TTL of both  ARGV[2] the idle time that allows a takeover, in milliseconds
--
-- Returns 1 if it set the marker, otherwise 0; and the progress of the other attempt.
local other, progress = redis.call('GET', KEYS[2]), ''
if other then
  progress = redis.call('GET', other) or ''
  local idle = ARGV[1] - redis.call('PTTL', other) -- negative if the clock was set back
  if progress ~= '' and idle >= 0 and idle < tonumber(ARGV[2]) then return {0, progress} end
end
redis.call('DEL', other or KEYS[2]) -- also lets a full master accept the SETs, so it can be swept
redis.call('SET', KEYS[3], progress ~= '' and progress or '0', 'PX', ARGV[1])
redis.call('SET', KEYS[2], KEYS[3], 'PX', ARGV[1])
return {1, progress}
