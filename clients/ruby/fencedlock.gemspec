# frozen_string_literal: true

require_relative 'lib/fencedlock/version'

Gem::Specification.new do |spec|
  spec.name = 'fencedlock'
  spec.version = Fencedlock::VERSION
  spec.summary = 'Adds fencing tokens to the locks that a Rails application already has'
  spec.description = 'Sends a claim with every Active Record statement inside a lock, so that PostgreSQL, MySQL or MariaDB refuses a former owner.'
  spec.authors = ['The fencedlock authors']
  spec.license = 'Apache-2.0'
  spec.required_ruby_version = '>= 3.1'
  spec.metadata['rubygems_mfa_required'] = 'true'
  spec.files = Dir.glob(['lib/**/*.{rb,sql}', 'sig/**/*.rbs', 'LICENSE', 'README.md'], base: __dir__)

  # The gem overrides methods of the connection adapter. Check them against the source of each new version before raising this limit.
  spec.add_dependency 'activerecord', '>= 6.1', '< 8.2'
end
