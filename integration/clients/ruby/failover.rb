# frozen_string_literal: true

# redis-client in Sentinel mode. ../../e2e/failover_sentinel_clients_test.go describes the protocol.

require 'redis-client'

IF_HELD = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end return "
HELD = 'redis-client:held'

sentinels = ENV.fetch('SENTINELS').split(',').map { |address| "redis://#{address}" }
CLIENT = RedisClient.sentinel(name: 'mymaster', sentinels: sentinels, password: ENV.fetch('PASSWORD')).new_client
$stdout.sync = true

def expect(want, *command)
  got = CLIENT.call(*command)
  raise "#{command.first}: got #{got.inspect}" unless got == want
end

def acquire(key)
  expect('OK', 'SET', key, 'token', 'NX', 'PX', 600_000)
end

def release(key)
  expect(1, 'EVAL', "#{IF_HELD}redis.call('DEL', KEYS[1])", 1, key, 'token')
end

acquire(HELD)
(0..).each do |cycle|
  sleep(Integer(ENV.fetch('PAUSE_MS')) / 1000.0)
  break if CLIENT.call('EXISTS', 'finish') == 1

  acquire("redis-client:#{cycle}")
  release("redis-client:#{cycle}")
  puts 'redis-client ok'
rescue StandardError => e
  puts "redis-client error #{e.class}: #{e.message}"
end
expect(1, 'EVAL', "#{IF_HELD}redis.call('PEXPIRE', KEYS[1], 600000)", 1, HELD, 'token')
release(HELD)
puts 'redis-client done'
