# frozen_string_literal: true

module Fencedlock
  # Reports a hold in which no statement carried the claim.
  module IdleHold
    MESSAGE = 'no statement was checked in the hold of %s. Its writes are not fenced if they use another pool or driver, ' \
              "run in another thread or without the hold's context, or are committed after the hold."

    class << self
      # Runs the hold's block. Leaving it with `return` or `break` is no failure.
      def watch(scope, require_check:)
        before = scope.statements
        yield
      rescue Exception # rubocop:disable Lint/RescueException
        has_failed = true
        raise
      ensure
        report(scope, require_check) unless has_failed || scope.statements > before || scope.claim.empty? || Thread.current.status == 'aborting'
      end

      private

      def report(scope, require_check)
        message = format(MESSAGE, scope.lock_and_key.first)
        require_check ? raise(NothingChecked, message) : Log.warn_once(message)
      end
    end
  end
end
