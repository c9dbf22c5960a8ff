# frozen_string_literal: true

require 'digest'

module Fencedlock
  # Checks the transactions of one PostgreSQL connection. The shared `fencedlock.enter` must find the lock's own function, so that is called
  # directly where it is known.
  class LockFunctions
    MAX_REMEMBERED = 1000

    def initialize(adapter)
      @adapter = adapter
      # The functions that this connection has seen, by lock.
      @known = {}
    end

    def enter(claims)
      literal = SqlText.postgres_literal(claims)
      return execute("SELECT fencedlock.enter(#{literal})") unless Claims.checked(claims) == [claims.b]

      lock = claims.b.partition('=').first
      @known.key?(lock) ? enter_directly(lock, literal) : enter_and_learn(lock, literal)
    end

    private

    # The lock's function does not set the claim.
    def enter_directly(lock, literal)
      execute("SELECT pg_catalog.set_config('fencedlock.claim', #{literal}, true), #{@known[lock]}(#{literal}::text, false)")
    rescue ActiveRecord::StatementInvalid => e
      @known.delete(lock) if GuardErrors.kind(e) == :no_guard
      raise
    end

    def enter_and_learn(lock, literal)
      function = %(fencedlock."lock:#{Digest::SHA256.hexdigest(lock)[0, 16]}:enter")
      return unless execute("SELECT fencedlock.enter(#{literal}), pg_catalog.to_regprocedure('#{function}(text,boolean)')::text").getvalue(0, 1)

      @known.clear if @known.size >= MAX_REMEMBERED
      @known[lock] = function
    end

    def execute(sql)
      @adapter.execute(sql, Session::LABEL)
    end
  end
end
