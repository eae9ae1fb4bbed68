-- Returns the databases that have a membership record. It changes nothing.
--
-- KEYS[1] the record  ARGV the databases to check
local found = {}
for _, db in ipairs(ARGV) do
  local selected = redis.pcall('SELECT', db)
  if selected.err and not string.find(selected.err, 'out of range') then return selected end
  if selected.ok and redis.call('EXISTS', KEYS[1]) == 1 then found[#found + 1] = tonumber(db) end
end
return found
