# frozen_string_literal: true

require_relative 'fenced_session'
require_relative 'sql_text'
require_relative 'mysql_calls'
require_relative 'mysql_check'
require_relative 'mysql_must_change'
require_relative 'mysql_off_mode'
require_relative 'mysql_procedure'
require_relative 'mysql_snapshot'
require_relative 'mysql_text'

module Fencedlock
  # On MySQL and MariaDB the claim outlives its transaction, and a refusal undoes only its statement. This class makes up for both.
  class MysqlSession < FencedSession
    include MysqlCalls
    include MysqlCheck
    include MysqlMustChange
    include MysqlOffMode
    include MysqlProcedure

    # MariaDB tells whether a transaction is open. In an open one, MySQL rejects the whole statement with IN_TRANSACTION because of its last
    # assignment, which changes nothing.
    FRESH_IF_IDLE = 'IF(FALSE /*M! OR NOT @@in_transaction */ /*!80000 OR TRUE */, %s, @fencedlock_fresh_claim) ' \
                    '/*!80000 , session_track_gtids = @@session.session_track_gtids */'
    IN_TRANSACTION = 1766
    # Since Rails 8, the isolation level and BEGIN are one batch.
    BEGIN_AT_END = /\bBEGIN\z/

    def initialize(adapter)
      super
      # The value of @fencedlock_claim on the server, or nil if it is unknown.
      @sent = ''
      @is_pinned = false
      # True if the session is known to be in autocommit mode, and to have no transaction but one whose BEGIN has passed this class.
      @is_followed = false
      # True once the application has got the driver's connection, which it may keep.
      @is_exposed = false
      # The claims that were held at the last BEGIN. Active Record sends that only before a transaction's first statement.
      @claims_at_begin = ''
      # The claims under which LOCK TABLES is in effect. A guard that enforces does not allow that.
      @tables_locked_under = nil
      @snapshot = MysqlSnapshot.new { held_claims }
    end

    def run(sql, label)
      return yield if label == LABEL

      @adapter.lock.synchronize do
        has_succeeded = false
        super.tap { has_succeeded = true }
      ensure
        @is_followed &&= has_succeeded && (label == TRANSACTION_LABEL || text_kind(sql) == :plain)
        has_succeeded && begins?(sql, label) ? follow_begin(sql, label) : follow_statement(sql, label, has_succeeded)
      end
    end

    # The driver closes a connection whose statement is interrupted.
    def recover
      @adapter.verify!
    rescue ActiveRecord::ActiveRecordError
      nil
    end

    def foreign_transaction
      ForeignTransaction::Mysql
    end

    def in_transaction?
      @has_begun || @adapter.transaction_open?
    end

    def rolled_back?
      !@refusal.nil?
    end

    # A needless SET would reset the driver's `affected_rows` and `last_id`.
    def prepare_raw_access
      @has_raw_access = @is_exposed = true
      @is_surely_open = @is_followed = false
      send_claims_for_raw_access if involved?
      @snapshot.start
    end

    def reset
      super
      @sent = nil unless @sent == ''
      @is_pinned = @is_followed = false
    end

    private

    def involved?
      super || @sent != ''
    end

    def held_claims
      Claims.text(@scopes.all | Claims.scopes)
    end

    def begins?(sql, label)
      (label == TRANSACTION_LABEL && sql.match?(BEGIN_AT_END)) || SqlText.control(sql) == :begin || SqlText::CHAIN.match?(sql.b)
    end

    def follow_begin(sql, label)
      @has_begun = true
      @is_surely_open = !@has_raw_access
      @claims_at_begin = held_claims
      @snapshot.begin_transaction(sql, is_lazy: label == TRANSACTION_LABEL && @adapter.transaction_open?)
    end

    # Text without a checked claim is not examined, so that other statements stay cheap.
    def follow_statement(sql, label, has_succeeded)
      @is_surely_open &&= has_succeeded && (label == TRANSACTION_LABEL || (Claims.checked(held_claims).any? && text_kind(sql) == :plain))
      @snapshot.follow(sql)
      follow_unlock(sql)
    end

    # Without a transaction, nothing would keep the check until the caller's statement.
    def send_claims_for_raw_access
      raise_if_refused(nil)
      scopes = scopes_for_raw_access
      claims = @raw_claims = Claims.text(scopes)
      if !checks?(scopes, claims)
        scopes.reject(&:checked?).each(&:count_statement)
      elsif @has_begun
        return checked { with_claims(scopes, '') { nil } } unless @entered == claims
      else
        warn_of_raw_access
      end
      send_claims_again(claims) unless claims == @sent
    end

    # The caller of `raw_connection` may want the counts of the last statement, whose commit has removed the claim.
    def send_claims_again(claims)
      driver = @adapter.fencedlock_driver
      driver.respond_to?(:fencedlock_keep_counts) ? driver.fencedlock_keep_counts { send_claims(claims) } : send_claims(claims)
    end

    # The caller may write, so an open transaction keeps them.
    def scopes_for_raw_access
      scopes = scopes_for('')
      @scopes.add_sent(scopes) if in_transaction?
      checked { examine(scopes) }
      scopes
    end

    # Nothing may follow the statement, because Active Record reads the driver's `last_id` afterwards. The next statement removes the claim.
    def with_claims(scopes, sql, &statement)
      claims = Claims.text(scopes)
      return run_checked(scopes, claims, sql, &statement) if register_statement(scopes, claims, sql)

      send_claims(claims) unless claims.empty? && @sent == ''
      claims.empty? ? yield : send_statement(&statement)
    end

    # A refusal can follow a procedure's first result. Since Rails 7.2, Active Record reads the other results itself.
    def send_statement(&statement)
      sending(&statement).tap { with_driver_errors { @adapter.fencedlock_driver.try(:abandon_results!) } }
    end

    def send_claims(claims)
      @sent = nil
      statement = "SET @fencedlock_claim = #{SqlText.mysql_literal(claims)}"
      claims.empty? ? @adapter.execute(statement, LABEL) : send_with_fresh_claims(statement, claims)
      reject_driver_reconnect unless claims.empty?
      @sent = claims
    end

    # A claim is fresh if the session has no snapshot that is older. The guard must check any other claim with a read, which starts the snapshot.
    def send_with_fresh_claims(statement, claims)
      fresh = in_transaction? ? SqlText.mysql_literal(@claims_at_begin) : format(FRESH_IF_IDLE, SqlText.mysql_literal(claims))
      @adapter.execute("#{statement}, @fencedlock_fresh_claim = #{fresh}", LABEL)
    rescue ActiveRecord::StatementInvalid => e
      raise unless GuardErrors.code(e) == IN_TRANSACTION

      @adapter.execute(statement, LABEL)
    end

    def with_driver_errors
      yield
    rescue StandardError => e
      raise ActiveRecord::StatementInvalid, "#{e.class}: #{e.message}"
    end

    def reject_driver_reconnect
      return unless @adapter.fencedlock_driver.try(:query_options)&.fetch(:reconnect, false)

      raise Error, 'mysql2 could reconnect and repeat a write without the claim: remove `reconnect: true` from database.yml. ' \
                   'Active Record replaces a lost connection itself'
    end

    # Rolls back at once, so that nothing can commit the earlier writes.
    def refuse_transaction(lost)
      super
      @adapter.execute('ROLLBACK', LABEL)
    rescue ActiveRecord::ActiveRecordError
      # It fails only with the connection, which rolls back too.
      nil
    end

    def allowed_after_refusal?(control)
      %i[rollback restart].include?(control)
    end

    def forget_transaction
      super
      @has_begun = false
      # False if the server may have ended the transaction since it was last asked.
      @is_surely_open = false
    end
  end
end
