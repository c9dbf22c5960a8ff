# frozen_string_literal: true

module Fencedlock
  # The application's lock: an object with `acquire` and `release`, a lambda that runs a block under the lock, or one that returns an unlock function.
  class ApplicationLock
    def initialize(name, lock)
      @name = name
      @lock = lock
      @has_failed = false
      @is_object = lock.respond_to?(:acquire) && lock.respond_to?(:release)
      return if @is_object || lock.respond_to?(:call)

      raise ArgumentError, "the lock must have acquire and release, or be a lambda such as ->(&work) { my_lock(key, &work) }, not a #{lock.class}"
    end

    # Runs the block under the lock, and passes it the lock's token if there is one. Raises NotAcquired if the lock is busy.
    # `uncommitted` tells whether the block has left work in an open transaction.
    def synchronize(uncommitted:, &block)
      acquired = @is_object ? acquire_object(uncommitted, &block) : acquire_lambda(uncommitted, &block)
      raise NotAcquired, "the lock of #{@name} is held by another worker" unless acquired
    end

    # True if the lock may have expired, because releasing it has failed.
    def failed?
      @has_failed
    end

    # True only if the lock's service has just confirmed it.
    def owned?
      @is_object && @lock.respond_to?(:owned?) && @lock.owned?
    end

    private

    def acquire_object(uncommitted)
      token = @lock.acquire
      token && release_after(-> { @lock.release }, uncommitted) { yield token }
    end

    def acquire_lambda(uncommitted, &block)
      acquired, value = call_lambda(&block)
      acquired || (unlock_function?(value) && release_after(value, uncommitted) { yield nil })
    end

    # A lambda that takes the block and has not run it is busy, whatever it returns.
    def unlock_function?(value)
      callable = function?(@lock) ? @lock : @lock.method(:call)
      function?(value) && callable.parameters.none? { |kind, _| kind == :block }
    end

    def function?(value)
      value.is_a?(Proc) || value.is_a?(Method)
    end

    def release_after(unlock, uncommitted)
      yield
      true
    rescue Exception # rubocop:disable Lint/RescueException
      has_failed = true
      raise
    ensure
      # The lock's error rolls the transaction back. The guard cannot replace that if it only observes, or if the successor takes no fence.
      !has_failed && uncommitted.call ? noting_failure(unlock) : release(unlock)
    end

    def noting_failure(unlock)
      unlock.call
    rescue StandardError
      @has_failed = true
      raise
    end

    # An expired lock cannot be released. That must neither hide LostOwnership nor fail work that has been committed.
    def release(unlock)
      noting_failure(unlock)
    rescue StandardError => e
      warn_unreleased(e)
    end

    # Returns whether the block was run, and the lambda's value.
    # An error after successful work is not suppressed, because it may come from the lock's own COMMIT.
    def call_lambda
      acquired = lost = nil
      value = @lock.call do |*values|
        # Redlock's `lock` reports a busy lock by yielding false.
        acquired = values.fetch(0, true)
        # The lambda's own error after the work leaves this set.
        yield(values.first).tap { @has_failed = true } if acquired
      rescue LostOwnership, NothingChecked => e
        raise lost = e
      end
      @has_failed = false
      # The lambda may have rescued it.
      raise lost if lost

      [acquired, value]
    rescue StandardError => e
      raise if lost.nil? || lost.equal?(e)

      warn_unreleased(e)
      raise lost, cause: lost.cause
    end

    def warn_unreleased(error)
      Log.warn("the lock of #{@name} was not released: #{error.message}")
    end
  end
end
