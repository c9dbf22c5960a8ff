# frozen_string_literal: true

require 'securerandom'
require_relative 'sql_text'
require_relative 'mysql_conflict'
require_relative 'mysql_snapshot'

module Fencedlock
  # A transaction of another driver than Active Record, which the library reaches only through a function that runs one statement in it.
  class ForeignTransaction
    # PostgreSQL rejects a savepoint outside a transaction, and MySQL its release.
    NO_TRANSACTION = ['25P01', 1305].freeze
    NOT_BEGUN = 'check needs an open transaction: begin one first, and pass a function that runs SQL on its connection'
    ENDED_EARLY = 'the transaction ended inside check, so its later statements were not fenced: ' \
                  "commit after check. On MySQL, also remove DDL and LOCK TABLES from the block, and let a deadlock's error leave it"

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
      ['SAVEPOINT fencedlock_check', 'RELEASE SAVEPOINT fencedlock_check'].each { |sql| require_open(sql, NOT_BEGUN) }
    end

    # `test` fails if there is no transaction, or if a savepoint or a setting has ended with an earlier one.
    def require_open(test, message)
      @run.call(test)
    rescue StandardError => e
      raise unless NO_TRANSACTION.include?(GuardErrors.code(e))

      raise Error, message
    end

    # The claims end with the transaction.
    class Postgres < ForeignTransaction
      ALL_CLAIMS = "(SELECT string_agg(DISTINCT claim, chr(10)) FROM unnest(string_to_array(concat(current_setting('fencedlock.claim', true), " \
                   "chr(10), %s), chr(10))) claim WHERE claim <> '')"
      REQUIRE_CLAIMS = "DO $$ BEGIN IF (string_to_array(current_setting('fencedlock.claim', true), chr(10)) @> string_to_array(%s, chr(10))) " \
                       "IS NOT TRUE THEN RAISE 'the transaction has lost its claim' USING errcode = '25P01'; END IF; END $$"

      private

      def with_claims(claims)
        all = format(ALL_CLAIMS, SqlText.postgres_literal(claims))
        @run.call(Claims.checked(claims).any? ? "SELECT fencedlock.enter(#{all})" : "SELECT set_config('fencedlock.claim', #{all}, true)")
        yield
      rescue Exception # rubocop:disable Lint/RescueException
        has_failed = true
        raise
      ensure
        require_open(format(REQUIRE_CLAIMS, SqlText.postgres_literal(claims)), ENDED_EARLY) unless has_failed
      end
    end

    # The claims would outlive the transaction, so they end with the block.
    class Mysql < ForeignTransaction
      FRESH = MysqlConflict::FRESH
      IS_FRESH = MysqlConflict::IS_FRESH
      # A savepoint raises this number only if its transaction has used a table.
      SAVEPOINTS = '(SELECT variable_value + 0 FROM /*M! information_schema.session_status */ /*!80000 performance_schema.session_status */ ' \
                   "WHERE variable_name = 'Handler_savepoint')"
      COUNT_SAVEPOINTS = "SET @fencedlock_savepoints = IF(LEFT((#{MysqlSnapshot::LEVEL_QUERY}), 4) = 'READ' OR %s, NULL, COALESCE(#{SAVEPOINTS}, -1))".freeze
      MARK_FRESH_OR_FAIL = 'SET @fencedlock_fresh_claim = ' \
                           "(SELECT IF(@fencedlock_savepoints IS NULL, #{FRESH}, SUBSTRING_INDEX(CONCAT_WS(x'0a', %s, #{FRESH}), x'0a', 256)) UNION ALL " \
                           "SELECT NULL FROM dual WHERE @fencedlock_savepoints IS NOT NULL AND NOT (@fencedlock_savepoints <=> #{SAVEPOINTS}))".freeze
      TOO_MANY_ROWS = 1242

      private

      def with_claims(claims)
        @run.call("SET @fencedlock_claim = CONCAT_WS(x'0a', @fencedlock_claim, #{SqlText.mysql_literal(claims)})")
        begin
          has_entered = enter(claims)
          yield
        rescue Exception => e # rubocop:disable Lint/RescueException
          failure = e
          raise MysqlConflict.stale_snapshot(e, claims, marks_fresh: false, &@run) || e
        ensure
          finish(claims, failure, has_entered)
          require_open("RELEASE #{@savepoint}", ENDED_EARLY) if @savepoint && !failure
        end
      end

      def enter(claims)
        if (checked = Claims.checked(claims)).any?
          require_fresh_snapshot(checked)
          @run.call(MysqlMustChange::OWN_CALL)
        end
        true
      end

      # `enter` cannot tell whether the snapshot is older than the take. The function returns no result, so the server must answer with an error.
      def require_fresh_snapshot(claims)
        @run.call(format(COUNT_SAVEPOINTS, claims.map { |claim| format(IS_FRESH, SqlText.mysql_literal(claim)) }.join(' AND ')))
        # A nested check must not replace the savepoint of a surrounding one.
        @savepoint = "SAVEPOINT fencedlock_#{SecureRandom.hex(8)}"
        @run.call(@savepoint)
        @run.call(format(MARK_FRESH_OR_FAIL, SqlText.mysql_literal(claims.join("\n"))))
      rescue StandardError => e
        raise unless GuardErrors.code(e) == TOO_MANY_ROWS

        raise StaleSnapshot, "#{GuardErrors::STALE_SNAPSHOT_REMEDY}: it has used a table before check, so its snapshot may be older than the take", cause: nil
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
