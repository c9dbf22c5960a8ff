# frozen_string_literal: true

require_relative 'fenced_session'
require_relative 'lock_functions'

module Fencedlock
  # On PostgreSQL the claim is local to a transaction, so it never reaches the next user of a connection, also behind PgBouncer.
  class PostgresSession < FencedSession
    ENTER_EXISTS = 'SELECT count(*) > 0 FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace ' \
                   "WHERE n.nspname = 'fencedlock' AND p.proname = 'enter' AND has_schema_privilege(n.oid, 'usage')"
    KEY_LOCKED = "SELECT EXISTS (SELECT FROM pg_catalog.pg_locks WHERE locktype = 'advisory' AND mode = 'ShareLock' AND granted AND objsubid = 1 " \
                 'AND (classid::bigint << 32 | objid::bigint) = pg_catalog.hashtextextended(%s, 0))'
    # A guard that does not know the setting extends the key instead, and refuses a lost claim.
    CLAIM_STATE = "WITH asked AS (SELECT set_config('fencedlock.claim_state', 'unknown', true)), answered AS (SELECT fencedlock.extend_key(%s) FROM asked) " \
                  "SELECT current_setting('fencedlock.claim_state') FROM answered"
    # Returns null if another take has one of the named locks.
    TAKE_UNLESS_CROSSED = 'SELECT (SELECT fencedlock.take_checked(%<take>s) WHERE (SELECT bool_and(pg_try_advisory_xact_lock(hashtextextended(pair, 0))) ' \
                          "FROM unnest(string_to_array(%<pairs>s, ',')) pair))"
    TEXT_DROPS_CLAIM = "BEGIN, COMMIT or ROLLBACK in SQL text would drop the claim: use Active Record's transaction API"

    def call(function, arguments)
      sql = statement_for(function, arguments)
      @adapter.transaction(isolation: :read_committed) { select_value(sql) }
    end

    def may_skip_fence?(name)
      select_value(OffMode::POSTGRES.sub('$1') { @adapter.quote(name) }) == true
    end

    # True if a take would wait for a transaction that has the scope's claim.
    def key_locked?(scope)
      select_value(format(KEY_LOCKED, SqlText.postgres_literal(scope.claim))) == true
    end

    def foreign_transaction
      ForeignTransaction::Postgres
    end

    def in_transaction?
      @adapter.transaction_open? || [::PG::PQTRANS_INTRANS, ::PG::PQTRANS_INERROR].include?(status)
    end

    # Rejecting the call outside a transaction would break gems that write no rows, such as Action Cable's adapter.
    def prepare_raw_access
      @has_raw_access = true
      return unless involved?
      return run('', nil) { nil } if status == ::PG::PQTRANS_INTRANS

      warn_of_raw_access if status == ::PG::PQTRANS_IDLE && !Claims.text(Claims.scopes).empty?
    end

    private

    def statement_for(function, arguments)
      case function
      when :claim_state then format(CLAIM_STATE, quote_list(arguments))
      when :take_unless_crossed then format(TAKE_UNLESS_CROSSED, take: quote_list(arguments.first(3)), pairs: @adapter.quote(arguments.last))
      # Active Record would warn about the unknown type `void`.
      else "SELECT fencedlock.#{function}(#{quote_list(arguments)})::text"
      end
    end

    def check_statement(sql)
      return if Claims.text(Claims.scopes).empty?

      code = SqlText.code(sql)
      raise Error, TEXT_DROPS_CLAIM if SqlText::DROPS_CLAIM.match?(code) || SqlText.continues_after_ending?(code)
    end

    # It also applies after the hold, while the transaction keeps the claim.
    def reject_unchecked(_scopes, sql)
      raise Error, TEXT_DROPS_CLAIM if SqlText.continues_after_ending?(SqlText.code(sql))
    end

    def with_claims(scopes, sql, &statement)
      claims = Claims.text(scopes)
      return yield if claims.empty?

      code = SqlText.code(sql)
      # A failed transaction accepts only a rollback. Maintenance writes no rows, and may be unable to run in a transaction.
      return without_check(&statement) if status == ::PG::PQTRANS_INERROR || SqlText::MAINTENANCE.match?(code)

      is_checked = register_statement(scopes, claims, sql)
      within_transaction { is_checked ? with_check(scopes, claims, code, &statement) : send_claims(claims, &statement) }
    end

    def with_check(scopes, claims, code, &statement)
      @adapter.materialize_transactions
      # Active Record does not notice that SQL text or the driver has ended its transaction.
      raise Error, TEXT_DROPS_CLAIM if status == ::PG::PQTRANS_IDLE

      if @entered != claims || @has_raw_access
        enter(claims)
        @scopes.keep(scopes)
      end
      # A later statement of the text may roll back to a savepoint.
      @entered = nil if SqlText::SEVERAL.match?(code)
      sending(&statement)
    end

    def enter(claims)
      (@lock_functions ||= LockFunctions.new(@adapter)).enter(claims)
      @entered = @sent = claims
    end

    # A failed transaction commits nothing.
    def enter_before_commit(claims)
      enter(claims) if status == ::PG::PQTRANS_INTRANS
    end

    def code_of(sql)
      SqlText.code(sql)
    end

    def without_check
      @entered = nil
      yield
    end

    def enter_exists?
      select_value(ENTER_EXISTS) == true
    end

    # COMMIT runs the deferred triggers of earlier statements, so it needs all their claims.
    def commit(&statement)
      return yield if @scopes.all.empty? || status != ::PG::PQTRANS_INTRANS

      claims = Claims.join(@scopes.all)
      claims.empty? || claims == @sent ? yield : send_claims(claims, &statement)
    end

    # It is repeated for each statement, because a rollback to a savepoint can undo it. Unlike set_config, SET LOCAL takes no snapshot.
    def send_claims(claims, &statement)
      @adapter.execute("SET LOCAL fencedlock.claim = #{SqlText.postgres_literal(claims)}", LABEL)
      @sent = claims
      without_check { sending(&statement) }
    end

    def within_transaction(&block)
      in_transaction? ? yield : in_own_transaction(&block)
    end

    def in_own_transaction(&block)
      @adapter.transaction(&block)
    rescue ActiveRecord::PreparedStatementCacheExpired
      # After a migration, Rails 8 prepares a statement again only outside a transaction. The rollback has cleared its cache.
      @adapter.transaction(&block)
    end

    def allowed_after_refusal?(control)
      %i[rollback rollback_to restart].include?(control)
    end

    def undo_savepoint
      super
      @refusal = nil
      @sent = nil
    end

    def forget_transaction
      super
      # The value of fencedlock.claim in the open transaction, or nil if it is unknown.
      @sent = nil
    end

    def status
      @adapter.fencedlock_driver&.transaction_status
    rescue ::PG::ConnectionBad
      nil
    end
  end
end
