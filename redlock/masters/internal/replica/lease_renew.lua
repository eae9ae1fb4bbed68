-- Renews or releases the lease of a resync.
--
-- KEYS[1] the lease  KEYS[2] the attempt's marker
-- ARGV[1] the TTL of both, 0 to delete them  ARGV[2] the attempt's progress
--
-- Returns 1, or 0 if the attempt does not hold the lease. PEXPIRE comes first: it lets a full
-- master accept the SET.
if redis.call('GET', KEYS[1]) ~= KEYS[2] then return 0 end
redis.call('PEXPIRE', KEYS[1], ARGV[1])
if redis.call('PEXPIRE', KEYS[2], ARGV[1]) == 0 then return 0 end
if ARGV[1] ~= '0' then redis.call('SET', KEYS[2], ARGV[2], 'KEEPTTL') end
return 1
