-- Takes from the records of a register the values that were accepted with these ballots.
-- What was promised stays for a minute: longer than anything on its way. Once the master
-- has a vote it may have given that to such a value, which its peers are still to accept.
--
-- KEYS[1] the record of the quorum, then the keys of the groups
-- ARGV[1] is unused; then for each the ballot
for i = 2, #KEYS do
  if redis.pcall('HGET', KEYS[i], 'accepted') == ARGV[i] then
    redis.call('HDEL', KEYS[i], 'accepted', 'born', 'value')
    redis.call('PEXPIRE', KEYS[i], 60000)
    local ends = redis.call('HGET', KEYS[i], 'ends') -- of a frozen copy, which stays
    if ends then redis.call('PEXPIREAT', KEYS[i], ends, 'GT') end
  end
end
return {}
