# frozen_string_literal: true

module Fencedlock
  # Tells the application's own source files from those of Ruby and of gems.
  module ApplicationCode
    DIRECTORIES = [File.dirname(__dir__), *RbConfig::CONFIG.values_at('rubylibdir', 'vendordir').compact.reject(&:empty?), '<internal:'].freeze

    def self.include?(path)
      !path.start_with?(*DIRECTORIES, *Gem.path.map { |directory| "#{directory}/" })
    end

    # The application's innermost line in the call stack.
    def self.call_site
      site = caller_locations.find { |location| include?(location.path) }
      site ? "#{site.path}:#{site.lineno}" : 'an unknown line'
    end
  end
end
