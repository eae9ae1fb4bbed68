-- SET … NX with a grant ID, for each of some keys independently.
--
-- KEYS  the keys, all different
-- ARGV  a MessagePack stream with four values per key: nil, token, nil and ID; then, for
--       each run of keys with one expiry, its length and that expiry
--
-- Returns the number of keys if it created all of them. Otherwise it returns for each key
-- -1 if it created it, an error, or {0, -1, ID, value} of the string that is there.
local keys, argv = KEYS, ARGV

-- Names replace the nils, which yields the arguments of MSETNX without growing a table.
local n, all = #keys, {cmsgpack.unpack(argv[1])}
for i = 1, n do
  local key, j = keys[i], 4 * i
  all[j - 3], all[j - 1] = key, companion .. key
end

-- One MSETNX and two PEXPIREAT for each lock are cheaper than two SET.
local created = n > 2 and redis.acl_check_cmd('MSETNX', keys[1], '') and
  redis.acl_check_cmd('PEXPIREAT', keys[1], '0') and try('MSETNX', unpack(all)) == 1

local first, out = 1, nil
for run = 2, #argv, 2 do
  local last, ends = first + argv[run] - 1, argv[run + 1]
  if created then
    for j = 4 * first - 3, 4 * last, 2 do call('PEXPIREAT', all[j], ends) end
  else
    for i = first, last do
      local key, j = keys[i], 4 * i
      local held = try('SET', key, all[j - 2], 'NX', 'GET', 'PXAT', ends)
      if held then
        out = out or {}
        out[i] = held
      else
        call('SET', all[j - 1], all[j], 'PXAT', ends)
      end
    end
  end
  first = last + 1
end
if not out then return n end

-- #include helpers
for i = 1, n do
  local held = out[i]
  out[i] = type(held) == 'string' and {0, -1, (grantOf(keys[i])), held} or held or -1
end
return out
