# frozen_string_literal: true

require_relative 'mysql_check'

module Fencedlock
  # The part of MysqlSession that gives a checked transaction to an ordinary statement outside one, with three more statements.
  module MysqlAutocommit
    # It fails unless the session is in autocommit mode without a transaction, because 2 is no value of autocommit.
    BEGIN_IF_IDLE = 'SET @fencedlock_fresh_claim = %s, autocommit = IF(@@autocommit /*M! AND NOT @@in_transaction */, 0, 2) ' \
                    '/*!80000 , session_track_gtids = @@session.session_track_gtids */'
    COMMIT_AND_REMOVE_CLAIM = 'SET @fencedlock_claim = NULL, autocommit = 1'

    private

    # The statement must neither end its transaction nor change the autocommit mode.
    def run_alone(claims, &statement)
      # An interrupt may arrive after the server has begun.
      must_undo = true
      must_undo = begin_if_idle(claims)
      raise Error, MysqlCheck::UNSEEN_TRANSACTION unless must_undo

      enter_own_transaction(claims)
      send_statement(&statement).tap do
        keeping_counts { |driver| driver.query(COMMIT_AND_REMOVE_CLAIM) }
        must_undo = false
        @sent = ''
      end
    ensure
      return_to_autocommit if must_undo
      forget_transaction
    end

    def begin_if_idle(claims)
      execute_if_idle(format(BEGIN_IF_IDLE, SqlText.mysql_literal(claims)))
    end

    # Otherwise the writes of the connection's next user would never commit.
    def return_to_autocommit
      is_done = false
      @sent = nil
      ['ROLLBACK', COMMIT_AND_REMOVE_CLAIM].each { |sql| @adapter.execute(sql, Session::LABEL) }
      @sent = ''
      is_done = true
    rescue ActiveRecord::ActiveRecordError
      nil
    ensure
      @adapter.disconnect! unless is_done
    end

    # The caller of `raw_connection` may want the counts of the last statement, whose commit has removed the claim.
    def send_claims_again(claims)
      driver = @adapter.fencedlock_driver
      driver.respond_to?(:fencedlock_keep_counts) ? driver.fencedlock_keep_counts { send_claims(claims) } : send_claims(claims)
    end
  end
end
