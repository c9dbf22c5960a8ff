# frozen_string_literal: true

module Fencedlock
  # The library's side of one Active Record connection. This class serves databases that cannot be fenced, such as SQLite: their statements pass unchanged.
  class Session
    # The name of the library's own statements in the Rails log.
    LABEL = 'fencedlock'
    OFF_HINT = 'For tests and development, set FENCEDLOCK_FENCING=off'

    def initialize(adapter)
      @adapter = adapter
    end

    # Runs the block, which sends `sql`. `label` is Active Record's name for the statement.
    def run(_sql, label)
      forwarded = Claims.scopes.find(&:forwarded?) unless %w[SCHEMA TRANSACTION].include?(label)
      raise Guard::Missing, format(Guard::MISSING, forwarded.lock) if forwarded

      yield
    end

    # Calls a function of the guard, and commits. The connection must not be in a transaction.
    def call(*)
      raise Error, "#{@adapter.adapter_name} cannot be fenced: use PostgreSQL, MySQL or MariaDB. #{OFF_HINT}"
    end

    def begin_hold(*) = call

    # True if the connection is known to reach its server without a pooler.
    def direct? = false

    # Runs the script that installs a guard.
    def install(_sql); end

    # Makes the connection usable again after a call was interrupted.
    def recover; end

    def may_skip_fence?(_name)
      true
    end

    def in_transaction?
      false
    end

    # True if a call of the guard needs another connection.
    def busy? = in_transaction?

    # True inside the transaction that Rails puts around a test.
    def in_test? = false

    # The scopes of the open transaction.
    def transaction_scopes
      []
    end

    # True if the server has no transaction any more, although Active Record has not ended it yet.
    def rolled_back?
      false
    end

    # The class that checks this server's transactions of other drivers.
    def foreign_transaction; end

    # Active Record's `transaction` is the block, and is given `body`.
    def transaction(body)
      yield body
    end

    def open_transaction(is_test: false); end

    def join_transaction; end

    def prepare_raw_access; end

    def forbid_retry; end

    def reset; end
  end
end
