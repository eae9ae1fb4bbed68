-- SET … NX with a grant ID, for each of some keys independently.
--
-- KEYS  the keys, all different
-- ARGV  token and ID of each; then, for each run of keys with one expiry, its length and
--       that expiry
--
-- Returns the number of keys if it created all of them. Otherwise it returns for each key
-- -1 if it created it, an error, or {0, -1, ID, value} of the string that is there.
local keys, argv = KEYS, ARGV
local n, all, created = #keys, {}, false

-- One MSETNX and two PEXPIREAT for each lock are cheaper than two SET.
if n > 2 and redis.acl_check_cmd('MSETNX', keys[1], '') and redis.acl_check_cmd('PEXPIREAT', keys[1], '0') then
  for i = 1, n do
    local key, j = keys[i], 4 * i
    all[j - 3] = key
    all[j - 2] = argv[2 * i - 1]
    all[j - 1] = companion .. key
    all[j] = argv[2 * i]
  end
  created = try('MSETNX', unpack(all)) == 1
end

local out, first = {}, 1
for run = 2 * n + 1, #argv, 2 do
  local last, ends = first + argv[run] - 1, argv[run + 1]
  for i = first, last do
    local key = keys[i]
    if created then
      call('PEXPIREAT', key, ends)
      call('PEXPIREAT', all[4 * i - 1], ends)
    else
      local held = try('SET', key, argv[2 * i - 1], 'NX', 'GET', 'PXAT', ends)
      if not held then call('SET', companion .. key, argv[2 * i], 'PXAT', ends) end
      out[i] = type(held) == 'string' and {0, -1, (grantOf(key)), held} or held or -1
    end
  end
  first = last + 1
end
return created and n or out
