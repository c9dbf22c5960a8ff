# frozen_string_literal: true

module Fencedlock
  # The part of MysqlSession that runs a statement in a checked transaction. The check lasts only as long as its transaction, and MySQL ends
  # one silently in a deadlock, a procedure or DDL.
  module MysqlCheck
    # It fails unless the session is in autocommit mode without a transaction, because 2 is no value of sql_notes. Otherwise it changes no setting.
    SET_IF_IDLE = 'SET @fencedlock_claim = %<claims>s, @fencedlock_fresh_claim = %<claims>s, ' \
                  'sql_notes = IF(@@autocommit /*M! AND NOT @@in_transaction */, @@sql_notes, 2) ' \
                  '/*!80000 , session_track_gtids = @@session.session_track_gtids */'
    # The library examines the snapshot itself. MariaDB's snapshot isolation would roll the transaction back, even where nothing is enforced.
    ENTER = '/*M!110402 SET STATEMENT innodb_snapshot_isolation = 0 FOR */ CALL fencedlock.enter(%s)'
    ENTER_EXISTS = "SELECT count(*) FROM information_schema.routines WHERE routine_schema = 'fencedlock' AND routine_name = 'enter'"
    NOT_IDLE = [1231, 1766].freeze
    UNSEEN_TRANSACTION = "this connection has autocommit off, or a transaction that Active Record did not begin: use Active Record's transaction API"

    # Active Record and applications ask mysql2 for these values after a statement. The library's own statements would reset them.
    module KeptCounts
      def fencedlock_keep_counts
        counts = [fencedlock_row_count, last_id]
        yield
        @fencedlock_counts = counts
      end

      def affected_rows = @fencedlock_counts&.first || super

      def last_id = @fencedlock_counts&.last || super

      def query(...)
        @fencedlock_counts = nil
        super(...)
      end

      def prepare(...)
        @fencedlock_counts = nil
        super(...)
      end

      private

      # The driver has none after it has closed a prepared statement.
      def fencedlock_row_count
        affected_rows
      rescue ::Mysql2::Error
        nil
      end
    end

    private

    def entered?(claims)
      @is_surely_open && @entered == claims && @sent == claims
    end

    # `run_alone` removes the claims, which triggers still need if the caller has got the raw connection under them.
    def run_checked(scopes, claims, kind, &statement)
      return run_alone(claims, &statement) if kind == :plain && !@has_begun && claims != @raw_claims

      with_check(scopes, claims) { kind == :call ? call_procedure(claims, &statement) : yield }
    end

    def with_check(scopes, claims, &statement)
      unless entered?(claims)
        return in_own_transaction(claims, &statement) if !@is_surely_open && send_if_idle(claims)
        raise Error, UNSEEN_TRANSACTION unless @has_begun

        enter_open_transaction(claims)
        @scopes.keep(scopes)
      end
      send_statement(&statement)
    end

    def send_if_idle(claims)
      @sent = nil
      execute_if_idle(format(SET_IF_IDLE, claims: SqlText.mysql_literal(claims)))
    end

    # `sql` is a SET, so it also does what `pin` does.
    def execute_if_idle(sql)
      @adapter.execute(sql, Session::LABEL)
      @has_begun = false
      @is_pinned = true
      true
    rescue ActiveRecord::StatementInvalid => e
      raise unless NOT_IDLE.include?(GuardErrors.code(e))

      false
    end

    # After any failure, the transaction must not commit.
    def enter_open_transaction(claims)
      reject_older_snapshot(claims)
      enter(claims)
    rescue StandardError => e
      refuse_transaction(e.is_a?(Error) ? e : Error.new("its check failed: #{e.message}")) unless GuardErrors.kind(e) == :not_owner
      raise
    end

    def enter_before_commit(claims)
      enter_open_transaction(claims) unless tables_locked?(@scopes.all, claims)
    end

    def enter(claims)
      reject_driver_reconnect
      call_enter(claims)
      @sent = @entered = claims
      @is_surely_open = !@has_raw_access
    end

    def in_own_transaction(claims, &statement)
      is_committed = false
      @adapter.execute('BEGIN', Session::LABEL)
      enter_own_transaction(claims)
      send_statement(&statement).tap { is_committed = commit_own_transaction }
    ensure
      roll_back_own_transaction unless is_committed
      forget_transaction
    end

    def enter_own_transaction(claims)
      @has_begun = true
      @snapshot.begin_transaction('BEGIN', is_lazy: true)
      sending { enter(claims) }
    end

    # It bypasses Active Record, whose later versions keep the row count of the last statement themselves.
    def commit_own_transaction
      keeping_counts { |driver| driver.query('COMMIT') }
      true
    end

    # Yields the driver's connection.
    def keeping_counts
      driver = @adapter.fencedlock_driver
      with_driver_errors { driver.respond_to?(:last_id) ? driver.extend(KeptCounts).fencedlock_keep_counts { yield driver } : yield(driver) }
    end

    # Otherwise the connection's next user would continue the transaction.
    def roll_back_own_transaction
      @adapter.execute('ROLLBACK', Session::LABEL)
    rescue ActiveRecord::ActiveRecordError
      @adapter.disconnect!
    end

    def enter_exists?
      select_value(ENTER_EXISTS) == 1
    end

    def text_kind(sql)
      MysqlText.kind(sql) { escapes? }
    end

    def code_of(sql)
      MysqlText.code(sql, escapes?)
    end

    def escapes?
      @adapter.quote_string('\\').size == 2
    end
  end
end
