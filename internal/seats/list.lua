-- Lists channels other than seats. The reply is bounded, because an oversized one ends the connection.
-- ARGV: the seats' prefix, then the arguments of PUBSUB.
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
