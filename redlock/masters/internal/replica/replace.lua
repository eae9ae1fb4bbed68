-- Precedes copy.lua or records.lua, and makes it replace what conflicts. Records are
-- merged if the caller sets `merges`.
--
-- luacheck: read globals merges
for i = 2, #KEYS do
  if not merges or redis.call('TYPE', KEYS[i]).ok == 'string' then redis.call('DEL', KEYS[i]) end
end
