# frozen_string_literal: true

module Fencedlock
  # The writable database of a model class, on the shard that was current when the hold began. It finds the connection for each call of the guard.
  class Database
    attr_reader :pool, :transaction

    def initialize(model, pool = nil)
      @model = model
      @pool = pool || as_writer { model.connection_pool }
      @transaction = OwnTransaction.new(@pool)
    end

    # Yields a session without a transaction, and the TimeLimit of its call. It yields again, with another session, if the connection had been closed.
    def with_session(name, always_limited: false)
      limit = TimeLimit.new(name, applies: always_limited || any_connection_busy?)
      as_writer { with_adapter(limit) { |adapter| yield session_of(adapter), limit.on(adapter.fencedlock_session) } }
    end

    # This question needs no transaction of its own.
    def may_skip_fence?(name)
      own = @pool.active_connection?
      own ? as_writer { session_of(own).may_skip_fence?(name) } : with_session(name) { |session| session.may_skip_fence?(name) }
    end

    # Returns nil if the database cannot be fenced. The kind of server is known from the first call.
    def foreign_transaction(run)
      @foreign_transaction&.new(run)
    end

    private

    def session_of(adapter)
      adapter.fencedlock_session.tap { |session| @foreign_transaction = session.foreign_transaction }
    end

    # Another pool may lead to the same pooler. Rails 7.1 replaced `all_connection_pools`.
    def any_connection_busy?
      handler = ActiveRecord::Base.connection_handler
      pools = handler.respond_to?(:each_connection_pool) ? handler.each_connection_pool.to_a : handler.all_connection_pools
      [@pool, *pools].any? { |pool| pool.active_connection?&.fencedlock_session&.busy? }
    end

    def with_adapter(limit, &call)
      spares = @pool.fencedlock_spares
      return spares.with(limit, &call) if limit.applies? || spares.address

      adapter = @pool.active_connection? || (borrowed = borrow)
      adapter ? use(adapter, limit, &call) : spares.with(limit, &call)
    ensure
      @pool.checkin(borrowed) if borrowed
    end

    # `checkout` would add a round trip to test the connection. A model that is loaded during the hold may have replaced the pool.
    def borrow
      @pool.__send__(:acquire_connection, 0) if @pool.automatic_reconnect
    rescue ActiveRecord::ConnectionTimeoutError
      nil
    end

    def use(adapter, limit, &call)
      is_interrupted = true
      yield(adapter).tap { is_interrupted = false }
    rescue ActiveRecord::ActiveRecordError, Error => e
      is_interrupted = false
      GuardErrors.connection_lost?(e) ? @pool.fencedlock_spares.with(limit, &call) : raise
    ensure
      adapter.fencedlock_session.recover if is_interrupted
    end

    def as_writer(&block)
      role = (ActiveRecord.respond_to?(:writing_role) ? ActiveRecord : ActiveRecord::Base).writing_role
      @model.current_role == role ? yield : ActiveRecord::Base.connected_to(role:, &block)
    end
  end
end
