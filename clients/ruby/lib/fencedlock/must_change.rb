# frozen_string_literal: true

module Fencedlock
  # Reports code that an enforcing guard rejects. Where nothing is enforced, that is a warning.
  module MustChange
    PREFIX = 'the code must change: '

    class << self
      # Raises the error if the guard enforces or a test asks for that. Otherwise logs it, once for each line of the application.
      def report(error, enforced:)
        raise error if enforced || ENV['FENCEDLOCK_STRICT'] == 'true'

        Log.warn_once("#{error.message} (at #{call_site}). It can fail in production")
      end

      private

      # The innermost line outside this library and the installed ones.
      def call_site
        installed = [File.dirname(__dir__), RbConfig::CONFIG['rubylibdir'], '<internal:', *Gem.path]
        site = caller_locations.find { |location| !location.path.start_with?(*installed) }
        site ? "#{site.path}:#{site.lineno}" : 'an unknown line'
      end
    end
  end
end
