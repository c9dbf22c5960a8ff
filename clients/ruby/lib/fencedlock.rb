# frozen_string_literal: true

# Active Support 6.1 and 7.0 use Logger without requiring it.
require 'logger'
require 'active_record'
require 'concurrent/map'

require_relative 'fencedlock/adapter'
require_relative 'fencedlock/application_lock'
require_relative 'fencedlock/claim_states'
require_relative 'fencedlock/claims'
require_relative 'fencedlock/configuration'
require_relative 'fencedlock/database'
require_relative 'fencedlock/errors'
require_relative 'fencedlock/foreign_transaction'
require_relative 'fencedlock/forwarded_claim'
require_relative 'fencedlock/guard_errors'
require_relative 'fencedlock/hold'
require_relative 'fencedlock/idle_hold'
require_relative 'fencedlock/key_order'
require_relative 'fencedlock/log'
require_relative 'fencedlock/must_change'
require_relative 'fencedlock/mysql_session'
require_relative 'fencedlock/off_mode'
require_relative 'fencedlock/postgres_session'
require_relative 'fencedlock/reads'
require_relative 'fencedlock/scope'
require_relative 'fencedlock/sql_text'
require_relative 'fencedlock/version'

# Adds fencing tokens to the locks that an application already has.
#
#   Fencedlock.hold("prod/report", id, ->(&work) { redlock.lock!("report:#{id}", 30_000, &work) }) do
#     Report.find(id).rebuild!
#   end
module Fencedlock
  @config = Configuration.new

  class << self
    # The settings. In Rails, this is `config.fencedlock`.
    attr_reader :config

    # Holds `lock`, and the fence of `key` under the FencedLock `name` (namespace/name). Every Active Record statement in the block carries the claim.
    #
    # `lock` is a lambda that runs a block under the lock, one that returns an unlock function, or an object with `acquire` and `release`.
    # The key of a lock without keys is "". If `lock` locks several keys at once, pass an Array of them.
    # `database` is a model class whose database has the guard.
    #
    # Yields a Hold and returns the block's value. Raises NotAcquired if the lock is busy. If no statement was checked, it logs a warning, or
    # with `require_check` raises NothingChecked.
    def hold(name, key, lock, database: ActiveRecord::Base, require_check: false, &work)
      Hold.new(name, key_texts(key), ApplicationLock.new(name, lock), Database.new(database), require_check:).run(ordered: false, &work)
    end

    # Like `hold`, for a lock whose service issues increasing tokens. The lambda yields the token, or `acquire` returns it.
    def hold_ordered(name, lock, database: ActiveRecord::Base, require_check: false, &work)
      Hold.new(name, [''], ApplicationLock.new(name, lock), Database.new(database), require_check:).run(ordered: true, &work)
    end

    # Adds a claim that was obtained elsewhere, such as from a Lease's grant, to the statements in the block.
    def with_claim(claim, &block)
      raise ArgumentError, "#{claim.inspect} is not a claim: expected namespace/lock=epoch@holder" unless claim.include?('=')

      Scope.enter([Scope.new(claim)], &block)
    end

    # Like `with_claim`, for text from another process. Raises InvalidClaim unless it is one whole checked claim of `lock` (namespace/name).
    #
    # Set `triggers` only if triggers guard the tables that the block writes. Any claim of the lock is then accepted, because they refuse a truncated one.
    def forwarded(lock, claim, triggers: false, &block)
      ForwardedClaim.validate(lock, claim, triggers)
      with_claim(claim, &block)
    end

    # Returns the block as a Proc that carries the current claims, for another thread. Its writes are checked even after the hold has ended cleanly.
    def propagate(&block)
      scopes = Claims.scopes
      proc { |*arguments, **options| Claims.retaining(scopes) { block.call(*arguments, **options) } }
    end

    # Like `propagate`, but the Proc writes without the claim once the hold has ended cleanly.
    def inherit(&block)
      scopes = Claims.scopes
      proc { |*arguments, **options| Claims.with(scopes) { block.call(*arguments, **options) } }
    end

    # Yields the driver's connection with the current claims, as for COPY. The block must not end its transaction.
    def with_raw_connection(database: ActiveRecord::Base)
      database.connection_pool.with_connection do |adapter|
        # The block's SQL is unknown, so it counts as a write.
        write = proc { adapter.fencedlock_session.run('INSERT', nil) { yield adapter.raw_connection } }
        Claims.checked(Claims.text(Claims.scopes)).any? ? adapter.transaction(&write) : write.call
      end
    end

    private

    # They are sorted, so that two workers meet at their first common key.
    def key_texts(given)
      keys = given.is_a?(Array) ? given : [given]
      raise ArgumentError, 'the Array of keys is empty: pass at least one, or "" for a lock without keys' if keys.empty?

      invalid = keys.grep_v(String).grep_v(Symbol).grep_v(Integer)
      raise ArgumentError, "the key must be a String, Symbol or Integer, not a #{invalid.first.class}" unless invalid.empty?

      keys.map(&:to_s).uniq.sort
    end
  end
end

ActiveSupport.on_load(:active_record) { ActiveRecord::ConnectionAdapters::AbstractAdapter.prepend(Fencedlock::Adapter) }

require_relative 'fencedlock/railtie' if defined?(Rails::Railtie)
