# frozen_string_literal: true

module Fencedlock
  # The claims of the current thread, or of the current fiber if Rails gives each fiber its own connection.
  #
  # Ruby's inherited fiber storage would be wrong here: a thread pool that grows during a hold would keep that claim forever.
  module Claims
    KEY = :fencedlock_scopes
    TASKS_KEY = :fencedlock_tasks
    # Under `fencedlock run`, the whole process is inside the lock.
    PROCESS_CLAIM = ENV.fetch('FENCEDLOCK_CLAIM', '').b.freeze
    # The claim of a key whose guard has checked transactions. A Lease's holder may have the suffix too, but not this form.
    CHECKED = /^[^=\n]+=\d{1,16}@(?:[0-9a-f-]{36}|\d+-[0-9a-f]{16})-checked$/

    # A running block that has inherited scopes. It keeps some of them even after a clean end.
    class Task
      attr_reader :kept

      def initialize(scopes, kept)
        @scopes = scopes
        @kept = kept
      end

      # Work that has begun during the hold may be abandoned work.
      def note_statement
        @kept |= @scopes.reject(&:ended_cleanly?)
      end
    end

    class << self
      # A frozen list, with the innermost scope last.
      def scopes
        all = load(KEY)
        all.any?(&:ended_cleanly?) ? all.reject { |scope| scope.ended_cleanly? && load(TASKS_KEY).none? { |task| task.kept.include?(scope) } }.freeze : all
      end

      # Whether there are claims, and the check of each can wait for the transaction's first write or its commit.
      def defer_reads?(scopes)
        scopes.any? && PROCESS_CLAIM.empty? && scopes.all?(&:defers_reads?)
      end

      # False if the guards of all checked claims only observe, or serve tests.
      def enforced?(scopes)
        checked(PROCESS_CLAIM).any? || scopes.select(&:checked?).any?(&:enforced?)
      end

      def any?
        !(scopes.empty? && PROCESS_CLAIM.empty?)
      end

      # The bytes that the guard reads: one claim per line.
      def text(scopes)
        join(current(scopes))
      end

      # Like `text`, but keeps a claim that a new hold of its key has replaced.
      def join(scopes)
        [PROCESS_CLAIM, *scopes.map { |scope| scope.claim.b }].reject(&:empty?).uniq.join("\n")
      end

      # The claims in `text` for which each transaction must call `fencedlock.enter`.
      def checked(text)
        text.b.scan(CHECKED)
      end

      # Leaves out each scope that has ended and is followed by a new hold of its key.
      def current(scopes)
        scopes.each_with_object([]) do |scope, kept|
          kept.reject! { |other| other.replaced_by?(scope) }
          kept << scope
        end
      end

      def with(added)
        add(added)
        yield
      ensure
        remove(added)
      end

      # Returns the block as a Proc that has the current scopes. It keeps those in `kept` even after a clean end.
      def task(kept, &block)
        inherited = scopes
        task = proc do |*arguments|
          add(running = [Task.new(inherited, kept)], TASKS_KEY)
          with(inherited) { block.call(*arguments) }
        ensure
          remove(running, TASKS_KEY)
        end
        task.tap(&:ruby2_keywords)
      end

      def note_statement
        load(TASKS_KEY).each(&:note_statement)
      end

      def without_scopes
        remove(removed = load(KEY))
        yield
      ensure
        add(removed)
      end

      # The thread or fiber whose claims these are.
      def context
        fiber_isolated? ? Fiber.current : Thread.current
      end

      def add(added, key = KEY)
        store(key, load(key) + added)
      end

      # Removes one occurrence of each. Fibers that share a thread may add the same scope, and end in any order.
      def remove(removed, key = KEY)
        store(key, removed.each_with_object(load(key).dup) { |scope, rest| rest.delete_at(rest.rindex(scope) || rest.size) })
      end

      private

      def load(key)
        (fiber_isolated? ? Thread.current[key] : Thread.current.thread_variable_get(key)) || NONE
      end

      def store(key, scopes)
        fiber_isolated? ? Thread.current[key] = scopes.freeze : Thread.current.thread_variable_set(key, scopes.freeze)
      end

      def fiber_isolated?
        defined?(ActiveSupport::IsolatedExecutionState) && ActiveSupport::IsolatedExecutionState.isolation_level == :fiber
      end
    end

    NONE = [].freeze
    private_constant :NONE
  end
end
