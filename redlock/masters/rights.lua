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
local function check(name, ...)
  if not allowed(...) then missing[#missing + 1] = name end
end

for _, command in ipairs({
  {'SCAN', '0'}, {'DBSIZE'}, {'TYPE', key}, {'EXISTS', key}, {'MGET', key}, {'SET', key, ''}, {'DEL', key},
  {'APPEND', key, ''}, {'PTTL', key}, {'PEXPIRETIME', key}, {'PEXPIREAT', key, '1'}, {'EVALSHA', '0', '0'}, {'PING'},
  {'HGET', key, 'f'}, {'HMGET', key, 'f'}, {'HSET', key, 'f', 'v'}, {'HDEL', key, 'f'},
  {'STRLEN', key}, {'HSTRLEN', key, 'f'}, {'GETRANGE', key, '0', '0'},
  {'UNSUBSCRIBE'}, {'PUNSUBSCRIBE'}, {'SUNSUBSCRIBE'},
}) do
  check(command[1], unpack(command))
end
for _, command in ipairs({
  {'OBJECT', 'ENCODING', key}, {'CONFIG', 'GET', 'appendonly'},
  {'CLIENT', 'ID'}, {'CLIENT', 'KILL', 'ID', '1'}, {'CLIENT', 'LIST'}, {'CLIENT', 'SETNAME', 'name'},
}) do
  check(command[1] .. ' ' .. command[2], unpack(command))
end
if allowed('SUBSCRIBE', channel) or allowed('PUBLISH', channel, '') then
  check('SUBSCRIBE', 'SUBSCRIBE', channel)
  check('SSUBSCRIBE', 'SSUBSCRIBE', channel)
  check('PUBLISH', 'PUBLISH', channel, '')
  check('SPUBLISH', 'SPUBLISH', channel, '')
else
  missing[#missing + 1] = 'pub/sub channels'
end
-- A user who is limited to some channels may be denied this pattern, although others work.
if allowed('SUBSCRIBE', '*') then check('PSUBSCRIBE', 'PSUBSCRIBE', '*') end
if not (allowed('PUBSUB', 'NUMSUB') and allowed('PUBSUB', 'SHARDNUMSUB') and
    allowed('PUBSUB', 'CHANNELS') and allowed('PUBSUB', 'SHARDCHANNELS')) then
  missing[#missing + 1] = 'PUBSUB'
end
return missing
