# frozen_string_literal: true

require_relative '../fencedlock'

module Fencedlock
  # Tests an application's error handling without an operator. It works with fencing on or off, and on any database.
  #
  #   require "fencedlock/testing"
  #
  #   Fencedlock::Testing.lose_ownership("prod/report") do
  #     assert_raises(Fencedlock::LostOwnership) { RebuildJob.perform_now(report) }
  #   end
  module Testing
    WRITE = /(\A|;)\s*(insert|update|delete|merge|replace|truncate|call|copy)\b|[()]\s*(insert|update|delete|merge)\s/i

    # A call of `lose_ownership` that no hold has matched yet.
    class Loss
      def initialize(name, key)
        @name = name
        @key = key&.to_s
      end

      def matches?(scope)
        name, key = scope.lock_and_key
        name == @name && (@key.nil? || key == @key)
      end
    end

    # Fails a write of a lost hold before it is sent.
    module Statements
      def run(sql, label)
        scopes = Claims.current(Claims.scopes)
        Testing.check(scopes) if scopes.any? && !FencedSession::UNFENCED_LABELS.include?(label) && WRITE.match?(SqlText.code(sql))
        super
      end
    end

    # Fails an extension or an explicit check of a lost hold.
    module Extensions
      def check(run)
        Testing.check(Claims.current(@scopes))
        super
      end

      def extend_retention
        Testing.check(@own, Claims.current(Claims.scopes))
        super
      end
    end

    @mutex = Mutex.new
    @pending = []

    class << self
      # The first hold of the FencedLock `name` that writes or is extended during the block loses ownership, in any thread. `key` limits that to one key.
      #
      # Its writes raise LostOwnership and are not sent. Later holds are not affected. Raises Error if no hold has lost ownership.
      def lose_ownership(name, key = nil)
        loss = Loss.new(name, key)
        @mutex.synchronize { @pending << loss }
        result = yield
        raise Error, "no hold of #{name} wrote or was extended, so none lost ownership" if @mutex.synchronize { @pending.include?(loss) }

        result
      ensure
        @mutex.synchronize { @pending.delete(loss) }
      end

      # Raises if one of the scopes loses ownership now, or if one of them or of `enclosing` has lost it before.
      def check(scopes, enclosing = []) # :nodoc:
        lost = @mutex.synchronize { (scopes + enclosing).find(&:simulated_loss?) || scopes.find { |scope| lose(scope) } }
        raise LostOwnership, "a test made this hold of #{lost.lock_and_key.first} lose ownership" if lost
      end

      private

      def lose(scope)
        scope.simulated_loss = true if @pending.delete(@pending.find { |loss| loss.matches?(scope) })
      end
    end

    [Session, FencedSession].each { |session| session.prepend(Statements) }
    Hold.prepend(Extensions)
  end
end
