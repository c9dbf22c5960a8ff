# frozen_string_literal: true

module Fencedlock
  # Runs a hold's work, and decides how the hold has ended.
  #
  # Work that is left with `return`, `break` or `throw` may have failed, because older versions of Timeout use `throw`. The hold's own thread then
  # goes on as after a success, and other threads stay checked.
  class Ending
    LOST = 'the hold of %s was lost before it ended. What it has committed stands, and a write that bypassed the library was not fenced'
    IDLE = 'no statement was checked in the hold of %s. Its writes are not fenced if they use another pool or driver, ' \
           "run in another thread or without the hold's context, or are committed after the hold."

    # `scopes` are those that the hold has added, so a re-entry has none. The statements are counted in `watched`.
    def initialize(guard, scopes, watched, require_check:, is_ordered:)
      @guard = guard
      @transaction = guard.database.transaction
      @scopes = scopes
      @watched = watched
      @require_check = require_check
      @is_ordered = is_ordered
      @outcome = :left_early
    end

    # Call it under the lock, because a healthy successor makes the claims stale too.
    def run
      @statements = @watched.statements
      @records = @transaction.enrolled_records
      yield.tap { @outcome = :succeeded }
    rescue Exception # rubocop:disable Lint/RescueException
      @outcome = :failed
      raise
    ensure
      @outcome = :failed if Thread.current.status == 'aborting'
      before_release
    end

    # Returns the error that the hold raises, given the one that has left its lock.
    def fail_with(error, release_error)
      @outcome = :failed
      mark_clean_for(nil)
      error.equal?(@lost) && release_error ? LostOwnership.new(@lost.message) : error
    end

    def after_release
      return if @outcome == :failed

      report_idleness if @is_idle
      mark_clean_for(:everyone) if @is_clean && @outcome == :succeeded
    end

    private

    def before_release
      @is_idle = @watched.statements == @statements && !@watched.claim.empty?
      mode, state = end_hold
      return report_loss(mode) if state == Guard::LOST
      return if failed? || state != Guard::OPTIONAL

      @transaction.keep_claims(@scopes) if claims.any? && @transaction.enrolled_records > @records
      @is_clean = true
      # A lambda may release the lock, and then commit.
      mark_clean_for(:owner)
    end

    # The guard of an ordered token does not tell how a hold has ended.
    def end_hold
      has_succeeded = !failed? && (@outcome == :succeeded || @transaction.open?)
      answer = claims.empty? ? [nil, Guard::OPTIONAL] : (@guard.end_hold(claims, has_succeeded) unless @is_ordered)
      @scopes.any?(&:simulated_loss?) ? [Guard::TESTING, Guard::LOST] : answer
    end

    def report_loss(mode)
      message = format(LOST, @guard.name)
      return Log.warn(message) if @outcome == :failed || ![Guard::ENFORCED, Guard::TESTING].include?(mode)

      raise @lost = LostOwnership.new(message)
    end

    # A re-entry leaves the warning to the outer hold.
    def report_idleness
      message = format(IDLE, @guard.name)
      raise NothingChecked, message if @require_check

      Log.warn_once(message) if @scopes.any?
    end

    def failed?
      @outcome == :failed || (@is_idle && @require_check)
    end

    def claims
      @scopes.map(&:claim).reject(&:empty?)
    end

    def mark_clean_for(threads)
      @scopes.each { |scope| scope.clean_for = threads }
    end
  end
end
