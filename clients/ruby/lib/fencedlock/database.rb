# frozen_string_literal: true

module Fencedlock
  # The guard's functions in the writable database of a model class, on the shard that was current when the hold began.
  class Database
    # They limit the connections that are opened because a pool is exhausted. Unlike a semaphore, a mutex is free again after a fork.
    SPARE_CONNECTIONS = Array.new(4) { Mutex.new }.freeze
    OUTDATED_GUARD = 'the guard for %s is outdated: upgrade the operator, or apply the output of `fencedlock guard print`. ' \
                     'On MySQL, the database user needs EXECUTE on fencedlock.*'

    def initialize(model)
      @model = model
      @pool = as_writer { model.connection_pool }
    end

    # Calls a function in a transaction of its own, and returns its value.
    def call(function, name, *arguments)
      GuardErrors.translate { with_idle_session { |session| session.call(function, [name, *arguments]) } }
    rescue ActiveRecord::StatementInvalid => e
      raise unless GuardErrors.kind(e) == :no_guard
      # The same guard has issued the ticket, so it exists.
      raise Error, format(OUTDATED_GUARD, name) if %i[take_checked take_unless_crossed].include?(function)

      raise Error, "this database has no guard for #{name}: apply its WriteBoundary, and wait for GuardInstalled. #{Session::OFF_HINT}"
    end

    # Returns the claim, or nil if another take came first.
    def take(function, name, *arguments)
      claim = call(function, name, *arguments) || raise(CrossedKeys, format(KeyOrder::CROSSED, name))
      claim.dup.force_encoding(Encoding::UTF_8)
    rescue ActiveRecord::StatementInvalid => e
      raise unless GuardErrors.kind(e) == :fence_moved
    end

    # Returns a claim for each key, or nil if another take came first. Each take commits before the next begins, so takes cannot deadlock.
    def take_keys(name, ticket, keys)
      keys.map { |key| claim_in_test(name, key) || take_key(name, ticket, key) || break }
    end

    # Looks at the earlier holds of this thread's open transaction, before these keys are taken.
    def check_own_transaction(name, keys)
      sent_scopes.select { |scope| scope.holds_any?(name, keys) }.each { |scope| reject_second_hold(name, scope) }

      earlier = earlier_scopes
      return if !KeyOrder.reverses_an_order?(earlier, [name].product(keys)) || earlier.last.enforced?

      report_transaction(Error.new(MustChange::PREFIX + format(KeyOrder::OPPOSITE, name)))
    end

    def pool?(pool)
      @pool.equal?(pool)
    end

    def may_skip_fence?(name)
      with_session { |session| session.may_skip_fence?(name) }
    end

    # True if this thread has a transaction open. It takes no connection from the pool.
    def transaction_open?
      @pool.active_connection? ? @pool.with_connection(&:transaction_open?) : false
    end

    # Gives the current claims to this thread's open transaction, which may write the hold's work only when it commits.
    def join_transaction
      @pool.with_connection { |adapter| adapter.fencedlock_session.join_transaction } if @pool.active_connection?
    end

    # The number of records in this thread's open transaction. Each may still write before the commit, as `touch: true` does.
    def enrolled_records
      transaction_open? ? @pool.with_connection { |adapter| adapter.current_transaction.records&.size.to_i } : 0
    end

    # Makes this thread's open transaction keep the claims that it has, as a write does. After its hold, a claim is checked even for a read.
    def keep_claims(scopes)
      return if (scopes - sent_scopes).empty?

      @pool.with_connection { |adapter| adapter.uncached { adapter.select_value('SELECT 1') } }
    end

    # Returns nil if the database cannot be fenced. The kind of server is known from the first call.
    def foreign_transaction(run)
      @foreign_transaction&.new(run)
    end

    private

    # A test may run in one transaction, for which a take would wait. With a guard for tests, its next hold of the key keeps the claim.
    def claim_in_test(name, key)
      own = earlier_scopes.reverse.find { |scope| scope.holds_any?(name, [key]) }
      states = ClaimStates.new(name, self)
      own.claim if own && states.mode == ClaimStates::TESTING && states.current?(own.claim)
    end

    # The transaction that Rails puts around a test does not exist in production.
    def report_transaction(error)
      MustChange.report(error, enforced: false) if @pool.with_connection { |adapter| adapter.current_transaction.joinable? }
    end

    def take_key(name, ticket, key)
      pairs = KeyOrder.pairs(earlier_scopes, [name, key])
      pairs.empty? ? take(:take_checked, name, ticket, key) : take(:take_unless_crossed, name, ticket, key, pairs.join(','))
    rescue CrossedKeys
      # In mode Observe, no take waits.
      raise unless ClaimStates.new(name, self).mode == ClaimStates::OBSERVED

      take(:take_checked, name, ticket, key)
    end

    def sent_scopes
      @pool.active_connection? ? @pool.with_connection { |adapter| adapter.fencedlock_session.transaction_scopes } : []
    end

    # The holds that have ended, and whose keys this thread's open transaction may have locked.
    def earlier_scopes
      sent_scopes.select { |scope| scope.lock_and_key && !scope.running? }
    end

    # A take would wait for the caller's own transaction, and then terminate it.
    def reject_second_hold(name, scope)
      error = Error.new("#{MustChange::PREFIX}this open transaction has used an earlier hold of the same key of #{name}, so a take would wait for it: " \
                        'commit before you hold the key again, or put one hold around the whole transaction')
      return report_transaction(error) if scope.claim.empty? || (scope.checked? && !scope.enforced?)

      raise error if with_idle_session { |session| session.key_locked?(scope) }
    end

    def with_session
      as_writer do
        with_adapter do |adapter|
          @foreign_transaction = adapter.fencedlock_session.foreign_transaction
          yield adapter.fencedlock_session
        end
      end
    end

    # It never waits for the pool, whose users may be waiting for the lock that this thread holds.
    def with_adapter(&block)
      return @pool.with_connection(&block) if @pool.active_connection?

      adapter = free_adapter
      adapter ? yield(adapter) : (SPARE_CONNECTIONS.find { |slot| !slot.locked? } || SPARE_CONNECTIONS.sample).synchronize { with_new_adapter(&block) }
    ensure
      @pool.checkin(adapter) if adapter
    end

    def free_adapter
      @pool.checkout(0)
    rescue ActiveRecord::ConnectionTimeoutError
      nil
    end

    # If every thread is in a transaction, as in a busy job worker, none could ever get a second connection from the pool.
    def with_idle_session
      with_session { |session| session.in_transaction? ? with_new_adapter { |adapter| yield adapter.fencedlock_session } : yield(session) }
    end

    def with_new_adapter
      adapter = @pool.__send__(:new_connection)
      adapter.pool = @pool
      yield adapter
    ensure
      adapter&.disconnect!
    end

    def as_writer(&block)
      role = (ActiveRecord.respond_to?(:writing_role) ? ActiveRecord : ActiveRecord::Base).writing_role
      @model.current_role == role ? yield : ActiveRecord::Base.connected_to(role:, &block)
    end
  end
end
