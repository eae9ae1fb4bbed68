-- Functions that inspect KEYS[1] without changing it. They run on the data backend and on the masters.
-- luacheck: read globals maxBytes
local key = KEYS[1]
local types = {
  string = {'STRLEN', 'SET', {'MGET', key}},
  list = {'LLEN', 'RPUSH', {'LRANGE', key, 0, -1}},
  set = {'SCARD', 'SADD', {'SMEMBERS', key}, 'SSCAN'},
  hash = {'HLEN', 'HSET', {'HGETALL', key}, 'HSCAN'},
  zset = {'ZCARD', 'ZADD', {'ZRANGE', key, 0, -1, 'WITHSCORES'}, 'ZSCAN'},
}
local maxElements, elementOverhead = 20000, 70

local function stuck(why) return redis.error_reply('STUCK ' .. why) end

-- Returns the type and the length, or nil and the reason. It reads no element. Only a key that
-- would leave the backend can be too large, and that server may deny MEMORY USAGE.
local function inspect(side)
  local kind = redis.call('TYPE', key).ok
  if kind == 'none' then return kind, 0 end
  if not types[kind] then return nil, 'is a ' .. kind end
  local length = redis.call(types[kind][1], key)
  if side ~= 'backend' then return kind, length end
  if length > (kind == 'string' and maxBytes or maxElements) then return nil, 'is too large' end
  local memory = kind ~= 'string' and redis.pcall('MEMORY', 'USAGE', key, 'SAMPLES', 0)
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

-- Returns the next cursor and about count elements of a collection, as SCAN does.
local function page(kind, cursor, count)
  if kind ~= 'list' then return unpack(redis.call(types[kind][4], key, cursor, 'COUNT', count)) end
  local items = redis.call('LRANGE', key, cursor, cursor + count - 1)
  return #items < count and '0' or cursor + count, items
end

-- Returns the bytes and the number of items. It stops reading once the key is too large.
local function measure(side) -- luacheck: ignore 211
  local kind, length = inspect(side)
  if not kind then return stuck(length) end
  if kind == 'none' then return {0, 0} end
  if kind == 'string' then return {length + elementOverhead, 1} end
  -- The first page on the backend has one element, in case the elements are huge and MEMORY USAGE is denied.
  local size, cursor, count = length * elementOverhead, '0', 1
  repeat
    if side == 'backend' and size > maxBytes then return stuck('is too large') end
    local items
    cursor, items = page(kind, cursor, side == 'backend' and count or maxElements)
    count = 10
    local why = unfit(kind, items)
    if why then return stuck(why) end
    for i = 1, #items do size = size + #items[i] end
  until cursor == '0'
  return {size, (kind == 'hash' or kind == 'zset') and 2 * length or length}
end
