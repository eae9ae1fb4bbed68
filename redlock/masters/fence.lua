-- Returns the fencing token of a lock, if the client's token holds it here.
--
-- KEYS[1] the lock
-- KEYS[2] its last fencing token, the lock's expiry at that time, and the client's token
-- KEYS[3] the largest fencing token of any lock
-- KEYS[4] a floor that all new ones must exceed: others may be forgotten
-- ARGV[1] the fencing token that the lock gets if it has none
-- ARGV[2] 'anew' if it is to get that in any case
-- ARGV[3] the client's token
--
-- Returns 0 if the token does not hold the lock, 1 and its fencing token, or 2 and the
-- value that a new one must exceed; then the grant ID.
--
-- The fencing token is part of the lock's tag, so it lasts exactly as long as the grant.
local key = KEYS[1]
local held = try('GET', key)
if type(held) == 'table' and not string.find(held.err, 'WRONGTYPE', 1, true) then return held end
if held ~= ARGV[3] then return {0, 0, '0'} end
local id, tag = grantOf(key)
local last, known, token = string.match(call('GET', KEYS[2]) or '', '^(%d+) (%S+) (.*)$')
local ends, life = call('PEXPIRETIME', key), math.max(call('PTTL', key), 0) + 3600000
local number = tag and (id ~= '0' or not token or token == held) and string.match(tag, ' (%d+)')

-- Releases without grant IDs recognize a fenced lock by its expiry, or mark it by its
-- encoding. Their entries in KEYS[2] lack the leading zero that is written below.
local inherited = token == held and string.sub(last, 1, 1) ~= '0' and
  (known == tostring(ends) or known == 'marked' and try('OBJECT', 'ENCODING', key) == 'raw')
if inherited then number = last end

if number and ARGV[2] ~= 'anew' then
  call('PEXPIRE', KEYS[2], life)
else
  local floor = math.max(tonumber(last or 0), tonumber(call('GET', KEYS[4]) or 0))
  if tonumber(ARGV[1]) <= floor then return {2, floor, id} end
  number = ARGV[1]
  call('SET', KEYS[2], '0' .. number .. ' ' .. tostring(ends) .. ' ' .. held, 'PX', life)
  if tonumber(number) > tonumber(call('GET', KEYS[3]) or 0) then call('SET', KEYS[3], number) end
end
if tag ~= id .. ' ' .. number then
  call('SET', companion .. key, id .. ' ' .. number)
  if ends > 0 then follow(key, string.format('%.0f', ends), true) end
end
return {1, tonumber(number), id}
