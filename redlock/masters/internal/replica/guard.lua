-- Precedes each script with which recovery changes a master's keys. See Guard in guard.go.
--
-- KEYS[1] the membership record
-- The last two of ARGV are the expected record and the marker, each empty for none. They are
-- removed from ARGV.
do
  local marker = table.remove(ARGV)
  if (redis.call('GET', KEYS[1]) or '') ~= table.remove(ARGV) then return redis.error_reply('ADMITTED') end
  if marker ~= '' and redis.call('EXISTS', marker) == 0 then return redis.error_reply('UNMARKED') end
end
