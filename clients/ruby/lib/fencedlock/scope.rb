# frozen_string_literal: true

module Fencedlock
  # One claim in use. Threads and transactions that received it keep it after its block, unless that is a hold which has ended cleanly.
  class Scope
    # `statements` counts those that have carried the claim. `guard` and `lock_and_key` are nil unless the claim belongs to a hold.
    attr_reader :claim, :statements, :guard, :lock_and_key
    attr_writer :simulated_loss

    def initialize(claim, allow_procedures:)
      @claim = claim
      @allow_procedures = allow_procedures
      @statements = 0
      @has_ended = @simulated_loss = false
    end

    # A refusal of a write through `raw_connection` passes no adapter, and is translated only here.
    def self.enter(scopes, &block)
      Claims.with(scopes) { GuardErrors.translate(&block) }
    ensure
      scopes.each(&:finish)
    end

    def finish
      @has_ended = true
    end

    def count_statement
      @statements += 1
    end

    # The name of its FencedLock.
    def lock = @claim.b.partition('=').first

    def checked? = Claims.checked(@claim).any?

    def running? = !@has_ended

    def allows_procedures? = @allow_procedures

    # True for a running hold with fencing off.
    def unfenced? = @claim.empty? && running?

    # True if a test has made the hold lose ownership.
    def simulated_loss? = @simulated_loss

    # Whether code that must change fails.
    def enforced? = true

    def forwarded? = false

    def ended_cleanly? = false

    # True if a transaction need not be checked until it writes or commits.
    def defers_reads? = false

    # True if the calling fiber is inside this hold of the key.
    def reentered_by?(_lock_and_key) = false

    def replaced_by?(later)
      @has_ended && !@lock_and_key.nil? && @lock_and_key == later.lock_and_key
    end
  end

  # The claim of one key of a hold.
  class HoldScope < Scope
    # Whose work goes on without the claim after the hold: :everyone, :owner for the hold's own thread, or nil.
    attr_writer :clean_for

    def initialize(grant, guard, key, allow_procedures:)
      super(grant.claim.dup.force_encoding(Encoding::UTF_8), allow_procedures:)
      @guard = guard
      @lock_and_key = [guard.name, key]
      # Where triggers demand the claim, a transaction that has read must keep its key, because it may still write after the hold.
      @defers_reads = @claim.empty? || (checked? && grant.state == Guard::OPTIONAL)
      @pool = (guard.database.pool if checked?)
      @owner = owner
      @context = Claims.context
      @clean_for = nil
    end

    def enforced?
      !@claim.empty? && ![Guard::OBSERVED, Guard::TESTING].include?(@guard.mode)
    end

    # True if the lock's own guard is known to check the pool's transactions.
    def checked_in?(pool) = @pool.equal?(pool)

    # Call it if the guard was purged.
    def forget_guard
      @pool = nil
    end

    def ended_cleanly?
      @clean_for == :everyone || (@clean_for == :owner && @context.equal?(Claims.context))
    end

    def defers_reads? = @defers_reads && running?

    def reentered_by?(lock_and_key)
      running? && @lock_and_key == lock_and_key && @owner == owner
    end

    private

    # A forked child has its parent's fiber object.
    def owner = [Process.pid, Fiber.current]
  end
end
