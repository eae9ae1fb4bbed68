-- Returns how many keys it has examined, and then four elements for each record with a value: the
-- key's index from 0, the accepted ballot, the value's age in microseconds, and the value. A
-- value that is too large is replaced by its size.
--
-- ARGV[1]  the number of bytes of values after which it ends early
-- ARGV[2]  the size of the largest value that it reads
-- ARGV[3]  a number of strings. If there are any, it omits a value that contains none of them.
-- ARGV[4]… these strings, and then the keys. A key that the ACL denies counts as absent.
local room, most, first = tonumber(ARGV[1]), tonumber(ARGV[2]), 4 + ARGV[3]
local time = call('TIME')
local now = time[1] * 1000000 + time[2]
local args, find, type = ARGV, string.find, type

-- This is length, but it asks the ACL only once.
local measures = select(2, pcall(redis.acl_check_cmd, 'HSTRLEN', args[first], 'value')) == true
local function sizeOf(key)
  if not measures then return length(key, 'value') end
  local size = try('HSTRLEN', key, 'value')
  return type(size) == 'number' and size or 0
end

local function isWanted(key)
  if first == 4 then return true end
  local value = call('HGET', key, 'value')
  for i = 4, first - 1 do
    if find(value, args[i], 1, true) then return true end
  end
  return false
end

local out, n = {0}, 1
for i = first, #args do
  if room < 0 then break end
  local key = args[i]
  local size = sizeOf(key)
  if size > most or size > 0 and isWanted(key) then
    local r = call('HMGET', key, 'accepted', 'born', size <= most and 'value' or '')
    out[n + 1], out[n + 2], out[n + 3], out[n + 4] = i - first, r[1], now - (tonumber(r[2]) or now), r[3] or size
    n = n + 4
  end
  if size <= most or not measures then room = room - size end
  out[1] = i - first + 1
end
return out
