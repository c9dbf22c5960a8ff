# frozen_string_literal: true

require 'concurrent'

module Fencedlock
  # Gives the current claims to a new thread, or to a task for an executor of concurrent-ruby.
  #
  # A pool's thread or a timer must not get them, because it goes on to run the work of others.
  # So a gem's own block inherits only if it is known to be one task.
  module Inheritance
    ONE_TASK = %r{/(concurrent/(future|promises?|executor/simple_executor_service)|parallel)\.rb\z}

    # A block such as `&:run` has no source, so its caller decides.
    def self.wrap(task)
      return task if task.nil? || Claims.scopes.empty?

      path = task.source_location&.first || caller_locations(2, 1).first.path
      ApplicationCode.include?(path) || ONE_TASK.match?(path) ? Fencedlock.inherit(&task) : task
    end

    # Returns a module whose methods pass their block on with the current claims.
    def self.of(*names)
      Module.new do
        names.each do |name|
          define_method(name) { |*arguments, &task| super(*arguments, &Inheritance.wrap(task)) }
          ruby2_keywords(name)
        end
      end
    end

    Thread.prepend(of(:initialize))
    Thread.singleton_class.prepend(of(:start, :fork))
    Concurrent::RubyExecutorService.prepend(of(:post))
  end
end
