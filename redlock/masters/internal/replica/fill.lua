-- The fast path of copy.lua: creates string locks on a master that has no membership record.
--
-- KEYS[1] the membership record
-- ARGV    two MessagePack streams: the name and value of each lock and companion; the expiry
--         of each
--
-- Like an acquire without a grant ID, it leaves a stale companion to expire.
--
-- Returns 1, or 0 if it changed nothing because a key exists or the ACL forbids a command.
local call, record = redis.call, KEYS[1]
if not (redis.acl_check_cmd('MSETNX', record, '') and redis.acl_check_cmd('PEXPIREAT', record, '0')) then
  return 0
end
local entries, ends = {cmsgpack.unpack(ARGV[1])}, {cmsgpack.unpack(ARGV[2])}
if redis.pcall('MSETNX', unpack(entries)) ~= 1 then return 0 end
for i = 1, #ends do call('PEXPIREAT', entries[2 * i - 1], ends[i]) end
return 1
