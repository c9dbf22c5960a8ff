# frozen_string_literal: true

require 'securerandom'
require 'socket'

module Fencedlock
  # Acquires the application's lock and takes its fence. `Fencedlock.hold` yields one.
  class Hold
    def initialize(guard, keys, lock, require_check:, allow_procedures:)
      @guard = guard
      @keys = keys
      @lock = lock
      @require_check = require_check
      @allow_procedures = allow_procedures
    end

    # namespace/lock=epoch@holder, on one line for each key, or "" if fencing is off.
    def claim
      claims.join("\n")
    end

    # Restarts each key's `keyRetention`, or raises LostOwnership. It does not extend the application's lock.
    def extend_retention
      claims.each { |claim| @guard.call(:extend_key, claim) }
      nil
    end

    # Checks the block's writes in an open transaction of any driver, such as Sequel, pg or mysql2. Returns the block's value.
    #
    # `run` is called with one SQL statement at a time, and must run it in that transaction. It works in any thread, and after the hold.
    # A refusal is raised as LostOwnership, and the transaction can then only be rolled back.
    #
    #   DB.transaction { hold.check(DB.method(:run)) { DB[:reports].where(id:).update(total:) } }
    def check(run, &work)
      raise ArgumentError, 'check needs a function that runs SQL, such as connection.method(:query), and a block' unless run.respond_to?(:call) && work

      text = Claims.text(@scopes)
      transaction = @own.last.guard.database.foreign_transaction(run)
      return yield if text.empty? || transaction.nil?

      @scopes.each(&:count_statement)
      transaction.check(text, &work)
    end

    # A fiber that already holds the key calls the lock, and keeps its claim, even one that is no longer current.
    def run(ordered:, &work) # :nodoc:
      raise ArgumentError, 'a hold needs a block' unless work

      @is_ordered = ordered
      find_running_holds
      return acquire(work) { [] } if @missing.empty?
      return without_fence(&work) if Fencedlock.config.fencing == :off

      ordered ? with_token(&work) : with_ticket(&work)
    end

    private

    # `@own` gets one scope for each key, beginning with those that are held already.
    def find_running_holds
      @own = @keys.filter_map { |key| Claims.scopes.find { |scope| scope.reentered_by?([@guard.name, key]) } }
      @missing = @keys - @own.map { |scope| scope.lock_and_key.last }
    end

    def claims
      @own.map(&:claim).reject(&:empty?)
    end

    def transaction
      @guard.database.transaction
    end

    def without_fence(&work)
      OffMode.check(@guard.database, @guard.name)
      transaction.check(@guard.name, @missing)
      acquire(work) { @missing.map { Guard::Grant.new('') } }
    end

    # Each ticket is read before the lock is acquired or checked. Otherwise a former owner could displace its successor.
    # A waiting lock needs one only after a hold that has never ended.
    def with_ticket(&work)
      transaction.check(@guard.name, @missing)
      ticket = (@guard.ticket unless @lock.waits?)
      acquire(work) do
        while (answer = @guard.take(@missing, ticket, waits: @lock.waits?)).is_a?(Integer)
          ticket = answer
          clear_query_caches
          break unless @lock.owned?
        end
        answer if answer.is_a?(Array)
      end
    end

    def with_token(&work)
      floor = @guard.call(:floor)
      holder = "#{Socket.gethostname}_#{SecureRandom.uuid}"
      acquire(work) do |token|
        raise ArgumentError, "an ordered lock must provide its token as an Integer, not a #{token.class}" unless token.is_a?(Integer)

        grant = @guard.take_ordered(Integer(floor), token, holder)
        floor = @guard.call(:floor) unless grant
        grant && [grant]
      end
    end

    # Runs `work` under the lock, with the grants that the block returns. If that is nil, releases the lock and starts again.
    def acquire(work, &take)
      # Kernel#loop would swallow a StopIteration from the work.
      is_refused = true
      is_refused, result = attempt(work, &take) while is_refused
      result
    end

    # A take is often refused because the lock has expired. No work has begun then, so the error of its release is only logged.
    def attempt(work)
      is_refused = false
      result = nil
      clear_query_caches
      synchronize do |token|
        grants = yield token
        is_refused = grants.nil?
        result = enter(grants, work) if grants
      end
      [is_refused, result]
    rescue StandardError => e
      raise unless is_refused

      @lock.warn_unreleased(e)
      [true, nil]
    end

    def synchronize(&block)
      @lock.synchronize(&block)
    rescue Exception => e # rubocop:disable Lint/RescueException
      error = @ending&.fail_with(e, @lock.release_error) || e
      error.equal?(e) ? raise : raise(error, cause: @lock.release_error)
    ensure
      @ending&.after_release
    end

    def enter(grants, work)
      report_removal if grants.any? { |grant| grant.mode == Guard::REMOVED }
      clear_query_caches

      added = @missing.zip(grants).map { |key, grant| HoldScope.new(grant, @guard, key, allow_procedures: @allow_procedures) }
      @own += added
      @ending = Ending.new(@guard, added, @own.last, require_check: @require_check, is_ordered: @is_ordered)
      @ending.run { Scope.enter(added) { run_work(work) } }
    end

    def run_work(work)
      @scopes = Claims.scopes
      transaction.join
      work.call(self)
    end

    def report_removal
      message = format(Guard::WAS_REMOVED, @guard.name)
      Log.warn_once(message)
      raise NothingChecked, message if @require_check
    end

    # A cached result from before the take would hide the previous owner's writes, or answer for a lock that is acquired with SELECT.
    def clear_query_caches
      ActiveRecord::Base.clear_query_caches_for_current_thread
    end
  end
end
