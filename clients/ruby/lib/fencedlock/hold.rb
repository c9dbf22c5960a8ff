# frozen_string_literal: true

require 'securerandom'
require 'socket'

module Fencedlock
  # Acquires the application's lock and takes its fence. `Fencedlock.hold` yields one.
  class Hold
    def initialize(name, key, lock, database, require_check:)
      @name = name
      @key = key
      @lock = lock
      @database = database
      @require_check = require_check
    end

    # namespace/lock=epoch@holder, or "" if fencing is off.
    def claim
      @scope.claim
    end

    # Restarts the key's `keyRetention`, or raises LostOwnership. It does not extend the application's lock.
    def extend_retention
      @database.call(:extend_key, @name, claim) unless claim.empty?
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

      claims = Claims.text(@scopes)
      transaction = @scope.database.foreign_transaction(run)
      return yield if claims.empty? || transaction.nil?

      @scopes.each(&:count_statement)
      transaction.check(claims, &work)
    end

    # A fiber that already holds the key keeps its claim, even one that is no longer current.
    def run(ordered:, &work) # :nodoc:
      raise ArgumentError, 'a hold needs a block' unless work

      @scope = Claims.scopes.find { |scope| scope.reentered_by?([@name, @key]) }
      return reenter(&work) if @scope
      return without_fence(&work) if Fencedlock.config.fencing == :off

      ordered ? with_token(&work) : with_ticket(&work)
    end

    private

    # The outer hold logs the warning.
    def reenter
      @scopes = Claims.scopes
      @require_check ? IdleHold.watch(@scope, require_check: true) { yield self } : yield(self)
    end

    def without_fence(&work)
      OffMode.check(@database, @name)
      acquire(work) { '' }
    end

    # Each ticket is read before the lock is acquired or checked. Otherwise a former owner could displace its successor.
    def with_ticket(&work)
      ticket = @database.call(:ticket, @name)
      acquire(work) do
        until (claim = @database.take(:take_checked, @name, Integer(ticket), @key))
          ticket = @database.call(:ticket, @name)
          clear_query_caches
          break unless @lock.owned?
        end
        claim
      end
    end

    def with_token(&work)
      floor = @database.call(:floor, @name)
      holder = "#{Socket.gethostname}_#{SecureRandom.uuid}"
      acquire(work) do |token|
        raise ArgumentError, "an ordered lock must provide its token as an Integer, not a #{token.class}" unless token.is_a?(Integer)

        claim = @database.take(:take, @name, Integer(floor), token, holder)
        floor = @database.call(:floor, @name) unless claim
        claim
      end
    end

    # Runs `work` under the lock, with the claim that the block returns. If that is nil, releases the lock and starts again.
    def acquire(work)
      result = nil
      must_acquire = true
      # Kernel#loop would swallow a StopIteration from the work.
      while must_acquire
        must_acquire = false
        clear_query_caches
        @lock.synchronize(uncommitted: -> { @scope && @database.transaction_open? }) do |token|
          claim = yield token
          must_acquire = claim.nil?
          result = enter(claim, work) if claim
        end
      end
      result
    end

    def enter(claim, work)
      clear_query_caches
      @scope = Scope.new(claim, [@name, @key], @database)
      @scope.enter do
        @scopes = Claims.scopes
        @database.join_transaction
        IdleHold.watch(@scope, require_check: @require_check) { work.call(self) }
      end
    end

    # A cached result from before the take would hide the previous owner's writes, or answer for a lock that is acquired with SELECT.
    def clear_query_caches
      ActiveRecord::Base.clear_query_caches_for_current_thread
    end
  end
end
