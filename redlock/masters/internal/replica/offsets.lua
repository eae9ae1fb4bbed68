-- Stores the masters' clock offsets and advances the stamp. An empty master must stay empty for
-- bootstrap, and one that has lost its vote keeps the stamp that shows what its data is.
--
-- KEYS[1] the membership record  KEYS[2] the offsets  KEYS[3] the stamp
-- ARGV[1] the new offsets  ARGV[2] the first stamp of the master's admission
--
-- Returns the new stamp, followed by the last of the previous admission, or an empty string.
local record, stamp = unpack(redis.call('MGET', KEYS[1], KEYS[3]))
if not record then return '' end
if redis.pcall('SET', KEYS[2], ARGV[1]).err then
  redis.call('DEL', KEYS[2]) -- lets a full master accept the SET
  redis.call('SET', KEYS[2], ARGV[1])
end

local admission = string.match(ARGV[2], '^%d+ (.*)$')
if not string.find(record, '"' .. admission .. '"', 1, true) then return '' end
local number, under, prior = string.match(stamp or '', '^(%d+) ([^;]*)(.*)$')
if under == admission then
  stamp = string.format('%.0f ', number + 1) .. admission .. prior
else
  stamp = ARGV[2] .. (number and ';' .. number .. ' ' .. under or '')
end
redis.call('SET', KEYS[3], stamp)
return stamp
