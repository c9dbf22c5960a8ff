# frozen_string_literal: true

module Fencedlock
  # The part of MysqlSession that notices a procedure which ends its checked transaction.
  module MysqlProcedure
    # It precedes the procedure, and ends with the transaction.
    SAVEPOINT = 'SAVEPOINT fencedlock_call'
    NO_SUCH_SAVEPOINT = 1305
    ENDED = 'a procedure has ended the transaction that checked its hold, so only triggers can fence its later writes: ' \
            'remove COMMIT, START TRANSACTION and DDL from it'

    private

    def call_procedure(claims, &statement)
      @adapter.execute(SAVEPOINT, Session::LABEL)
      send_statement(&statement).tap { keeping_counts { |driver| check_after_call(driver, claims) } }
    end

    # No take has preceded the procedure's writes if the claims are still current. Its work is committed, so another error could make the
    # application repeat it.
    def check_after_call(driver, claims)
      driver.query("RELEASE #{SAVEPOINT}")
    rescue StandardError => e
      raise unless GuardErrors.code(e) == NO_SUCH_SAVEPOINT

      Log.warn_once(ENDED)
      driver.query("CALL fencedlock.enter(#{SqlText.mysql_literal(claims)})")
    end
  end
end
