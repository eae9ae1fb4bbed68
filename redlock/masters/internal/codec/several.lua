-- Applies one decision table to several keys, to all of them or to none.
--
-- KEYS     the keys
-- ARGV[1]  'b' if nothing is to be done after a certain time, 'c' if the copies are confirmed,
--          '-' otherwise; then
--          three letters for each key: what is expected there
--            =  the token   <  the token, with a remaining TTL in a range
--            >  as <, but the TTL is never reduced
--            -  nothing: no such key
--          what to do to it if all keys are absent, and what if all are as
--          expected: the letters of leaf.lua;
--          last 'g' if nothing is to be done while a copy is in its padding
-- ARGV[2]… for each key in turn: token and grant ID for = and <, the range for <, then
--          what the letters need
-- at last  the time for b
--
-- Answers 0 if it is too late, else the case (1 if all are absent, 2 if all are
-- as expected, 3 otherwise) times two, plus one if anything was changed; then
-- for each key what it is (0 absent, 1 a string, 2 no string, 3 the token; plus 4 if it has
-- read or extended a copy on probation), the remaining TTL, the grant ID, and the string unless it is
-- the token, or its size if it is withheld. A frozen key shows the ID of its copy, if that has the token.
-- Answer.Trace comes last, if there is one.
--
-- All keys are read before the first is changed, so what a server refuses in
-- general (READONLY, OOM, …) it refuses before anything was changed.
-- luacheck: read globals abstention apply argument confirmShown holds isRepaired leaf letter now onProbation
-- luacheck: read globals openTracing read refuses tracing ttlRange
if #KEYS > 1 then
  if letter(1) == 'b' and now() > tonumber(ARGV[#ARGV]) then return {0} end

  local answer, states, leaves = {0}, {}, {{}, {}}
  local absent, expected, abstains, refused = true, true, false, false
  for i, key in ipairs(KEYS) do
    local expects, token, id, range = letter(3 * i - 1)
    if expects ~= '-' then token, id = argument(), argument() end
    if expects == '<' or expects == '>' then range = ttlRange() end
    leaves[1][i] = leaf(3 * i)
    leaves[2][i] = leaf(3 * i + 1)

    local s = read(key)
    if s.err then return s end
    if letter(1) == 'c' then confirmShown(key, s, leaves[1][i]) end
    states[i], absent, refused = s, absent and not s.exists, refused or refuses(s)
    expected = expected and (token and holds(s, token, id, range) or not token and not s.exists)
    abstains = abstains or expected and token and onProbation(key, s, leaves[1][i], leaves[2][i])
    local kind = not s.exists and 0 or not s.value and 2 or s.value == token and 3 or 1
    local frozen = kind == 2 and token and try('HMGET', key, 'promised', 'copy', 'tag', 'ends')
    if frozen and frozen[1] and frozen[2] == token and (tonumber(frozen[4] or 0) or 0) >= now() then
      s.id = string.match(frozen[3] or '0', '^%d*')
      s.isTarget = s.id == id -- the proxy cannot tell a frozen copy without an ID from none
    end
    s.isTarget = s.isTarget or token and holds(s, token, id)
    answer[4 * i - 2], answer[4 * i - 1], answer[4 * i] = kind, s.ttl, s.id
    answer[4 * i + 1] = kind == 1 and s.value or ''
  end

  if expected and abstains then return abstention end
  local case, applied = absent and 1 or expected and 2 or 3, 0
  for i, l in ipairs(not refused and leaves[case] or {}) do
    applied = math.max(applied, apply(KEYS[i], states[i], l, case == 2, letter(3 * i - 1) == '<'))
  end
  for i, key in ipairs(KEYS) do
    local shown = letter(1) == 'c' and leaves[1][i].effect == 'k' or applied == 1 and leaves[case][i].effect ~= 'd'
    if shown and isRepaired(key, states[i]) then answer[4 * i - 2] = answer[4 * i - 2] + 4 end
  end
  answer[1] = case * 2 + applied
  if tracing then
    local traces, op, name, deleter, _, key = openTracing()
    if applied == 1 or not states[key].isTarget then
      answer[#answer + 1] = traces.delete(name, deleter, applied == 1, op == 'ask')
    end
    traces.close()
  end
  return answer
end

