# frozen_string_literal: true

module Fencedlock
  # A transaction of another driver than Active Record, which the library reaches only through a function that runs one statement in it.
  class ForeignTransaction
    # PostgreSQL rejects a savepoint outside a transaction, and MySQL its release.
    NO_TRANSACTION = ['25P01', 1305].freeze

    def initialize(run)
      @run = run
    end

    # Runs the block with `claims` added to those that the transaction has already.
    def check(claims, &work)
      require_transaction
      GuardErrors.translate { with_claims(claims, &work) }
    end

    private

    def require_transaction
      @run.call('SAVEPOINT fencedlock_check')
      @run.call('RELEASE SAVEPOINT fencedlock_check')
    rescue StandardError => e
      raise unless NO_TRANSACTION.include?(GuardErrors.code(e))

      raise Error, 'check needs an open transaction: begin one first, and pass a function that runs SQL on its connection'
    end

    # The claims end with the transaction.
    class Postgres < ForeignTransaction
      ALL_CLAIMS = "(SELECT string_agg(DISTINCT claim, chr(10)) FROM unnest(string_to_array(concat(current_setting('fencedlock.claim', true), " \
                   "chr(10), %s), chr(10))) claim WHERE claim <> '')"

      private

      def with_claims(claims)
        all = format(ALL_CLAIMS, SqlText.postgres_literal(claims))
        @run.call(Claims.checked(claims).any? ? "SELECT fencedlock.enter(#{all})" : "SELECT set_config('fencedlock.claim', #{all}, true)")
        yield
      end
    end

    # The claims would outlive the transaction, so they end with the block.
    class Mysql < ForeignTransaction
      private

      def with_claims(claims)
        @run.call("SET @fencedlock_claim = CONCAT_WS(x'0a', @fencedlock_claim, #{SqlText.mysql_literal(claims)})")
        begin
          has_entered = enter(claims)
          yield
        rescue Exception => e # rubocop:disable Lint/RescueException
          failure = e
          raise
        ensure
          finish(claims, failure, has_entered)
        end
      end

      def enter(claims)
        @run.call('CALL fencedlock.enter(@fencedlock_claim)') if Claims.checked(claims).any?
        true
      end

      # An error here means that the connection is unusable, and must not hide the block's.
      def finish(claims, failure, has_entered)
        @run.call("SET @fencedlock_claim = NULLIF(LEFT(@fencedlock_claim, LENGTH(@fencedlock_claim) - #{claims.bytesize + 1}), '')")
        abort_transaction if failure && (!has_entered || GuardErrors.kind(failure) == :not_owner)
      rescue StandardError
        raise unless failure
      end

      # As on PostgreSQL, a caller that rescues the error can commit neither its earlier writes nor later ones.
      def abort_transaction
        @run.call('ROLLBACK')
        @run.call('START TRANSACTION READ ONLY')
      end
    end
  end
end
