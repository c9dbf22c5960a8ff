# frozen_string_literal: true

require 'set'

module Fencedlock
  # The library's warnings.
  module Log
    @mutex = Mutex.new
    @logged = Set.new

    class << self
      def warn(message)
        Fencedlock.config.logger.warn("fencedlock: #{message}")
      end

      # Logs each message once per process.
      def warn_once(message)
        warn(message) if @mutex.synchronize { @logged.add?(message) }
      end
    end
  end
end
