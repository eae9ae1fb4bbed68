-- Returns the name of another quorum that has a membership record in this database, or ''.
-- The search is short, because the server may be an application's. Most keys of a master have
-- a companion key with the quorum's name, so the first page nearly always shows it.
--
-- ARGV[1] how the proxies' keys begin  ARGV[2] this proxy's quorum
local prefix, cursor = ARGV[1], '0'
for _ = 1, 5 do
  local page = redis.call('SCAN', cursor, 'MATCH', prefix .. '*', 'COUNT', 1000)
  for _, key in ipairs(page[2]) do
    local name = string.match(key, '^([%w._-]+)}:', #prefix + 1)
    if name and name ~= ARGV[2] and redis.call('EXISTS', prefix .. name .. '}:record') == 1 then return name end
  end
  cursor = page[1]
  if cursor == '0' then break end
end
return ''
