# frozen_string_literal: true

require_relative 'fenced_session'

module Fencedlock
  # On MySQL and MariaDB the claim outlives its transaction, and a refusal undoes only its statement. This class makes up for both.
  class MysqlSession < FencedSession
    FUNCTIONS = %i[ticket take_key extend_key].freeze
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
      # The claims that were held at the last BEGIN. Active Record sends that only before a transaction's first statement.
      @claims_at_begin = ''
    end

    def run(sql, label)
      is_begin = (label == TRANSACTION_LABEL && sql.match?(BEGIN_AT_END)) || SqlText.control(sql) == :begin
      super.tap { @claims_at_begin = Claims.text(@scopes.all | Claims.scopes) if is_begin }
    end

    def call(function, arguments)
      raise Error, 'MySQL does not support ordered tokens: use Fencedlock.hold with `epochs: Database`' unless FUNCTIONS.include?(function)

      # Since Rails 7.1, the driver's connection exists only after the first statement.
      select_value("CALL fencedlock.#{function}(#{quote_list(arguments)})").tap { reject_driver_reconnect }
    end

    def may_skip_fence?(name)
      guards, triggers = [OffMode::MYSQL_GUARDS, OffMode::MYSQL_TRIGGERS].map { |sql| sql.sub('?') { @adapter.quote(name) } }
      confirmed_if_readable?(guards) || select_value(triggers) == 1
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
      return unless involved?

      raise_if_refused(nil)
      claims = Claims.text(scopes_for('').each(&:count_statement))
      send_claims(claims) unless claims == @sent
    end

    def reset
      super
      @sent = nil unless @sent == ''
    end

    private

    def involved?
      super || @sent != ''
    end

    def check_statement(_sql); end

    # Nothing may follow the statement, because Active Record reads the driver's `last_id` afterwards. The next statement removes the claim.
    def with_claims(scopes, sql, &statement)
      claims = Claims.text(scopes)
      count_statement(scopes, sql)
      send_claims(claims) unless claims.empty? && @sent == ''
      claims.empty? ? yield : sending(&statement).tap { read_remaining_results }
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
      raise unless e.cause.try(:error_number) == IN_TRANSACTION || e.cause.try(:error_code) == IN_TRANSACTION

      @adapter.execute(statement, LABEL)
    end

    # A refusal can follow a procedure's first result. Since Rails 7.2, Active Record does this itself.
    def read_remaining_results
      @adapter.fencedlock_driver.try(:abandon_results!)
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

    # A refusal stays, because it has rolled back the whole transaction.
    def undo_savepoint; end

    def begin_transaction
      super
      @has_begun = true
    end

    def forget_transaction
      super
      @has_begun = false
    end

    # Most users may not read the guard's tables.
    def confirmed_if_readable?(sql)
      select_value(sql) == 1
    rescue ActiveRecord::StatementInvalid
      false
    end
  end
end
