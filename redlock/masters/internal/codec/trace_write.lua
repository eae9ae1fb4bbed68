-- leave appends entries to the trace logs of a range of grant IDs: see trace.go for the format.
-- `lasts` is Tracer.Lasts in milliseconds. A delete does not fail for lack of a trace, so errors are
-- ignored. A full server accepts APPEND only after the script has run another write, such as DEL.
local function leave(range, entries, now, lasts) -- luacheck: ignore 211
  local period = math.floor(now / 3000)
  local log = string.format('%s%d', range, period)
  if try('APPEND', log, entries) == #entries then
    try('PEXPIREAT', log, string.format('%.0f', (period + 2) * 3000))
  end
  if lasts > 0 then
    log = range .. (lasts < 3600000 and 'brief' or 'long')
    local created = try('APPEND', log, entries) == #entries
    try('PEXPIREAT', log, string.format('%.0f', now + lasts), created and 'NX' or 'GT')
  end
end

