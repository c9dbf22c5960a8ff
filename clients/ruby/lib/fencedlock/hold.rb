# frozen_string_literal: true

require 'securerandom'
require 'socket'

module Fencedlock
  # Acquires the application's lock and takes its fence. `Fencedlock.hold` yields one.
  class Hold
    def initialize(name, keys, lock, database, require_check:)
      @name = name
      @keys = keys
      @lock = lock
      @database = database
      @require_check = require_check
    end

    # namespace/lock=epoch@holder, on one line for each key, or "" if fencing is off.
    def claim
      claims.join("\n")
    end

    # Restarts each key's `keyRetention`, or raises LostOwnership. It does not extend the application's lock.
    def extend_retention
      claims.each { |claim| @database.call(:extend_key, @name, claim) }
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
      transaction = @own.last.database.foreign_transaction(run)
      return yield if text.empty? || transaction.nil?

      @scopes.each(&:count_statement)
      transaction.check(text, &work)
    end

    # A fiber that already holds the key keeps its claim, even one that is no longer current.
    def run(ordered:, &work) # :nodoc:
      raise ArgumentError, 'a hold needs a block' unless work

      # The guard of an ordered token does not tell how a hold has ended.
      @states = ClaimStates.new(@name, @database) unless ordered
      find_running_holds
      return reenter(&work) if @missing.empty?
      return without_fence(&work) if Fencedlock.config.fencing == :off

      ordered ? with_token(&work) : with_ticket(&work)
    end

    private

    # `@own` gets one scope for each key, beginning with those that are held already.
    def find_running_holds
      @own = @keys.filter_map { |key| Claims.scopes.find { |scope| scope.reentered_by?([@name, key]) } }
      @missing = @keys - @own.map { |scope| scope.lock_and_key.last }
    end

    def claims
      @own.map(&:claim).reject(&:empty?)
    end

    # The outer hold logs the warning.
    def reenter
      @scopes = Claims.scopes
      @require_check ? IdleHold.watch(@own.last, require_check: true) { yield self } : yield(self)
    end

    def without_fence(&work)
      OffMode.check(@database, @name)
      @database.check_own_transaction(@name, @missing)
      acquire(work) { @missing.map { '' } }
    end

    # Each ticket is read before the lock is acquired or checked. Otherwise a former owner could displace its successor.
    def with_ticket(&work)
      @database.check_own_transaction(@name, @missing)
      ticket = @database.call(:ticket, @name)
      acquire(work) do
        until (taken = @database.take_keys(@name, Integer(ticket), @missing))
          ticket = @database.call(:ticket, @name)
          clear_query_caches
          break unless @lock.owned?
        end
        taken
      end
    end

    def with_token(&work)
      floor = @database.call(:floor, @name)
      holder = "#{Socket.gethostname}_#{SecureRandom.uuid}"
      acquire(work) do |token|
        raise ArgumentError, "an ordered lock must provide its token as an Integer, not a #{token.class}" unless token.is_a?(Integer)

        claim = @database.take(:take, @name, Integer(floor), token, holder)
        floor = @database.call(:floor, @name) unless claim
        claim && [claim]
      end
    end

    # Runs `work` under the lock, with the claims that the block returns. If that is nil, releases the lock and starts again.
    def acquire(work)
      result = nil
      must_acquire = true
      # Kernel#loop would swallow a StopIteration from the work.
      while must_acquire
        must_acquire = false
        clear_query_caches
        synchronize do |token|
          taken = yield token
          must_acquire = taken.nil?
          result = enter(taken, work) if taken
        end
      end
      result
    end

    def synchronize(&block)
      @lock.synchronize(uncommitted: -> { @scopes && @database.transaction_open? }, &block)
    ensure
      note_clean_end(false) if @lock.failed?
    end

    def enter(taken, work)
      clear_query_caches
      defers_reads = @states&.defers_reads?(taken.first)
      @added = @missing.zip(taken).map { |key, claim| Scope.new(claim, [@name, key], @database, defers_reads:) }
      @own += @added
      run_in_scopes(work)
    end

    def run_in_scopes(work)
      records = @database.enrolled_records
      Scope.enter(@added) do
        @scopes = Claims.scopes
        @database.join_transaction
        IdleHold.watch(@added.last, require_check: @require_check) { work.call(self) }
      end
    rescue Exception # rubocop:disable Lint/RescueException
      records = nil
      raise
    ensure
      finish(records) unless Thread.current.status == 'aborting'
    end

    # `records` is the number of enrolled records at the start of the hold, or nil if its work has failed.
    def finish(records)
      return unless @states&.ends_cleanly?(@added)

      @database.keep_claims(@added) if records && !claim.empty? && @database.enrolled_records > records
      note_clean_end(true)
    end

    def note_clean_end(is_clean)
      @added&.each { |scope| scope.ended_cleanly = is_clean }
    end

    # A cached result from before the take would hide the previous owner's writes, or answer for a lock that is acquired with SELECT.
    def clear_query_caches
      ActiveRecord::Base.clear_query_caches_for_current_thread
    end
  end
end
