-- Helpers for grant IDs, included in every script that reads or writes a lock.
--
-- A lock's key holds the client's bare token. Its companion key holds the tag: the grant ID
-- and, once requested, a space and the fencing token. The companion counts only while both
-- keys have the same expiry, because other programs change the lock without it. '0' is the
-- empty ID. withGrants defines `own` and `companion`, the two key prefixes, `call` and
-- `try` for redis.call and redis.pcall, `padding` for redlock.Padding, and `large` for
-- redlock.LargeValue.

-- grantOf returns the ID of an existing key and, if it has a valid companion, the tag. ends is
-- the key's expiry, if the caller has read it.
local function grantOf(key, ends)
  local name = companion .. key
  local tag = call('GET', name)
  if not tag or call('PEXPIRETIME', name) ~= (ends or call('PEXPIRETIME', key)) then return '0' end
  return string.match(tag, '^%d*'), tag
end

-- length returns the size of a string, or of a field of a hash, and 0 for anything else. Lua copies
-- and hashes all that it reads, which blocks the master. So it reads the value only if the ACL
-- denies the optional command that measures it.
local function length(key, ...)
  local measure, get = 'STRLEN', 'GET'
  if ... then measure, get = 'HSTRLEN', 'HGET' end
  local n = try(select(2, pcall(redis.acl_check_cmd, measure, key, ...)) == true and measure or get, key, ...)
  return type(n) == 'number' and n or type(n) == 'string' and #n or 0
end

-- matches is GrantID.Matches.
local function matches(a, b) return a == b or a == '0' or b == '0' end

-- confirm ends the provisional state of a repaired copy, and returns 1 if it had it: see
-- redlock/provisional.go. It writes only then, so a master that refuses writes can still be read.
local function confirm(key)
  local mark = own .. 'provisional:' .. key
  return call('EXISTS', mark) == 1 and call('DEL', mark) or 0
end

-- store writes a lock that expires at a time.
local function store(key, value, ends, tag)
  call('SET', key, value, 'PXAT', ends)
  if tag and tag ~= '0' then
    call('SET', companion .. key, tag, 'PXAT', ends)
  else
    call('DEL', companion .. key)
  end
end

-- follow gives the companion the key's new expiry. tag is from grantOf before the change.
local function follow(key, ends, tag)
  if tag then call('PEXPIREAT', companion .. key, ends) else call('DEL', companion .. key) end
end

