-- Precedes copy.lua or records.lua, and makes it replace what conflicts. Records are
-- merged if the caller sets `merges`.
--
-- ARGV[1] the membership record by which the master has no vote, empty for none
-- luacheck: read globals merges, globals ARGV
if (redis.call('GET', KEYS[1]) or '') ~= ARGV[1] then return redis.error_reply('ADMITTED') end
for i = 2, #KEYS do
  if not merges or redis.call('TYPE', KEYS[i]).ok == 'string' then redis.call('DEL', KEYS[i]) end
end
ARGV[1] = ''
