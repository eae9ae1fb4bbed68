-- One step of carrying a key. It runs on the data backend and on the masters.
-- KEYS: the key and its receipt. ARGV: the step, then the arguments of its function.
-- It continues inspect.lua of package movable.
-- luacheck: read globals key types maxBytes stuck inspect unfit measure
local receipt = KEYS[2]
local firstItem = 7
local steps = {size = measure}

local function late(deadline)
  local now = redis.call('TIME')
  return deadline ~= '' and now[1] * 1000 + now[2] / 1000 > tonumber(deadline)
end

-- Returns the items, or nil and the reason.
local function contents(kind)
  local items = kind == 'none' and {} or redis.call(unpack(types[kind][3]))
  local why = unfit(kind, items)
  if why then return nil, why end
  return items
end

-- The two sides order elements and format scores differently. A key of another length is not read.
local function equals(kind)
  local width = (kind == 'hash' or kind == 'zset') and 2 or 1
  local own, length = inspect()
  local arriving = kind == 'string' and #ARGV[firstItem] or (#ARGV - firstItem + 1) / width
  if own ~= kind or length ~= arriving then return false end
  local items = contents(kind)
  if not items then return false end
  for i = 1, #items, width do
    local a, b = ARGV[firstItem + i - 1], ARGV[firstItem + i]
    local same = items[i] == a
    if kind == 'set' then
      same = redis.call('SISMEMBER', key, a) == 1
    elseif kind == 'hash' then
      same = redis.call('HGET', key, a) == b
    elseif kind == 'zset' then
      local score = redis.call('ZSCORE', key, b)
      same = score and (score == a or tonumber(score) == tonumber(a))
    end
    if not same then return false end
  end
  return true
end

local function store(kind, ttl)
  local left = redis.call('PTTL', key)
  if left ~= -2 and not equals(kind) then return stuck('differs') end
  for i = firstItem, left == -2 and #ARGV or 0, 200 do
    local reply = redis.pcall(types[kind][2], key, unpack(ARGV, i, math.min(i + 199, #ARGV)))
    if type(reply) == 'table' and reply.err then
      redis.call('DEL', key)
      return reply
    end
  end
  if ttl == '-1' then
    redis.call('PERSIST', key)
  elseif left ~= -1 and left < tonumber(ttl) then
    redis.call('PEXPIRE', key, ttl)
  end
end

function steps.read(life, side)
  redis.call('HINCRBY', receipt, 'mark', 1)
  redis.call('PEXPIRE', receipt, life)
  local kind, length = inspect(side)
  if not kind then return stuck(length) end
  if kind == 'string' and length > maxBytes then return {'long', redis.call('PTTL', key), {}} end
  local items, why = contents(kind)
  if not items then return stuck(why) end
  return {kind, redis.call('PTTL', key), items}
end

function steps.write(deadline, life, phase, kind, ttl)
  local received = redis.call('HGET', receipt, 'phase') == phase
  if late(deadline) then return redis.error_reply('LATE the lease has ended') end
  if not received and kind == 'deleted' then
    redis.call('DEL', key)
  elseif not received and kind ~= 'none' then
    local failure = store(kind, ttl)
    if failure then return failure end
  end
  redis.call('HSET', receipt, 'phase', phase)
  redis.call('HDEL', receipt, 'mark')
  redis.call('PEXPIRE', receipt, life)
  return received and 0 or 1
end

function steps.delete(deadline)
  redis.call('HLEN', receipt) -- on the masters, this selects the register
  if late(deadline) then return redis.error_reply('LATE the lease has ended') end
  return redis.call('DEL', key, receipt)
end

return steps[ARGV[1]](ARGV[2], ARGV[3], ARGV[4], ARGV[5], ARGV[6])
