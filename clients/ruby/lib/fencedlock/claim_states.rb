# frozen_string_literal: true

module Fencedlock
  # Asks the guard of one lock how a hold has ended, and whether it enforces.
  class ClaimStates
    # The claim is current, and the workers' writes pass without it. The other answers are LOST, "required" and "unknown".
    OPTIONAL = 'optional'
    LOST = 'lost'
    # The modes of a guard that does not enforce. One from `fencedlock guard install-for-tests` still refuses former owners.
    OBSERVED = 'observed'
    TESTING = 'testing'
    # For each lock, whether its last claim that was not lost was optional.
    IS_OPTIONAL = Concurrent::Map.new

    def initialize(name, database)
      @name = name
      @database = database
    end

    # Where triggers demand the claim, a transaction that has read must keep its key, because it may still write after the hold.
    def defers_reads?(claim)
      return true if claim.empty?

      Claims.checked(claim).any? && IS_OPTIONAL.fetch(@name) { ask(claim) == OPTIONAL }
    end

    # Whether code that must change fails.
    def enforced?
      ![OBSERVED, TESTING].include?(mode)
    end

    def mode
      query("#{@name}=mode")
    end

    def current?(claim)
      ask(claim) == OPTIONAL
    end

    # Call it before the lock is released, because a healthy successor makes the claims stale too. It logs a lost hold.
    def ends_cleanly?(scopes)
      states = scopes.map(&:claim).reject(&:empty?).map { |claim| ask(claim) }
      if states.include?(LOST)
        Log.warn("the hold of #{@name} was lost before it ended. If a write bypassed the library, as from a thread pool, it was not fenced")
      end
      states.all?(OPTIONAL) && scopes.none?(&:simulated_loss?)
    end

    private

    def ask(claim)
      query(claim).tap { |state| IS_OPTIONAL[@name] = state == OPTIONAL unless state == LOST }
    end

    # The work may be committed, so an error must not fail the hold.
    def query(claim)
      @database.call(:claim_state, @name, claim)
    rescue LostOwnership
      LOST
    rescue StandardError
      'unknown'
    end
  end
end
