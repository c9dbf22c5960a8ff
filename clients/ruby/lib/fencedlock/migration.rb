# frozen_string_literal: true

require_relative 'postgres_calls'

module Fencedlock
  # Installs a guard in a migration, and keeps it in the schema's dump. Rails builds the test database from that dump, and runs no migration on it.
  module Migration
    # The locks whose guard a migration has installed, each with the further roles that may take its keys.
    INSTALLED = <<~SQL.freeze
      SELECT substring(e.prosrc FROM '''([a-z0-9.-]+/[a-z0-9.-]+)='''), r.rolname
        FROM #{PostgresCalls::FUNCTIONS}
        JOIN pg_catalog.pg_proc e ON e.pronamespace = n.oid AND e.proname::text = replace(p.proname, 'begin_hold', 'extend_key')
        LEFT JOIN pg_catalog.pg_roles r ON r.oid <> p.proowner AND r.oid IN (SELECT grantee FROM aclexplode(p.proacl))
       WHERE p.proname LIKE 'lock:%:begin_hold' AND strpos(p.prosrc, '-- Installed by a migration') > 0
       ORDER BY 1, 2
    SQL

    def self.installed(connection)
      connection.fencedlock_session.is_a?(PostgresSession) ? connection.select_rows(INSTALLED, 'SCHEMA') : []
    end

    # Installs or upgrades the guard of the FencedLock `name`. Reversing the migration does nothing, which keeps the epochs.
    def install_fencedlock_guard(name, worker_role: nil)
      sql = Fencedlock.guard_sql(name, worker_role:)
      reversible do |direction|
        direction.up { say_with_time("install_fencedlock_guard(#{name.inspect})") { connection.fencedlock_session.install(sql) } }
      end
    end

    # Prepended to the writer of schema.rb.
    module SchemaDump
      private

      def trailer(stream)
        Migration.installed(@connection).each do |name, role|
          stream.puts "  install_fencedlock_guard #{name.inspect}#{", worker_role: #{role.inspect}" if role}"
        end
        super
      end
    end

    # Prepended to the writer of structure.sql. pg_dump would leave out the guard's rows and privileges, without which it does not work.
    module StructureDump
      def structure_dump(filename, extra_flags)
        guards = Migration.installed(connection)
        return super if guards.empty?

        super(filename, [*extra_flags, '--exclude-schema=fencedlock'])
        File.open(filename, 'a') { |file| guards.each { |name, worker_role| file.puts Fencedlock.guard_sql(name, worker_role:) } }
      end
    end
  end
end
