# frozen_string_literal: true

require_relative 'scope'

module Fencedlock
  # A claim that the application has got from elsewhere. Nothing is known of it, so each database examines it before its first statement.
  class OutsideScope < Scope
    CLAIM = %r{\A[^/=\s]+/[^/=\s]+=[0-9]+@[^\r\n]+\z}

    class << self
      # Returns a scope for each line. Raises InvalidClaim unless all are claims.
      def parse(text, allow_procedures:)
        lines = text.to_s.b.split("\n", -1)
        raise InvalidClaim, 'the text is no claim: expected namespace/lock=epoch@holder on each line' unless lines.any? && lines.all?(CLAIM)

        lines.map { |line| new(line, nil, allow_procedures:) }
      end

      # Raises InvalidClaim unless the text is one claim of the lock. Without triggers it must be a checked one, whose suffix shows that it is whole.
      def forwarded(lock, text, triggers:, allow_procedures:)
        problem = problem_of("#{lock}=".b, text.to_s.b)
        raise invalid(lock, problem) if problem
        raise invalid(lock, 'incomplete', ". If triggers guard the lock's tables, pass triggers: true") unless triggers || Claims.checked(text).any?

        new(text.b, triggers ? :triggers : :transactions, allow_procedures:)
      end

      private

      def problem_of(prefix, text)
        return 'missing' if text.empty?
        return 'more than one line' if text.match?(/[\n\r]/)
        return 'of another lock' unless text.start_with?(prefix) || prefix.start_with?(text)

        'incomplete' unless text.match?(/\A.{#{prefix.size}}\d+@./)
      end

      def invalid(lock, problem, hint = '')
        InvalidClaim.new("the forwarded claim for #{lock} is #{problem}: reject the request, and make the sender forward one whole claim of that lock#{hint}")
      end
    end

    # `required_guard` is :transactions or :triggers for a forwarded claim, and otherwise nil.
    def initialize(claim, required_guard, allow_procedures:)
      super(claim, allow_procedures:)
      @required_guard = required_guard
      @is_checked_in = Concurrent::Map.new
    end

    def forwarded? = !@required_guard.nil?

    def checked_in?(pool) = @is_checked_in[pool]

    # A forwarded claim needs its lock's guard. A claim without the suffix of a checked one may be truncated.
    def examine(session, pool)
      return if @is_checked_in.key?(pool) || (checked? && !forwarded?)

      has_keys = session.keys?(self)
      require_triggers(session) if forwarded? && !has_keys
      @is_checked_in[pool] = has_keys && session.put_to_guard(self)
    end

    private

    def require_triggers(session)
      raise Guard::Missing, format(Guard::MISSING, lock) unless @required_guard == :triggers && session.triggers?(self)
    end
  end
end
