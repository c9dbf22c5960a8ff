# frozen_string_literal: true

module Fencedlock
  # The claims of the current thread, or of the current fiber if Rails gives each fiber its own connection.
  #
  # Ruby's inherited fiber storage would be wrong here: a thread pool that grows during a hold would keep that claim forever.
  module Claims
    KEY = :fencedlock_scopes
    # Under `fencedlock run`, the whole process is inside the lock.
    PROCESS_CLAIM = ENV.fetch('FENCEDLOCK_CLAIM', '').b.freeze
    # The claim of a key whose guard has checked transactions. A Lease's holder may have the suffix too, but not this form.
    CHECKED = /^[^=\n]+=\d{1,16}@(?:[0-9a-f-]{36}|\d+-[0-9a-f]{16})-checked$/

    class << self
      # A frozen list, with the innermost scope last.
      def scopes
        (fiber_isolated? ? Thread.current[KEY] : Thread.current.thread_variable_get(KEY)) || NONE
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

      def add(added)
        store(scopes + added)
      end

      # Removes one occurrence of each. Fibers that share a thread may add the same scope, and end in any order.
      def remove(removed)
        store(removed.each_with_object(scopes.dup) { |scope, rest| rest.delete_at(rest.rindex(scope) || rest.size) })
      end

      private

      def store(scopes)
        fiber_isolated? ? Thread.current[KEY] = scopes.freeze : Thread.current.thread_variable_set(KEY, scopes.freeze)
      end

      def fiber_isolated?
        defined?(ActiveSupport::IsolatedExecutionState) && ActiveSupport::IsolatedExecutionState.isolation_level == :fiber
      end
    end

    NONE = [].freeze
    private_constant :NONE
  end
end
