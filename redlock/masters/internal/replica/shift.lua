-- Advances by one page the pass that postpones all expiries after a forward clock step.
-- Its progress is stored here, so that any number of proxies share one pass.
--
-- KEYS[1] the membership record  KEYS[2] the progress  KEYS[3] the lease of a resync
-- ARGV[1] the record by which the master has no vote  ARGV[2] identifies that loss of its vote
-- ARGV[3] the step in milliseconds  ARGV[4] a margin for other proxies' measurements of it
-- ARGV[5] the page size  ARGV[6] the TTL of KEYS[2]
--
-- Returns the milliseconds added to every expiry, or 0 if the pass is not complete.

-- The fields of a register's record that hold a time of this master's clock. List every such
-- field here, and in simMaster.postpone. (`held` only delays competing proposals.)
local pastMicros = {'born'}
local expiryMillis = {'ends'}

if call('GET', KEYS[1]) ~= ARGV[1] then return redis.error_reply('ADMITTED') end
local time = call('TIME')
local now = time[1] * 1000000 + time[2]

local function integer(n) return string.format('%.0f', n) end
local function begins(s, prefix) return string.sub(s, 1, #prefix) == prefix end

-- extend returns the key's new expiry, or nothing if it has none that Lua can represent.
local function extend(key, by)
  local ends = call('PEXPIRETIME', key)
  if ends < 0 or ends + by >= 2 ^ 53 then return end
  call('PEXPIREAT', key, integer(ends + by))
  return integer(ends + by)
end

local function postpone(key, by)
  if begins(key, own) then
    local isWatermark = key == own .. 'horizon' or key == own .. 'measured'
    if isWatermark or begins(key, own .. 'fence:') or begins(key, own .. 'trace:') then extend(key, by) end
    return
  end
  local kind = try('TYPE', key).ok -- the ACL may hide other programs' keys
  if kind == 'string' then
    local _, tag = grantOf(key)
    local ends = extend(key, by)
    if ends then follow(key, ends, tag) end
  elseif kind == 'hash' and call('HGET', key, 'promised') then
    extend(key, by)
    for _, field in ipairs(pastMicros) do
      local at = tonumber(call('HGET', key, field))
      if at and at < now then call('HSET', key, field, integer(math.min(at + by * 1000, now))) end
    end
    for _, field in ipairs(expiryMillis) do
      local at = tonumber(call('HGET', key, field))
      if at and at + by < 2 ^ 53 then call('HSET', key, field, integer(at + by)) end
    end
  end
end

-- Every key has gained `added`. The current pass raises that to `target`, and another pass
-- follows if a proxy has seen a larger step.
local loss, added, target, wanted, cursor =
  unpack(call('HMGET', KEYS[2], 'loss', 'added', 'target', 'wanted', 'cursor'))
if loss ~= ARGV[2] then added, target, wanted, cursor = 0, 0, 0, '0' end
added, target, wanted = tonumber(added), tonumber(target), tonumber(wanted)
if tonumber(ARGV[3]) > wanted then wanted = ARGV[3] + ARGV[4] end
if added < wanted then
  -- Another proxy's resync must start over, or it would admit the master with postponed copies.
  local marker = call('GET', KEYS[3])
  if marker then call('DEL', marker) end
  if cursor == '0' then target = wanted end
  local page = call('SCAN', cursor, 'COUNT', ARGV[5])
  for _, key in ipairs(page[2]) do postpone(key, target - added) end
  cursor = page[1]
  if cursor == '0' then added = target end
  call('HSET', KEYS[2], 'loss', ARGV[2], 'added', added, 'target', target, 'wanted', wanted, 'cursor', cursor)
end
call('PEXPIRE', KEYS[2], ARGV[6])
return added < wanted and 0 or added
