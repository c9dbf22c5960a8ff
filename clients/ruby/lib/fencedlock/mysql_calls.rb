# frozen_string_literal: true

module Fencedlock
  # The part of MysqlSession that calls the guard's procedures.
  module MysqlCalls
    PROCEDURES = %i[ticket begin_hold end_hold extend_key claim_state].freeze

    def call(function, name, arguments)
      raise Error, 'MySQL does not support ordered tokens: use Fencedlock.hold with `epochs: Database`' unless PROCEDURES.include?(function)

      # Since Rails 7.1, the driver's connection exists only after the first statement.
      select_value("CALL fencedlock.#{function}(#{quote_list([name, *arguments])})").tap { reject_driver_reconnect }
    end

    # It has no time limit, because the guard does not tell whether it waits for another transaction.
    def begin_hold(name, arguments, pairs, _limit)
      call(:begin_hold, name, [*arguments, pairs])
    end

    def install(_sql)
      raise Error, 'on MySQL and MariaDB, a migration cannot install the guard: the operator installs it, or `fencedlock guard install-for-tests`'
    end

    # For a scope of an open transaction. MySQL does not show whether a trigger has locked the key.
    def key_locked?(scope)
      scope.checked? && scope.statements.positive?
    end

    # Whether the scope's lock has keys on this server, and this user may call its guard.
    def keys?(scope)
      guard_of(scope).mode != Guard::UNKNOWN
    end

    # `enter` checks only a claim with the suffix. Any other one that is not current gets a suffix with which the guard refuses it.
    def put_to_guard(scope)
      return true if scope.checked?

      call_enter("#{scope.claim}?-checked") if guard_of(scope).state(scope.claim) == Guard::LOST
      false
    end

    private

    def guard_of(scope)
      Guard.new(scope.lock.force_encoding(Encoding::UTF_8), Database.new(ActiveRecord::Base, @adapter.pool))
    end

    def call_enter(claims, procedure = :enter)
      @sent = @entered = nil
      pin
      @adapter.execute(format(MysqlCheck::CHECK, procedure, SqlText.mysql_literal(claims)), Session::LABEL)
    end

    # A multiplexing proxy does not see that `enter` sets the claim. After a SET, it lends the server connection to no other client.
    def pin
      @adapter.execute('SET @fencedlock_claim = NULL', Session::LABEL) unless @is_pinned
      @is_pinned = true
    end
  end
end
