# frozen_string_literal: true

require_relative 'must_change'

module Fencedlock
  # The transaction that the calling thread has open on one pool, if any. No method takes a connection from the pool.
  class OwnTransaction
    SECOND_HOLD = "#{MustChange::PREFIX}this open transaction has used an earlier hold of the same key of %s, so a take would wait for it: " \
                  'commit before you hold the key again, or put one hold around the whole transaction'.freeze

    def initialize(pool)
      @pool = pool
    end

    def open?
      adapter&.fencedlock_session&.in_transaction? || false
    end

    # True inside the transaction that Rails puts around a test.
    def test?
      adapter&.fencedlock_session&.in_test? || false
    end

    # Gives it the current claims, because it may write the hold's work only when it commits.
    def join
      adapter&.fencedlock_session&.join_transaction
    end

    # The number of its records. Each may still write before the commit, as `touch: true` does.
    def enrolled_records
      adapter&.transaction_open? ? adapter.current_transaction.records&.size.to_i : 0
    end

    # Makes it keep the claims that it has, as a write does. After its hold, a claim is checked even for a read.
    def keep_claims(scopes)
      adapter.uncached { adapter.select_value('SELECT 1') } if (scopes - sent_scopes).any?
    end

    # The holds that have ended, and whose keys it may have locked.
    def earlier_scopes
      sent_scopes.select { |scope| scope.guard && !scope.running? }
    end

    # Those of its holds that have one of the keys.
    def scopes_of(name, keys)
      sent_scopes.select { |scope| keys.any? { |key| scope.lock_and_key == [name, key] } }
    end

    # Looks at its earlier holds, before these keys are taken.
    def check(name, keys)
      scopes_of(name, keys).each { |scope| reject_second_hold(name, scope) }

      earlier = earlier_scopes
      return if !KeyOrder.reverses_an_order?(earlier, [name].product(keys)) || enforced?(earlier.last)

      report(MustChange::PREFIX + format(KeyOrder::OPPOSITE, name))
    end

    private

    def adapter
      @pool.active_connection?
    end

    def sent_scopes
      adapter&.fencedlock_session&.transaction_scopes || []
    end

    def enforced?(scope)
      !test? && scope.enforced?
    end

    def reject_second_hold(name, scope)
      message = format(SECOND_HOLD, name)
      return report(message) if scope.claim.empty? || (scope.checked? && !enforced?(scope))

      raise Error, message if scope.guard.key_locked?(scope)
    end

    # The transaction that Rails puts around a test does not exist in production.
    def report(message)
      MustChange.report(Error.new(message), enforced: false) if adapter.current_transaction.joinable?
    end
  end
end
