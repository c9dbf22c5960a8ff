# frozen_string_literal: true

require 'timeout'

module Fencedlock
  # The time that one call of the guard has if it ends a hold, or its caller has a transaction open. A full pooler may be waiting for that caller.
  class TimeLimit
    SECONDS = 2
    MESSAGE = "the hold of %s got no database connection within #{SECONDS} s. Behind a pooler, give its calls a separate address with " \
              'fencedlock_take in database.yml'.freeze

    # It is no StandardError, so that neither the driver nor Active Record handles it.
    class Expired < Exception; end # rubocop:disable Lint/InheritException

    def initialize(name, applies:)
      @name = name
      @deadline = (TimeLimit.now + SECONDS if applies)
    end

    def self.now
      Process.clock_gettime(Process::CLOCK_MONOTONIC)
    end

    def applies?
      !@deadline.nil?
    end

    # The limit for a call on this session. Without a pooler, only a slow server can delay it, and the plain lock would not fail then.
    def on(session)
      applies? && run { session.direct? } ? TimeLimit.new(@name, applies: false) : self
    end

    def run(&block)
      applies? ? Timeout.timeout((@deadline - TimeLimit.now).clamp(0.001..), Expired, &block) : yield
    rescue Expired
      raise Error, format(MESSAGE, @name), cause: nil
    end
  end
end
