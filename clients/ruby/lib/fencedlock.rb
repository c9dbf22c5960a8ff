# frozen_string_literal: true

# Active Support 6.1 and 7.0 use Logger without requiring it.
require 'logger'
require 'active_record'
require 'concurrent/map'

require_relative 'fencedlock/adapter'
require_relative 'fencedlock/application_code'
require_relative 'fencedlock/application_lock'
require_relative 'fencedlock/claims'
require_relative 'fencedlock/configuration'
require_relative 'fencedlock/database'
require_relative 'fencedlock/ending'
require_relative 'fencedlock/errors'
require_relative 'fencedlock/foreign_transaction'
require_relative 'fencedlock/guard'
require_relative 'fencedlock/guard_errors'
require_relative 'fencedlock/hold'
require_relative 'fencedlock/inheritance'
require_relative 'fencedlock/key_order'
require_relative 'fencedlock/log'
require_relative 'fencedlock/migration'
require_relative 'fencedlock/must_change'
require_relative 'fencedlock/mysql_session'
require_relative 'fencedlock/off_mode'
require_relative 'fencedlock/outside_scope'
require_relative 'fencedlock/own_transaction'
require_relative 'fencedlock/postgres_session'
require_relative 'fencedlock/reads'
require_relative 'fencedlock/spare_connections'
require_relative 'fencedlock/sql_text'
require_relative 'fencedlock/time_limit'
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
    # `lock` is a lambda that runs a block under the lock, one that returns an unlock function, an object with `acquire` and `release`, or a Mutex or Monitor.
    # Set `waits` if every caller waits for its turn, and not if only one of them should run the work. The lock is then acquired once, and stays fair.
    # The key of a lock without keys is "". If `lock` locks several keys at once, pass an Array of them.
    # `database` is a model class whose database has the guard. On MySQL, `allow_procedures` lets the block CALL procedures that never commit.
    #
    # Yields a Hold and returns the block's value. Raises NotAcquired if the lock is busy, and LostOwnership if another worker has taken the key.
    # If no statement was checked, it logs a warning, or with `require_check` raises NothingChecked.
    def hold(name, key, lock, database: ActiveRecord::Base, waits: nil, require_check: false, allow_procedures: false, &work)
      Hold.new(guard(name, database), key_texts(key), ApplicationLock.new(name, lock, waits), require_check:, allow_procedures:).run(ordered: false, &work)
    end

    # Like `hold`, for a lock whose service issues increasing tokens. The lambda yields the token, or `acquire` returns it.
    def hold_ordered(name, lock, database: ActiveRecord::Base, require_check: false, &work)
      Hold.new(guard(name, database), [''], ApplicationLock.new(name, lock, false), require_check:, allow_procedures: false).run(ordered: true, &work)
    end

    # Voids the claims of `key` without any lock, as when a job is cancelled. Raises NotAcquired if the key is busy. With fencing off, it does nothing.
    def revoke(name, key, database: ActiveRecord::Base)
      guard(name, database).revoke(key_texts(key)) unless config.fencing == :off
      nil
    end

    # Installs or upgrades the guard of `name` on PostgreSQL. `worker_role` is a further role that may take keys.
    # In a migration, use `install_fencedlock_guard`.
    def install(name, worker_role: nil, database: ActiveRecord::Base)
      database.connection_pool.with_connection { |adapter| adapter.fencedlock_session.install(guard_sql(name, worker_role:)) }
      nil
    end

    # The statement that `install` runs.
    def guard_sql(name, worker_role: nil)
      values = { '@lock@' => name, '@worker_role@' => worker_role }.transform_values { |value| value.to_s.encode(Encoding::UTF_8).unpack1('H*') }
      File.read(File.join(__dir__, 'fencedlock/guard.sql'), encoding: Encoding::UTF_8).gsub(Regexp.union(values.keys), values)
    end

    # Adds a claim that was obtained elsewhere, such as from a Lease's grant, to the statements in the block. Raises InvalidClaim for other text.
    def with_claim(claim, allow_procedures: false, &block)
      Scope.enter(OutsideScope.parse(claim, allow_procedures:), &block)
    end

    # Like `with_claim`, for text from another process. Raises InvalidClaim unless it is one whole checked claim of `lock` (namespace/name).
    # A statement fails if its database has no guard for that lock.
    #
    # Set `triggers` only if triggers guard the tables that the block writes. Any claim of the lock is then accepted, because they refuse a truncated one.
    def forwarded(lock, claim, triggers: false, allow_procedures: false, &block)
      Scope.enter([OutsideScope.forwarded(lock, claim, triggers:, allow_procedures:)], &block)
    end

    # Returns the block as a Proc that carries the current claims, for another thread. Its writes are checked even after the hold has ended cleanly.
    def propagate(&block)
      Claims.task(Claims.scopes, &block)
    end

    # Like `propagate`, but the Proc writes without the claim if its first statement follows a clean end. `Thread.new` and concurrent-ruby's tasks need no call.
    def inherit(&block)
      Claims.task(Claims.scopes.select(&:ended_cleanly?), &block)
    end

    # Runs the block without the current claims. Use it to start a thread that outlives the hold and serves others.
    def detach(&block)
      Claims.without_scopes(&block)
    end

    # Yields the driver's connection with the current claims, as for COPY. The block must not end its transaction.
    def with_raw_connection(database: ActiveRecord::Base)
      database.connection_pool.with_connection do |adapter|
        # The block's SQL is unknown, so it counts as a write. The bare keyword is never pipelined.
        write = proc { adapter.fencedlock_session.run('INSERT', nil) { yield adapter.raw_connection } }
        Claims.checked(Claims.text(Claims.scopes)).any? ? adapter.transaction(&write) : write.call
      end
    end

    private

    def guard(name, model)
      Guard.new(name, Database.new(model))
    end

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

ActiveSupport.on_load(:active_record) do
  ActiveRecord::ConnectionAdapters::AbstractAdapter.prepend(Fencedlock::Adapter)
  ActiveRecord::ConnectionAdapters::ConnectionPool.prepend(Fencedlock::SpareConnections::Pool)
  ActiveRecord::Migration.include(Fencedlock::Migration)
  ActiveRecord::SchemaDumper.prepend(Fencedlock::Migration::SchemaDump)
  ActiveRecord::Tasks::PostgreSQLDatabaseTasks.prepend(Fencedlock::Migration::StructureDump)
end

require_relative 'fencedlock/railtie' if defined?(Rails::Railtie)
