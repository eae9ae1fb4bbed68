-- Samples the database. Returns how many client keys it saw, and how many of them have a
-- companion.
local companions = {}
for _, key in ipairs(call('SCAN', '0', 'COUNT', '200')[2]) do
  if string.sub(key, 1, #own) ~= own then
    companions[#companions + 1] = companion .. key
  end
end
if #companions == 0 then return {0, 0} end
return {#companions, call('EXISTS', unpack(companions))}
