# frozen_string_literal: true

require_relative 'stage'

# The scenario no-quorum of integration/clients/README.md.
module Outage
  module_function

  def compare(library, proxy_at, plain_at)
    proxy = answers(library, proxy_at)
    return ['pass', ''] if proxy.empty?

    plain = answers(library, plain_at)
    [(proxy - plain).empty? ? 'pass' : 'differs', "proxy: #{proxy}; plain: #{plain}"]
  end

  # The calls that returned instead of failing.
  def answers(library, at)
    stage = Stage.new(library, at)
    held = stage.lock('A')
    free = Stage.new(library, at).lock('B')
    raise "#{library.name} did not get a free lock" unless held.acquire.yes

    stage.control('/begin-outage')
    seen = [attempt('acquire') { free.acquire.said }, attempt('query') { held.query },
            attempt('extend') { held.extend(Stage::LONG).said }, attempt('release') { held.release.said }]
    stage.control('/end-outage')
    seen.compact
  end

  def attempt(name)
    "#{name} #{yield}"
  rescue Redis::BaseError, NotOffered
    nil
  end
end
