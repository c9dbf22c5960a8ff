# frozen_string_literal: true

module Fencedlock
  # A claim in use. Threads and transactions that received it keep it after its hold, unless that has ended cleanly.
  class Scope
    # `lock_and_key` and `database` are nil unless the claim belongs to a hold. `statements` counts those that have carried the claim.
    attr_reader :claim, :lock_and_key, :database, :statements
    # True if the database has confirmed the claim at the end of the hold, and no trigger demands it.
    attr_writer :ended_cleanly
    attr_writer :simulated_loss

    def initialize(claim, lock_and_key = nil, database = nil, defers_reads: false)
      @defers_reads = defers_reads
      @ended_cleanly = @simulated_loss = false
      @claim = claim
      @lock_and_key = lock_and_key
      @database = database
      @statements = 0
      @owner = owner
      @has_ended = false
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

    def checked?
      Claims.checked(@claim).any?
    end

    # It asks the database each time, because a guard can begin to enforce at any time.
    def enforced?
      !@claim.empty? && (@database.nil? || ClaimStates.new(@lock_and_key.first, @database).enforced?)
    end

    # True for a running hold with fencing off.
    def unfenced?
      @claim.empty? && running?
    end

    def checked_in?(pool)
      checked? && @database&.pool?(pool)
    end

    def ended_cleanly?
      @ended_cleanly
    end

    # True if a test has made the hold lose ownership.
    def simulated_loss?
      @simulated_loss
    end

    # True if a transaction need not be checked until it writes or commits.
    def defers_reads?
      @defers_reads && running?
    end

    def running?
      !@has_ended
    end

    # True if the calling fiber is inside this hold of the key, and so already has the application's lock.
    def reentered_by?(lock_and_key)
      !@has_ended && @lock_and_key == lock_and_key && @owner == owner
    end

    def holds_any?(name, keys)
      keys.any? { |key| @lock_and_key == [name, key] }
    end

    def replaced_by?(later)
      @has_ended && !@lock_and_key.nil? && @lock_and_key == later.lock_and_key
    end

    private

    # A forked child has its parent's fiber object.
    def owner
      [Process.pid, Fiber.current]
    end
  end
end
