# frozen_string_literal: true

require_relative 'fenced_session'
require_relative 'pipeline'
require_relative 'postgres_calls'

module Fencedlock
  # On PostgreSQL the claim is local to a transaction, so it never reaches the next user of a connection, also behind PgBouncer.
  class PostgresSession < FencedSession
    include PostgresCalls

    TEXT_DROPS_CLAIM = "BEGIN, COMMIT or ROLLBACK in SQL text would drop the claim: use Active Record's transaction API"

    def foreign_transaction
      ForeignTransaction::Postgres
    end

    def in_transaction?
      @adapter.transaction_open? || [::PG::PQTRANS_INTRANS, ::PG::PQTRANS_INERROR].include?(status)
    end

    # After an interruption, the connection may still run a statement.
    def busy?
      super || status == ::PG::PQTRANS_ACTIVE
    end

    def recover
      @adapter.fencedlock_driver.extend(Pipeline).fencedlock_cancel if status == ::PG::PQTRANS_ACTIVE
    end

    # Rejecting the call outside a transaction would break gems that write no rows, such as Action Cable's adapter.
    def prepare_raw_access
      @has_raw_access = true
      return unless involved?
      return run('', nil) { nil } if status == ::PG::PQTRANS_INTRANS

      warn_of_raw_access if status == ::PG::PQTRANS_IDLE && !Claims.text(Claims.scopes).empty?
    end

    private

    def scopes_for(sql)
      code = Claims.text(Claims.scopes).empty? ? '' : SqlText.code(sql)
      raise Error, TEXT_DROPS_CLAIM if SqlText::DROPS_CLAIM.match?(code) || SqlText.continues_after_ending?(code)

      super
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

      check = (check_sql(scopes, claims) if register_statement(scopes, claims, sql))
      noticing_purge(scopes) { send_claimed(scopes, claims, check, code, &statement) }
    end

    def send_claimed(scopes, claims, check, code, &statement)
      return pipeline(check || claims_sql(claims), &statement) if !in_transaction? && pipelines?(code)

      within_transaction { check ? with_check(scopes, claims, check, code, &statement) : with_setting(claims, code, &statement) }
    end

    # After a purge has dropped the lock's own function, the shared `enter` lets the hold go on.
    def noticing_purge(scopes)
      yield
    rescue ActiveRecord::StatementInvalid => e
      scopes.grep(HoldScope).each(&:forget_guard) if GuardErrors.kind(e) == :no_guard && e.message.include?('fencedlock')
      raise
    end

    def with_check(scopes, claims, check, code, &statement)
      @adapter.materialize_transactions
      # Active Record does not notice that SQL text or the driver has ended its transaction.
      raise Error, TEXT_DROPS_CLAIM if status == ::PG::PQTRANS_IDLE
      return sending(&statement) if @entered == claims && !@has_raw_access

      @sent = nil
      keeping(scopes) { after(check, code, &statement) }.tap { @entered = @sent = claims }
    ensure
      # A later statement of the text may roll back to a savepoint.
      @entered = @sent = nil if SqlText::SEVERAL.match?(code)
    end

    # The transaction keeps the scopes unless the guard refuses them.
    def keeping(scopes)
      yield
    rescue ActiveRecord::StatementInvalid => e
      is_refused = GuardErrors.kind(e) == :not_owner
      raise
    ensure
      @scopes.keep(scopes) unless is_refused
    end

    # Unlike set_config, SET LOCAL takes no snapshot. Any statement but a query or a write may undo it.
    def with_setting(claims, code, &statement)
      is_plain = SqlText::PLAIN.match?(code)
      return sending(&statement) if is_plain && @sent == claims && !@has_raw_access

      @adapter.materialize_transactions
      @entered = @sent = nil
      after("SET LOCAL fencedlock.claim = #{SqlText.postgres_literal(claims)}", code, &statement).tap { @sent = (claims if is_plain) }
    end

    # Runs the statement after the library's own, in the open transaction.
    def after(sql, code, &statement)
      return pipeline(sql, &statement) if pipelines?(code)

      @adapter.execute(sql, LABEL)
      sending(&statement)
    end

    # Since Rails 7.1, the adapter connects or reconnects only for a statement, which must not be the one that carries the claim.
    def pipelines?(code)
      @adapter.__send__(:valid_raw_connection) if @adapter.respond_to?(:valid_raw_connection, true)
      SqlText::PLAIN.match?(code) && @adapter.fencedlock_driver.respond_to?(:enter_pipeline_mode)
    end

    def pipeline(sql, &statement)
      @adapter.fencedlock_driver.extend(Pipeline).fencedlock_preceding(sql) { sending(&statement) }
    end

    # A failed transaction commits nothing.
    def enter_before_commit(claims)
      return unless status == ::PG::PQTRANS_INTRANS

      @adapter.execute(check_sql(@scopes.sent | @scopes.unchecked, claims), LABEL)
      @entered = @sent = claims
    end

    def code_of(sql)
      SqlText.code(sql)
    end

    def without_check
      @entered = nil
      yield
    end

    # COMMIT runs the deferred triggers of earlier statements, so it needs all their claims.
    def commit(&statement)
      return yield if @scopes.all.empty? || status != ::PG::PQTRANS_INTRANS

      claims = Claims.join(@scopes.all)
      claims.empty? || claims == @sent ? yield : with_setting(claims, 'COMMIT', &statement)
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
