-- Samples the database. Returns how many client keys it saw, and how many of them have a
-- companion.
local keys, tagged = 0, 0
for _, key in ipairs(call('SCAN', '0', 'COUNT', '200')[2]) do
  if string.sub(key, 1, #own) ~= own then
    keys, tagged = keys + 1, tagged + call('EXISTS', companion .. key)
  end
end
return {keys, tagged}
