# frozen_string_literal: true

module Fencedlock
  # The scopes of one connection's open transaction. They stay until it ends, whichever thread or fiber sends its statements.
  class TransactionScopes
    # `sent` has those whose claims a statement has carried.
    attr_reader :sent

    def initialize
      @given = nil
      clear
    end

    def clear
      # Each statement carries those that are kept.
      @all = @kept = @sent = @read = []
    end

    # A hold that has ended cleanly counts only if its claim was sent.
    def all
      @all.reject { |scope| scope.ended_cleanly? && !@sent.include?(scope) }
    end

    # The holds in which the transaction has read without a check. Its first write or its commit checks them.
    def unchecked
      @read & all
    end

    def add_read(scopes)
      @read |= scopes
      keep(scopes)
    end

    def add_sent(scopes)
      @sent |= scopes
    end

    # Begins a transaction with the current scopes.
    def open
      clear
      @all = @kept = Claims.scopes
    end

    def join
      @all |= Claims.scopes
    end

    # The transaction has been checked for these scopes.
    def keep(scopes)
      @kept |= scopes.select(&:checked?)
    end

    # A statement carries its own scopes and its transaction's. One in a hold leaves out the earlier holds that have ended and are not kept.
    def of_statement
      own = Claims.scopes
      Claims.current(own.empty? ? all : (all - own).select { |scope| scope.running? || @kept.include?(scope) } + own)
    end

    # Runs Active Record's `transaction`, which is the block. The calling fiber has the transaction's scopes from the end of `body` until
    # the last callback has run. A transaction without statements has callbacks too, but no COMMIT.
    def with_callbacks(body)
      outer = @given
      @given = []
      yield body && giving_afterwards(body)
    ensure
      Claims.remove(@given)
      @given = outer
    end

    def give_to_callbacks
      return unless @given

      added = all - @given
      Claims.add(added)
      @given.concat(added)
    end

    private

    def giving_afterwards(body)
      proc do |*arguments|
        body.call(*arguments)
      ensure
        give_to_callbacks
      end
    end
  end
end
