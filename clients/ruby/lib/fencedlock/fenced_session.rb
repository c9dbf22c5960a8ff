# frozen_string_literal: true

require_relative 'deferred_reads'
require_relative 'session'
require_relative 'transaction_scopes'

module Fencedlock
  # Makes a claim and a refusal last as long as their transaction. Subclasses know how their server receives a claim.
  class FencedSession < Session
    include DeferredReads

    # Active Record's statements that set up a connection or read the schema, and the library's own. None writes rows.
    UNFENCED_LABELS = ['SCHEMA', LABEL].freeze
    # Active Record's BEGIN, COMMIT, ROLLBACK and savepoints.
    TRANSACTION_LABEL = 'TRANSACTION'

    def initialize(adapter)
      super
      @is_sending = @is_test = false
      @scopes = TransactionScopes.new
      @has_enter = false
      @unchecked_claims = nil
      forget_transaction
    end

    def run(sql, label, &statement)
      return yield if UNFENCED_LABELS.include?(label)

      # Threads may share a connection. No other statement may come between a claim and the statement that it is for.
      @adapter.lock.synchronize do
        control = SqlText.control(sql)
        next follow(control, &statement) unless involved?

        raise_if_refused(control)
        scopes = scopes_for(sql) unless label == TRANSACTION_LABEL
        follow(control) { checked { scopes ? send_with_scopes(scopes, sql, control, &statement) : send_control(control, &statement) } }
      end
    end

    # Runs Active Record's `transaction`. Its after_commit and after_rollback callbacks get the transaction's claims, even if the hold has ended.
    def transaction(body, &run)
      @adapter.lock.synchronize do
        next yield body if @adapter.transaction_open?

        open_transaction
        @scopes.with_callbacks(body, &run)
      end
    end

    # Active Record sends BEGIN only before the first statement, which may come from another thread or fiber.
    def open_transaction(is_test: false)
      @adapter.lock.synchronize do
        next if in_transaction?

        @is_test = is_test
        @scopes.open
      end
    end

    def in_test?
      @is_test && @adapter.transaction_open?
    end

    def join_transaction
      @adapter.lock.synchronize { @scopes.join if in_transaction? }
    end

    def transaction_scopes
      in_transaction? ? @scopes.sent : []
    end

    # Since Rails 7.1, a statement that is marked as retryable is sent again on a new connection, which has no claim.
    def forbid_retry
      raise ActiveRecord::ConnectionNotEstablished, 'the connection was lost, and fencedlock does not repeat a statement without its claim' if @is_sending
    end

    def reset
      @scopes.clear
      forget_transaction
    end

    private

    def involved?
      Claims.any? || @scopes.all.any? || !@refusal.nil?
    end

    def scopes_for(sql)
      Claims.note_statement
      @adapter.materialize_transactions
      in_transaction? ? @scopes.join : @scopes.clear

      scopes = @scopes.of_statement
      reject_unchecked(scopes, sql) if Claims.checked(Claims.text(scopes)).any?
      review_unfenced(scopes.select(&:unfenced?), sql) if scopes.any?(&:unfenced?) && !sql.empty?
      scopes
    end

    def review_unfenced(_holds, _sql); end

    # Counts the statement, and returns true if its transaction must call `enter`. Active Record sends settings of its own, even for a take.
    def register_statement(scopes, claims, sql)
      return false if claims.empty? || SqlText.without_rows?(sql)

      examine(scopes)
      checks?(scopes, claims).tap { |is_checked| (is_checked ? scopes : scopes.reject(&:checked?)).each(&:count_statement) }
    end

    def examine(scopes)
      scopes.grep(OutsideScope).each { |scope| scope.examine(self, @adapter.pool) } unless @adapter.preventing_writes?
    end

    # Active Record sends no write while it prevents them, and takes MySQL's `enter` for one.
    def checks?(scopes, claims)
      !@adapter.preventing_writes? && (scopes.any? { |scope| scope.checked_in?(@adapter.pool) } || (Claims.checked(claims).any? && guarded?(claims)))
    end

    # A hold may also use a database without any guard, such as that of a job queue. Its guard may be installed later.
    def guarded?(claims)
      return true if @has_enter
      return false if claims == @unchecked_claims
      return true if (@has_enter = enter_exists?)

      @unchecked_claims = claims
      Log.warn_once("statements on the database #{@adapter.pool.db_config.database} are not fenced, because it has no guard that this user may call")
      false
    end

    # Runs Active Record's COMMIT.
    def commit
      yield
    end

    def raise_if_refused(control)
      raise @refusal.class, "this transaction was refused, and can only be rolled back: #{@refusal.message}" if @refusal && !allowed_after_refusal?(control)
    end

    def checked
      yield
    rescue StandardError => e
      raise unless GuardErrors.kind(e) == :not_owner

      lost = explain(e)
      refuse_transaction(lost) if in_transaction?
      raise lost
    end

    def explain(refusal)
      GuardErrors.lost_ownership(refusal)
    end

    def refuse_transaction(lost)
      @refusal = lost
    end

    # Keeps track of a statement that begins or ends a transaction. A COMMIT or ROLLBACK that fails has ended it too.
    def follow(control)
      result = yield
      begin_transaction if control == :begin
      undo_savepoint if %i[rollback_to restart].include?(control)
      result
    ensure
      end_transaction if %i[commit rollback].include?(control)
    end

    def begin_transaction
      @scopes.open unless @adapter.transaction_open?
      forget_transaction
    end

    def end_transaction
      @scopes.give_to_callbacks
      @scopes.clear
      forget_transaction
    end

    def undo_savepoint
      @entered = nil
    end

    def forget_transaction
      @refusal = nil
      # The claims for which the open transaction is known to be checked. Through the raw connection, that can end unseen.
      @entered = nil
      @has_raw_access = false
    end

    # Marks the time between a claim and the end of its statement.
    def sending
      was_sending = @is_sending
      @is_sending = true
      yield
    ensure
      @is_sending = was_sending
    end

    def warn_of_raw_access
      Log.warn_once('raw_connection was called in a hold but outside a transaction, so writes through it are not fenced. ' \
                    "Use Fencedlock.with_raw_connection at #{ApplicationCode.call_site}")
    end

    def select_value(sql)
      @adapter.uncached { @adapter.select_value(sql, LABEL) }
    end

    def quote_list(values)
      values.map { |value| @adapter.quote(value) }.join(', ')
    end
  end
end
