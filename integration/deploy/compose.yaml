# Three masters that keep every write, and two proxies:
#
#     docker compose up --build --wait
#     redis-cli -p 6380 set my-lock token NX PX 30000
#     redis-cli -p 6381 get my-lock
#
# All on one machine, which is good for a try and for development: it has no
# passwords and no load balancer. For production, follow docs/production.md.

x-master: &master
  image: redis:8
  # With these, locks survive the restart of a majority. Locks are small: what
  # does not fit must be refused, never evicted.
  command:
    - redis-server
    - --save
    - ""
    - --appendonly
    - "yes"
    - --appendfsync
    - always
    - --no-appendfsync-on-rewrite
    - "no"
    - --maxmemory
    - 256mb
    - --maxmemory-policy
    - noeviction
  healthcheck:
    test: ["CMD", "redis-cli", "-e", "ping"] # -e: LOADING is no health
    interval: 5s
    timeout: 2s
    retries: 3
  restart: unless-stopped
  user: redis
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  networks: [masters]

x-proxy: &proxy
  build:
    context: ../..
  environment:
    REDLOCK_MASTERS: redis-1:6379,redis-2:6379,redis-3:6379
    REDLOCK_METRICS_ADDR: 0.0.0.0:9100
    REDLOCK_DRAIN_TIME: 5s
  # Not "service_healthy": the proxy waits for its masters itself, and it does
  # not need all of them.
  depends_on: [redis-1, redis-2, redis-3]
  restart: unless-stopped
  stop_grace_period: 20s # the drain time, the shutdown timeout of 5 s, and some more
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  networks: [masters, clients]

services:
  redis-1:
    <<: *master
    volumes: ["redis-1:/data"]
  redis-2:
    <<: *master
    volumes: ["redis-2:/data"]
  redis-3:
    <<: *master
    volumes: ["redis-3:/data"]

  proxy:
    <<: *proxy
    image: redlock-proxy
    # A published port reaches the proxy from outside the container, so it is
    # published to this machine only. For others give it a password:
    # REDLOCK_REQUIREPASS_FILE.
    ports:
      - "127.0.0.1:6380:6379"
      - "127.0.0.1:9100:9100"
  proxy-2:
    <<: *proxy
    ports:
      - "127.0.0.1:6381:6379"
      - "127.0.0.1:9101:9100"

networks:
  masters:
    internal: true # nobody but the proxies talks to them
  clients: {}

volumes:
  redis-1: {}
  redis-2: {}
  redis-3: {}
