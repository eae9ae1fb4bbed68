-- ARGV: the prefix, then the channels' keys. Returns {presence, count, ...} for each proxy.
local function read(stem, first, last)
  local names, set = {}, 0
  for k = first, last do names[#names + 1] = stem .. k end
  local taken = redis.call('PUBSUB', 'NUMSUB', unpack(names))
  for i = 1, #names do
    if taken[2 * i] > 0 then set = set + 2 ^ (first + i - 1) end
  end
  return set
end
local rows = {}
for p, presence in ipairs(redis.call('PUBSUB', 'SHARDCHANNELS', ARGV[1] .. '*')) do
  rows[p] = {presence}
  for i = 2, #ARGV do
    local set = read(presence .. ARGV[i], 0, 3)
    if set % 2 == 1 then set = set - 1 + read(presence .. ARGV[i], 4, 20) end
    rows[p][i] = set / 2
  end
end
return rows
