# frozen_string_literal: true

require 'bundler/setup'
require 'logger'
require 'rails'
require 'active_record/railtie'

Bundler.require

module Shop
  class Application < Rails::Application
    config.load_defaults Rails::VERSION::STRING.to_f
    config.root = File.expand_path('..', __dir__)
    config.eager_load = false
    config.active_record.schema_format = ENV.fetch('SCHEMA_FORMAT', 'ruby').to_sym
    config.secret_key_base = SecureRandom.hex
  end
end

Rails.application.initialize!
