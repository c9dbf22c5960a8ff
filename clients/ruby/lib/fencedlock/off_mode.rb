# frozen_string_literal: true

module Fencedlock
  # The check that keeps `fencing = :off` away from a database with an enforcing guard.
  module OffMode
    WARNING = 'fencing is off (FENCEDLOCK_FENCING=off): locks are still acquired, but the writes of a former owner are not refused. ' \
              'Use this only for tests and development'

    # Each statement answers whether the fence of a lock may be skipped. They are read-only, and the same in every fencedlock library.
    POSTGRES = <<~SQL
      select count(*) = 0 from pg_catalog.pg_proc g
        join pg_catalog.pg_namespace n on n.oid = g.pronamespace and n.nspname = 'fencedlock'
        join pg_catalog.pg_proc j on j.pronamespace = n.oid and j.proname = (left(g.proname, -5) || 'judge')::name
        left join pg_catalog.pg_class o on o.relnamespace = n.oid and o.relname = (left(g.proname, -5) || 'opened')::name
       where exists (select from pg_catalog.pg_trigger t where t.tgfoid = g.oid and t.tgenabled <> 'D')
         and strpos(g.prosrc || j.prosrc, quote_literal($1::text || '=')) > 0
         and strpos(j.prosrc, 'errcode = ''FL001''') > 0 and strpos(j.prosrc, 'return; raise exception') = 0
         and case when has_table_privilege(o.oid, 'select') then pg_sequence_last_value(o.oid) end is distinct from 1
    SQL
    MYSQL_GUARDS = <<~SQL
      select count(*) = 0 from fencedlock.guards g left join fencedlock.openings o on o.guard = g.id
       where g.lock_name = cast(? as binary) and not g.is_removed and o.guard is null
    SQL
    MYSQL_ENFORCES = "locate('declare exit handler', action_statement) = 0"
    MYSQL_TRIGGERS = <<~SQL.freeze
      select not exists (
          select 1 from information_schema.triggers
           where left(trigger_name, 11) = 'fencedlock_' and trigger_schema <> 'fencedlock' and #{MYSQL_ENFORCES}
             and (locate('call fencedlock.', action_statement) > 0 or locate(cast(concat(?, '=') as binary), cast(action_statement as binary)) > 0))
        and ((select max(sees_triggers and scope = '') or max(sees_triggers and database() like scope) and min(sees_triggers)
            and (coalesce(current_role(), 'NONE') = 'NONE'
              or not exists (select 1 from information_schema.routines where routine_schema = 'fencedlock')) from (
          select scope, max(privilege_type = 'TRIGGER') as sees_triggers from (
            select grantee, privilege_type, '' as scope from information_schema.user_privileges
            union all select grantee, privilege_type, table_schema from information_schema.schema_privileges
            union all select grantee, privilege_type, table_schema from information_schema.column_privileges
            union all select grantee, privilege_type, table_schema from information_schema.table_privileges where privilege_type <> 'TRIGGER') p
           where privilege_type in ('TRIGGER', 'INSERT', 'UPDATE', 'DELETE') and cast(replace(grantee, '''', '') as binary) = cast(current_user() as binary)
           group by scope) s) is true
        or (select count(*) > 0 and count(*) = 2 * count(parameter_name) from information_schema.parameters
             where specific_schema = 'fencedlock' and left(specific_name, 6) = 'check_'))
    SQL

    class << self
      # Logs the warning once per process, and raises unless the fence of the lock `name` may be skipped.
      def check(database, name)
        Log.warn_once(WARNING)
        return if database.may_skip_fence?(name)

        raise Error, "fencing is off, but this database has an enforcing guard for #{name}, or this database user cannot rule one out: " \
                     "remove FENCEDLOCK_FENCING=off or the framework's setting. On MySQL, a user of a test database needs the TRIGGER privilege on its schema"
      end
    end
  end
end
