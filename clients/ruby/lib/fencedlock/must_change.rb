# frozen_string_literal: true

module Fencedlock
  # Reports code that an enforcing guard rejects. Where nothing is enforced, that is a warning.
  module MustChange
    PREFIX = 'the code must change: '

    # Raises the error if the guard enforces or a test asks for that. Otherwise logs it, once for each line of the application.
    def self.report(error, enforced:)
      raise error if enforced || ENV['FENCEDLOCK_STRICT'] == 'true'

      Log.warn_once("#{error.message} (at #{ApplicationCode.call_site}). It can fail in production")
    end
  end
end
