# frozen_string_literal: true

require 'monitor'

module Fencedlock
  # The application's lock: a mutex, an object with `acquire` and `release`, a lambda that runs a block under the lock, or one that returns an unlock function.
  class ApplicationLock
    SHARED = 'a shared lock has several owners at once, so it cannot be fenced: hold the exclusive lock instead'
    # Those of concurrent-ruby's read-write locks, and of Active Support's ShareLock.
    SHARED_METHODS = %i[with_read_lock sharing].freeze
    WAITING_METHODS = %i[with_write_lock synchronize].freeze

    # The lock's error, if it came while an error of the block was being raised.
    attr_reader :release_error

    # `waits` is nil unless the application has said whether the lock waits for its turn.
    def initialize(name, lock, waits)
      @name = name
      @lock = lock
      @lock = lock.method(:synchronize) if only_mutex?
      @waits = waits
      raise Error, SHARED if @lock.is_a?(Method) && SHARED_METHODS.include?(@lock.name)
      return if object? || @lock.respond_to?(:call)

      raise ArgumentError, "the lock must have acquire and release, or be a lambda such as ->(&work) { my_lock(key, &work) }, not a #{lock.class}"
    end

    # Runs the block under the lock, and passes it the lock's token if there is one. Raises NotAcquired if the lock is busy.
    # An error of the lock is raised too, unless it would hide one of the gem, or comes from `release` or an unlock function after one of the block.
    def synchronize
      is_acquired = failure = nil
      call_lock do |token|
        is_acquired = true
        yield token
      rescue Exception => e # rubocop:disable Lint/RescueException
        raise failure = e
      end
      # A lambda may have rescued it.
      raise failure if failure.is_a?(Error)
      raise NotAcquired, "the lock of #{@name} is held by another worker" unless is_acquired
    rescue StandardError => e
      raise unless hides?(e, failure)

      @release_error = e
      warn_unreleased(e)
      raise failure, cause: failure.cause
    end

    def warn_unreleased(error)
      Log.warn("the lock of #{@name} was not released: #{error.message}")
    end

    # Whether every caller gets its turn. That is known only of the locks of Ruby and concurrent-ruby.
    def waits?
      return @waits unless @waits.nil?

      @lock.is_a?(Method) && WAITING_METHODS.include?(@lock.name) && @lock.owner.name&.match?(/\A(Thread::Mutex|Monitor(Mixin)?|Concurrent::\w+Lock)\z/) == true
    end

    # True only if the lock's service has just confirmed it.
    def owned?
      object? && @lock.respond_to?(:owned?) && @lock.owned?
    end

    private

    # A distributed lock may include MonitorMixin to protect its own state.
    def only_mutex?
      !object? && !@lock.respond_to?(:call) && [Mutex, Monitor, MonitorMixin].any? { |kind| @lock.is_a?(kind) }
    end

    def object?
      @lock.respond_to?(:acquire) && @lock.respond_to?(:release)
    end

    def call_lock(&block)
      return call_lambda(&block) unless object?

      token = @lock.acquire
      release_after(@lock.method(:release)) { yield token } if token
    end

    def call_lambda
      has_yielded = false
      value = @lock.call do |*values|
        has_yielded = true
        # Redlock's `lock` reports a busy lock by yielding false.
        yield values.first if values.fetch(0, true)
      end
      release_after(value) { yield nil } if !has_yielded && unlock_function?(value)
    end

    # A lambda that takes the block and has not run it is busy, whatever it returns.
    def unlock_function?(value)
      callable = function?(@lock) ? @lock : @lock.method(:call)
      function?(value) && callable.parameters.none? { |kind, _| kind == :block }
    end

    def function?(value)
      value.is_a?(Proc) || value.is_a?(Method)
    end

    def release_after(unlock)
      @calls_release = true
      yield
    ensure
      unlock.call
    end

    # A lambda may translate the application's own errors. Its `rescue` and its `ensure` give the new error the same cause, so both pass.
    def hides?(error, failure)
      return false if failure.nil? || error.equal?(failure)

      failure.is_a?(Error) || @calls_release
    end
  end
end
