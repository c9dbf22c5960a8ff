# frozen_string_literal: true

module Fencedlock
  # The part of MysqlSession that calls the guard's procedures.
  module MysqlCalls
    FUNCTIONS = %i[ticket take_checked extend_key claim_state].freeze

    def call(function, arguments)
      return take_unless_crossed(arguments.first(3), arguments.last.split(',')) if function == :take_unless_crossed
      raise Error, 'MySQL does not support ordered tokens: use Fencedlock.hold with `epochs: Database`' unless FUNCTIONS.include?(function)

      # Since Rails 7.1, the driver's connection exists only after the first statement.
      select_value("CALL fencedlock.#{function}(#{quote_list(arguments)})").tap { reject_driver_reconnect }
    end

    private

    # A multiplexing proxy does not see that `enter` sets the claim. After a SET, it lends the server connection to no other client.
    def pin
      @adapter.execute('SET @fencedlock_claim = NULL', Session::LABEL) unless @is_pinned
      @is_pinned = true
    end

    # Returns nil if another take has one of the named locks.
    def take_unless_crossed(arguments, pairs)
      call(:take_checked, arguments) if pairs.all? { |pair| select_value("SELECT get_lock(#{@adapter.quote(pair)}, 0)") == 1 }
    ensure
      pairs.each { |pair| select_value("SELECT release_lock(#{@adapter.quote(pair)})") }
    end
  end
end
