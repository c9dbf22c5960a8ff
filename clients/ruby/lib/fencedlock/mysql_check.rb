# frozen_string_literal: true

module Fencedlock
  # The part of MysqlSession that runs a statement in a checked transaction. The check lasts only as long as its transaction, and MySQL ends
  # one silently in a deadlock, a procedure or DDL.
  module MysqlCheck
    # It fails unless the session is in autocommit mode without a transaction, because 2 is no value of sql_notes. Otherwise it changes no setting.
    SET_IF_IDLE = 'SET @fencedlock_fresh_claim = %s, sql_notes = IF(@@autocommit /*M! AND NOT @@in_transaction */, @@sql_notes, 2) ' \
                  '/*!80000 , session_track_gtids = @@session.session_track_gtids */'
    # The library examines the snapshot itself. MariaDB's snapshot isolation would roll the transaction back, even where nothing is enforced.
    CHECK = '/*M!110402 SET STATEMENT innodb_snapshot_isolation = 0 FOR */ CALL fencedlock.%s(%s)'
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

    def run_checked(scopes, claims, sql, &statement)
      with_check(scopes, claims) { text_kind(sql) == :call ? call_procedure(claims, &statement) : yield }
    end

    def with_check(scopes, claims, &statement)
      unless entered?(claims)
        return in_own_transaction(claims, &statement) if idle?(claims)
        raise Error, UNSEEN_TRANSACTION unless @has_begun

        enter_open_transaction(claims)
        @scopes.keep(scopes)
      end
      send_statement(&statement)
    end

    # `begin_checked` would commit an open transaction, so the server is asked unless the answer is known. The SET also does what `pin` does.
    def idle?(claims)
      return false if @is_surely_open
      return true if @is_followed && !@has_begun

      @adapter.execute(format(SET_IF_IDLE, SqlText.mysql_literal(claims)), Session::LABEL)
      @is_followed = !@is_exposed
      @is_pinned = true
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

    def enter(claims, procedure = :enter)
      reject_driver_reconnect
      call_enter(claims, procedure)
      @sent = @entered = claims
      @is_surely_open = !@has_raw_access
    end

    # It ends by removing the claims, unless the caller has got the raw connection under them: triggers still need them then.
    def in_own_transaction(claims, &statement)
      remaining = claims == @raw_claims ? claims : ''
      @has_begun = true
      @snapshot.begin_transaction('BEGIN', is_lazy: true)
      sending { enter(claims, :begin_checked) }
      result = send_statement(&statement)

      # It bypasses Active Record, whose later versions keep the row count of the last statement themselves.
      keeping_counts { |driver| driver.query(remaining.empty? ? 'CALL fencedlock.commit_checked()' : 'COMMIT') }
      @sent = remaining
      is_committed = true
      result
    ensure
      roll_back_own_transaction(remaining) unless is_committed
      forget_transaction
    end

    # Yields the driver's connection.
    def keeping_counts
      driver = @adapter.fencedlock_driver
      with_driver_errors { driver.respond_to?(:last_id) ? driver.extend(KeptCounts).fencedlock_keep_counts { yield driver } : yield(driver) }
    end

    # Otherwise the connection's next user would continue the transaction.
    def roll_back_own_transaction(remaining)
      @sent = nil
      ['ROLLBACK', "SET @fencedlock_claim = #{SqlText.mysql_literal(remaining)}"].each { |sql| @adapter.execute(sql, Session::LABEL) }
      @sent = remaining
    rescue ActiveRecord::ActiveRecordError
      nil
    ensure
      @adapter.disconnect! unless @sent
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
