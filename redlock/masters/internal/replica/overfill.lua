-- Follows guard.lua, and lets the script write until the master exceeds its maxmemory by a tenth
-- plus 4 MiB. The fixed part covers the buffers of the resync.
--
-- KEYS[1] the membership record
do
  local info = tostring(redis.pcall('INFO', 'memory'))
  local function field(name) return tonumber(string.match(info, '\n' .. name .. ':(%d+)')) end
  local used, limit = field('used_memory'), field('maxmemory')
  if used and limit and used - (field('mem_not_counted_for_evict') or 0) < limit * 1.1 + 4 * 2 ^ 20 then
    redis.call('DEL', KEYS[1] .. ':none') -- a full server lets a script continue after any write command
  end
end
