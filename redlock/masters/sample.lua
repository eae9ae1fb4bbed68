-- Samples the database. Traces can be nearly all of its keys, so it reads further pages to find others.
--
-- ARGV[1] membership.OwnKeys  ARGV[2] codec.TracePrefix  ARGV[3] redlock.TracePeriod in milliseconds
-- ARGV[4] the time up to which earlier samples have counted the traces that expire
--
-- Returns the fields of a sample: see census.go. Every trace that expires in the present period
-- was written before it, so one count per period finds them all.
local reserved, prefix, period, counted = ARGV[1], own .. ARGV[2], tonumber(ARGV[3]), tonumber(ARGV[4])
local through = (math.floor(call('TIME')[1] * 1000 / period) + 1) * period
local companions, seen, traces, expiring, cursor = {}, 0, 0, 0, '0'
for _ = 1, 5 do
  local page = call('SCAN', cursor, 'COUNT', '200')
  for _, key in ipairs(page[2]) do
    if string.sub(key, 1, #prefix) == prefix then
      traces = traces + 1
      local ends = through > counted and call('PEXPIRETIME', key)
      if ends and counted < ends and ends <= through then expiring = expiring + 1 end
    elseif string.sub(key, 1, #reserved) ~= reserved then
      companions[#companions + 1] = companion .. key
    end
  end
  cursor, seen = page[1], seen + #page[2]
  if cursor == '0' or seen - traces >= 150 then break end
end
local tagged = companions[1] and call('EXISTS', unpack(companions)) or 0
return {seen, #companions, tagged, traces, expiring, through, cursor == '0' and 1 or 0}
