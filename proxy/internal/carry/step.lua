-- One step of carrying a key. It runs on the data backend and on the masters.
-- KEYS: the key and its receipt. ARGV: the step, then the arguments of its function.
local key, receipt = KEYS[1], KEYS[2]
local types = {
  string = {'STRLEN', 'SET', {'MGET', key}},
  list = {'LLEN', 'RPUSH', {'LRANGE', key, 0, -1}},
  set = {'SCARD', 'SADD', {'SMEMBERS', key}, 'SSCAN'},
  hash = {'HLEN', 'HSET', {'HGETALL', key}, 'HSCAN'},
  zset = {'ZCARD', 'ZADD', {'ZRANGE', key, 0, -1, 'WITHSCORES'}, 'ZSCAN'},
}
local firstItem = 7
local maxBytes, maxElements, elementOverhead = 1048576, 20000, 70
local steps = {}

local function stuck(why) return redis.error_reply('STUCK ' .. why) end

local function late(deadline)
  local now = redis.call('TIME')
  return deadline ~= '' and now[1] * 1000 + now[2] / 1000 > tonumber(deadline)
end

-- Returns the type and the length, or nil and the reason. It reads no element. Only the backend
-- can have huge ones, and it may deny MEMORY USAGE.
local function inspect(side)
  local kind = redis.call('TYPE', key).ok
  if kind == 'none' then return kind, 0 end
  if not types[kind] then return nil, 'is a ' .. kind end
  local length = redis.call(types[kind][1], key)
  if length > (kind == 'string' and maxBytes or maxElements) then return nil, 'is too large' end
  local memory = side == 'backend' and kind ~= 'string' and redis.pcall('MEMORY', 'USAGE', key, 'SAMPLES', 0)
  if type(memory) == 'number' and memory > 4 * maxBytes then return nil, 'is too large' end
  return kind, length
end

-- Returns the reason why some items cannot be carried, or nil.
local function unfit(kind, items)
  for i = 1, kind == 'hash' and #items or 0, 2 do
    local ttl = redis.pcall('HPTTL', key, 'FIELDS', 1, items[i])[1]
    if not ttl then break end
    if ttl >= 0 then return 'has fields with their own TTL' end
  end
end

-- Returns the type and the items, or nil and the reason.
local function contents(side)
  local kind, why = inspect(side)
  if not kind then return nil, why end
  local items = kind == 'none' and {} or redis.call(unpack(types[kind][3]))
  why = unfit(kind, items)
  if why then return nil, why end
  return kind, items
end

-- Returns the next cursor and about count elements of a collection, as SCAN does.
local function page(kind, cursor, count)
  if kind ~= 'list' then return unpack(redis.call(types[kind][4], key, cursor, 'COUNT', count)) end
  local items = redis.call('LRANGE', key, cursor, cursor + count - 1)
  return #items < count and '0' or cursor + count, items
end

-- The two sides order elements and format scores differently.
local function equals(kind)
  local own, items = contents()
  if own ~= kind or #items ~= #ARGV - firstItem + 1 then return false end
  for i = 1, #items, (kind == 'hash' or kind == 'zset') and 2 or 1 do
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

-- Returns the bytes and the number of items. It stops reading once the key is too large.
function steps.size(side)
  local kind, length = inspect(side)
  if not kind then return stuck(length) end
  if kind == 'none' then return {0, 0} end
  if kind == 'string' then return {length + elementOverhead, 1} end
  local size, cursor = length * elementOverhead, '0'
  repeat
    if size > maxBytes then return stuck('is too large') end
    local items
    cursor, items = page(kind, cursor, side == 'backend' and 10 or maxElements)
    local why = unfit(kind, items)
    if why then return stuck(why) end
    for i = 1, #items do size = size + #items[i] end
  until cursor == '0'
  return {size, (kind == 'hash' or kind == 'zset') and 2 * length or length}
end

function steps.read(life, side)
  redis.call('HINCRBY', receipt, 'mark', 1)
  redis.call('PEXPIRE', receipt, life)
  local kind, items = contents(side)
  if not kind then return stuck(items) end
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
