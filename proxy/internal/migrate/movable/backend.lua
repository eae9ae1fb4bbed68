-- Measures KEYS[1] on the data backend. It continues inspect.lua.
-- With ARGV[1] = 'pipelined', it returns 'ALONE' instead of reading a collection that may be large.
-- luacheck: read globals key types measure maxPipelinedBytes
local maxPipelinedElements = 32

-- The cost of STRLEN does not depend on the string. That of MEMORY USAGE depends only on the length.
local function isCheap()
  local kind = redis.call('TYPE', key).ok
  if kind == 'string' or not types[kind] then return true end
  if redis.call(types[kind][1], key) > maxPipelinedElements then return false end
  local memory = redis.pcall('MEMORY', 'USAGE', key, 'SAMPLES', 0)
  return type(memory) == 'number' and memory <= maxPipelinedBytes
end

if ARGV[1] == 'pipelined' and not isCheap() then return 'ALONE' end
return measure('backend')
