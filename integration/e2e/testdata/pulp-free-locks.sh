#!/bin/sh
# Frees the locks of a Pulp worker that has stopped, in batches.
#
#	pulp-free-locks.sh WORKER OPTION...    the options are redis-cli's, such as -p 6380
worker=${1:?name of the dead worker}
shift
batch='
  local locks = redis.call("SMEMBERS", KEYS[1])
  for i = 1, math.min(#locks, 20) do
    if redis.call("TYPE", locks[i]).ok == "set" then
      redis.call("SREM", locks[i], ARGV[1])
    elseif redis.call("GET", locks[i]) == ARGV[1] then
      redis.call("DEL", locks[i])
    end
    redis.call("SREM", KEYS[1], locks[i])
  end
  return redis.call("SCARD", KEYS[1])'
left=1
while [ "$left" != 0 ]; do
  left=$(redis-cli "$@" -e eval "$batch" 1 "pulp:owner_locks:$worker" "$worker") || exit 1
done
