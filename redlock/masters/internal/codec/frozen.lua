-- dropFrozen deletes the copy in a frozen key (see register.lua) if it is the named grant.
-- The expiry `only` and the TTL range are optional conditions. It returns true or an error
-- if the copy matched. The key stays frozen.
--
-- A placeholder (tag 2, see ../resync/placeholder.go) may stand for the grant. It answers with an
-- error, so that the release counts this master as silent.
local function dropFrozen(key, token, id, now, only, range) -- luacheck: ignore 211
  local f = try('HMGET', key, 'promised', 'copy', 'tag', 'ends')
  local ends = tonumber(f[4] or nil)
  if f[3] == '2' and f[2] ~= token and ends and ends >= math.floor(now) then
    return {err = 'ERR abstains on this key after losing its data'}
  end
  if not (f[1] and f[2] == token and ends and matches(id, string.match(f[3] or '0', '^%d*'))) then return end
  local ttl = ends - math.floor(now)
  if ttl < 0 or only and ends ~= only or range and (ttl < range.least or ttl > range.most) then return end
  local done = try('HDEL', key, 'copy', 'tag', 'ends')
  return type(done) == 'number' or done
end

