# frozen_string_literal: true

require 'active_support/core_ext/array/extract'

module Fencedlock
  # The connections for the guard's calls, beside one Active Record pool. A call cannot wait for that pool, whose users may be waiting for its lock.
  class SpareConnections
    # While this many are busy, a call waits briefly before it opens another one. It cannot wait for long, because they may all be in blocked takes.
    USUAL_SIZE = 4
    BRIEF_WAIT = 0.25

    # Prepended to Active Record's pool, so that the spare connections end with its own.
    module Pool
      def fencedlock_spares
        @fencedlock_spares || synchronize { @fencedlock_spares ||= SpareConnections.new(self) }
      end

      def disconnect(*)
        @fencedlock_spares&.remove_idle&.each(&:disconnect!)
        super
      end

      def flush(minimum_idle = db_config.idle_timeout)
        @fencedlock_spares&.remove_idle(minimum_idle)&.each(&:disconnect!) if minimum_idle
        super
      end

      # Active Record calls this in a forked child, which must not use or close its parent's sockets.
      def discard!
        @fencedlock_spares&.remove_idle&.each(&:discard!)
        super
      end
    end

    def initialize(pool)
      @pool = pool
      @mutex = Mutex.new
      @freed = ConditionVariable.new
      # Each has an adapter and the time of its last use. The most recent one is last.
      @idle = []
      @busy = 0
    end

    # The setting `fencedlock_take`: a URL, the settings that differ from the pool's, or nil.
    def address
      @pool.db_config.configuration_hash[:fencedlock_take].presence
    end

    # Yields an adapter, and again a new one if the server had closed it.
    def with(limit, &call)
      idle = reserve
      begin
        use(idle || limit.run { connect }, &call)
      rescue StandardError => e
        raise unless idle && GuardErrors.connection_lost?(e)

        idle = nil
        retry
      ensure
        release
      end
    end

    def remove_idle(seconds = 0)
      @mutex.synchronize { @idle.extract! { |_, used_at| TimeLimit.now - used_at >= seconds } }.map(&:first)
    end

    private

    # Returns nil if the caller must connect.
    def reserve
      deadline = TimeLimit.now + BRIEF_WAIT
      @mutex.synchronize do
        while @idle.empty? && @busy >= USUAL_SIZE && (rest = deadline - TimeLimit.now).positive?
          @freed.wait(@mutex, rest)
        end
        @busy += 1
        @idle.pop&.first
      end
    end

    def release
      @mutex.synchronize do
        @busy -= 1
        @freed.signal
      end
    end

    # A call that has failed may still be running.
    def use(adapter)
      is_clean = false
      yield(adapter).tap { is_clean = true }
    rescue ActiveRecord::StatementInvalid => e
      is_clean = !GuardErrors.connection_lost?(e)
      raise
    ensure
      is_clean ? @mutex.synchronize { @idle << [adapter, TimeLimit.now] } : adapter.disconnect!
    end

    # Rails 7.2 replaced `adapter_method`.
    def connect
      config = configuration
      adapter = config.respond_to?(:new_connection) ? config.new_connection : ActiveRecord::Base.public_send(config.adapter_method, config.configuration_hash)
      adapter.pool = @pool
      adapter.tap(&:verify!)
    end

    def configuration
      config = @pool.db_config
      case address
      when nil then config
      when String then ActiveRecord::DatabaseConfigurations::UrlConfig.new(config.env_name, config.name, address, config.configuration_hash)
      else ActiveRecord::DatabaseConfigurations::HashConfig.new(config.env_name, config.name, config.configuration_hash.merge(address.symbolize_keys))
      end
    end
  end
end
