# frozen_string_literal: true

module Fencedlock
  # Validates a claim that another process has sent.
  module ForwardedClaim
    class << self
      # Raises InvalidClaim unless the text is one claim of the lock. Without triggers it must be a checked one, whose suffix shows that it is whole.
      def validate(lock, text, triggers)
        problem = problem_of("#{lock}=".b, text.to_s.b)
        raise invalid(lock, problem) if problem
        return if triggers || Claims.checked(text).any?

        raise invalid(lock, 'incomplete', ". If triggers guard the lock's tables, pass triggers: true")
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
  end
end
