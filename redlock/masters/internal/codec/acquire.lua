-- SET … NX with a grant ID, for each of some keys independently.
--
-- KEYS  the key, if there is only one
-- ARGV  a MessagePack stream with four values per key: the key (false for KEYS[1]), token,
--       false, and ID (false to repeat the previous one); then, for each run of keys with one
--       expiry, its length and that expiry. The keys are all different.
--
-- Returns the number of keys if it created all of them. Otherwise it returns for each key
-- -1 if it created it, an error, or {0, TTL, ID, value} of the string that is there.
local argv = ARGV

-- Replacing each false yields the arguments of MSETNX without growing a table.
local all, id = {cmsgpack.unpack(argv[1])}, nil
local n, key = #all / 4, all[1] or KEYS[1]
all[1] = key
for j = 4, #all, 4 do
  id = all[j] or id
  all[j - 1], all[j] = companion .. all[j - 3], id
end

-- One MSETNX and two PEXPIREAT for each lock are cheaper than two SET.
local found = n > 2 and redis.acl_check_cmd('MSETNX', key, '') and
  redis.acl_check_cmd('PEXPIREAT', key, '0') and try('MSETNX', unpack(all))
local created = found == 1
if n > 1 and type(found) ~= 'number' then
  for j = 1, #all, 4 do
    if not redis.acl_check_cmd('SET', all[j], '') then return {err = 'NOPERM no access to a key'} end
  end
end

local first, out = 1, nil
for run = 2, #argv, 2 do
  local last, ends = first + argv[run] - 1, argv[run + 1]
  if created then
    for j = 4 * first - 3, 4 * last, 2 do call('PEXPIREAT', all[j], ends) end
  else
    for i = first, last do
      local j = 4 * i
      local held = try('SET', all[j - 3], all[j - 2], 'NX', 'GET', 'PXAT', ends)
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
  local name, held = all[4 * i - 3], out[i]
  if held == all[4 * i - 2] then confirm(name) end
  out[i] = type(held) == 'string' and {0, call('PTTL', name), (grantOf(name)), held} or held or -1
end
return out
