-- Answers value, remaining TTL and tag of each key. The value of a register's record is a list:
-- the ballots promised and accepted, its age in microseconds, the value proper, 1 if the key
-- is owned, and the token, tag and TTL of a frozen copy, if any (see register.lua). It is
-- false for what is not there, or anything else.
--
-- KEYS the keys
-- ARGV[1] how many bytes of values it may read: it ends early then
-- ARGV[2] how many of each value are wanted
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]

local room, most = tonumber(ARGV[1]), tonumber(ARGV[2])
local measures = most <= 2 * large and select(2, pcall(redis.acl_check_cmd, 'HSTRLEN', KEYS[1], '')) == true

-- record is what a hash holds, if it is a record. Lua cannot read a part of a
-- field, so the first bytes of a value above 1 MiB are replaced by some that are no valid header.
local function record(key)
  local huge = measures and call('HSTRLEN', key, 'value') > 2 ^ 20
  local r = call('HMGET', key, 'promised', 'accepted', 'born', huge and '' or 'value', 'owned', 'copy', 'tag', 'ends')
  if not r[1] then return false end
  if huge then r[4] = string.rep('\255', most) end
  local fields = {r[1], r[2] or '', string.format('%.0f', now - (r[3] or now)), r[4] or '', r[5] and 1 or 0}
  local ttl = (r[8] or 0) - math.floor(now / 1000)
  if ttl >= 0 then fields[6], fields[7], fields[8] = r[6], r[7], ttl end
  return fields
end

-- This is grantOf for many keys, in fewer calls: they dominate the time of a resync.
local keys, companions, type = KEYS, {}, type
for i = 1, #keys do companions[i] = companion .. keys[i] end
local tags = call('MGET', unpack(companions))

local out = {}
local millis = math.floor(now / 1000)
-- Whatever Lua reads blocks the master, so it counts against the room even if it is cut.
local ranges = most <= large and select(2, pcall(redis.acl_check_cmd, 'GETRANGE', keys[1], 0, 0)) == true
local function text(key)
  local value = ranges and try('GETRANGE', key, 0, math.max(most - 1, 0))
  if not value or value == '' then return try('GET', key) end -- GETRANGE hides that a key is absent
  return value
end

-- A failed call is several times slower than TYPE, so TYPE comes first once a key was no string.
local mixed = false
for i = 1, #keys do
  if room < 0 then break end
  local key, tag, ttl = keys[i], false, nil
  local kind = mixed and call('TYPE', key).ok or 'string'
  local value = kind == 'string' and text(key)
  if type(value) == 'table' then
    if not string.find(value.err, 'WRONGTYPE', 1, true) then return value end
    mixed, kind, value = true, call('TYPE', key).ok, false
  end
  if value then
    room = room - #value
    if #value > most then value = string.sub(value, 1, most) end
    if tags[i] then
      local ends = call('PEXPIRETIME', key)
      tag = ends == call('PEXPIRETIME', companions[i]) and tags[i]
      ttl = ends >= millis and ends - millis
    end
  elseif kind == 'hash' then
    value = record(key)
    if value then
      room = room - #value[4] - #(value[6] or '')
      value[4], value[6] = string.sub(value[4], 1, most), value[6] and string.sub(value[6], 1, most)
    end
  end
  out[3 * i - 2] = value
  out[3 * i - 1] = ttl or call('PTTL', key)
  out[3 * i] = tag
end
return out
