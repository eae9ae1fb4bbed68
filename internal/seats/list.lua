-- Lists channels other than seats. Many channels would stall the server, and an oversized reply
-- would end the connection. ARGV: the prefix to omit, then the arguments of PUBSUB.
local field = ARGV[2] == 'CHANNELS' and 'pubsub_channels' or 'pubsubshard_channels'
if tonumber(tostring(redis.pcall('INFO', 'stats')):match(field .. ':(%d+)') or 0) > 50000 then
  return redis.error_reply('TOOLARGE a server has more than 50000 channels, and listing them would stall it')
end
local prefix, names, room = ARGV[1], {}, 16 * 2 ^ 20
for _, name in ipairs(redis.call('PUBSUB', unpack(ARGV, 2))) do
  if name:sub(1, #prefix) ~= prefix then
    names[#names + 1], room = name, room - #name - 32
    if room < 0 then
      return redis.error_reply('TOOLARGE the channel names exceed 16 MiB; use a pattern with a longer prefix')
    end
  end
end
return names
