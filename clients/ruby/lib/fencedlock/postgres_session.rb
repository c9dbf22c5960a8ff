# frozen_string_literal: true

require_relative 'fenced_session'

module Fencedlock
  # On PostgreSQL the claim is local to a transaction, so it never reaches the next user of a connection, also behind PgBouncer.
  class PostgresSession < FencedSession
    def call(function, arguments)
      # Active Record would warn about the unknown type `void`.
      @adapter.transaction(isolation: :read_committed) { select_value("SELECT fencedlock.#{function}(#{quote_list(arguments)})::text") }
    end

    def may_skip_fence?(name)
      select_value(OffMode::POSTGRES.sub('$1') { @adapter.quote(name) }) == true
    end

    def foreign_transaction
      ForeignTransaction::Postgres
    end

    def in_transaction?
      @adapter.transaction_open? || [::PG::PQTRANS_INTRANS, ::PG::PQTRANS_INERROR].include?(status)
    end

    # Rejecting the call outside a transaction would break gems that write no rows, such as Action Cable's adapter.
    def prepare_raw_access
      return unless involved?
      return run('', nil) { nil } if status == ::PG::PQTRANS_INTRANS
      return if status != ::PG::PQTRANS_IDLE || @has_warned || Claims.text(Claims.scopes).empty?

      @has_warned = true
      Log.warn('raw_connection was called in a hold but outside a transaction, so writes through it carry no claim. ' \
               "Use Fencedlock.with_raw_connection at #{call_site}")
    end

    private

    def check_statement(sql)
      return if Claims.text(Claims.scopes).empty? || !SqlText::DROPS_CLAIM.match?(SqlText.code(sql))

      raise Error, "BEGIN, COMMIT or ROLLBACK in SQL text would drop the claim: use Active Record's transaction API"
    end

    def with_claims(scopes, sql, &statement)
      claims = Claims.text(scopes)
      # A failed transaction accepts only a rollback. Maintenance writes no rows, and may be unable to run in a transaction.
      return yield if claims.empty? || status == ::PG::PQTRANS_INERROR || SqlText::MAINTENANCE.match?(SqlText.code(sql))

      count_statement(scopes, sql)
      in_transaction? ? send_claims(claims, &statement) : in_own_transaction { send_claims(claims, &statement) }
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
      sending(&statement)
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
      @refusal = nil
      @sent = nil
    end

    def forget_transaction
      super
      # The value of fencedlock.claim in the open transaction, or nil if it is unknown.
      @sent = nil
    end

    def call_site
      caller.find { |frame| !frame.start_with?(File.dirname(__FILE__), '<internal:') }
    end

    def status
      @adapter.fencedlock_driver&.transaction_status
    rescue ::PG::ConnectionBad
      nil
    end
  end
end
