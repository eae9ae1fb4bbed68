-- Redis runs scripts in Lua 5.1 with these additions.
std = "lua51"
read_globals = { "redis", "KEYS", "ARGV", "bit", "cjson", "cmsgpack", "struct" }

-- The masters' scripts are concatenated from fragments, so a local of one file is used
-- in another. Warning 211 is "unused variable or function".
files["redlock/masters/**/*.lua"] = {
  read_globals = { "own", "companion", "call", "try", "padding", "large", "length", "grantOf", "matches", "confirm", "store", "follow" },
}
files["redlock/masters/internal/replica/*.lua"] = { read_globals = { "mergedEnd" } }
files["redlock/masters/internal/codec/grant.lua"] = { ignore = { "211" } }
files["redlock/masters/internal/codec/leaf.lua"] = { ignore = { "211" } }
-- Its variables are used by register.lua, which is the body of its function.
files["redlock/masters/internal/codec/steps.lua"] = { unused = false }

-- HAProxy runs this script.
files["integration/deploy/haproxy.lua"] = { std = "lua53", read_globals = { "core" } }
