-- Returns the permissions that the proxy's user lacks, of those that taking a lock does not
-- reveal. Unlike trying the commands, this leaves no entry in the master's ACL LOG.
--
-- ARGV[1] a key of the proxy  ARGV[2] a channel of the proxy
local key, channel = ARGV[1], ARGV[2]
local function allowed(...)
  local known, permitted = pcall(redis.acl_check_cmd, ...)
  return known and permitted
end

local missing = {}
if not allowed('GET', key) then return missing end -- this server cannot tell
for _, command in ipairs({
  {'SCAN', '0'}, {'TYPE', key}, {'EXISTS', key}, {'MGET', key}, {'PTTL', key}, {'PEXPIREAT', key, '1'},
  {'HGET', key, 'f'}, {'HMGET', key, 'f'}, {'HSET', key, 'f', 'v'}, {'HDEL', key, 'f'},
}) do
  if not allowed(unpack(command)) then missing[#missing + 1] = command[1] end
end
if not (allowed('SUBSCRIBE', channel) and allowed('SSUBSCRIBE', channel) and
    allowed('PUBLISH', channel, '') and allowed('SPUBLISH', channel, '')) then
  missing[#missing + 1] = 'pub/sub channels'
end
if not (allowed('PUBSUB', 'NUMSUB') and allowed('PUBSUB', 'CHANNELS') and allowed('PUBSUB', 'SHARDCHANNELS')) then
  missing[#missing + 1] = 'PUBSUB'
end
return missing
