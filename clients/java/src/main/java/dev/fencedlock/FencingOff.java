package dev.fencedlock;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLNonTransientException;
import java.util.Set;

/** Decides whether a hold may skip its fence. The statements are the same in every language's library. */
final class FencingOff {
    private static final String POSTGRES = """
        select count(*) = 0 from pg_catalog.pg_proc g
          join pg_catalog.pg_namespace n on n.oid = g.pronamespace and n.nspname = 'fencedlock'
          join pg_catalog.pg_proc j on j.pronamespace = n.oid and j.proname = (left(g.proname, -5) || 'judge')::name
          left join pg_catalog.pg_class o on o.relnamespace = n.oid and o.relname = (left(g.proname, -5) || 'opened')::name
         where exists (select from pg_catalog.pg_trigger t where t.tgfoid = g.oid and t.tgenabled <> 'D')
           and strpos(g.prosrc || j.prosrc, quote_literal(?::text || '=')) > 0
           and strpos(j.prosrc, 'errcode = ''FL001''') > 0 and strpos(j.prosrc, 'return; raise exception') = 0
           and case when has_table_privilege(o.oid, 'select') then pg_sequence_last_value(o.oid) end is distinct from 1""";
    private static final String MYSQL_GUARDS = """
        select count(*) = 0 from fencedlock.guards g left join fencedlock.openings o on o.guard = g.id
         where g.lock_name = cast(? as binary) and not g.is_removed and o.guard is null""";
    private static final String MYSQL_TRIGGERS = """
        select not exists (
            select 1 from information_schema.triggers
             where left(trigger_name, 11) = 'fencedlock_' and trigger_schema <> 'fencedlock' and locate('declare exit handler', action_statement) = 0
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
               where specific_schema = 'fencedlock' and left(specific_name, 6) = 'check_'))""";

    private FencingOff() {}

    /** Throws unless the database is known to have no enforcing guard for the lock. The answer is not cached, because a guard may be installed later. */
    static Server permit(Connection connection, String name, TimeLimit limit) throws SQLException {
        Log.warnOnce("fencing is off (FENCEDLOCK_FENCING=off): locks are still acquired, "
            + "but the writes of a former owner are not refused. Use this only for tests and development");
        if (!limit.forAnswer(connection, () -> maySkipFence(connection, name))) {
            throw new SQLNonTransientException("fencing is off, but this database has an enforcing guard for " + name
                + ", or this database user cannot rule one out: remove FENCEDLOCK_FENCING=off or the framework's setting. "
                + "On MySQL, a user of a test database needs the TRIGGER privilege on its schema");
        }
        return Server.of(connection);
    }

    private static boolean maySkipFence(Connection connection, String name) throws SQLException {
        return switch (Server.of(connection)) {
            case POSTGRES -> ask(connection, POSTGRES, name);
            case MYSQL -> !checksTransactions(connection, name) && (isUnguardedOrOpened(connection, name) || ask(connection, MYSQL_TRIGGERS, name));
            case OTHER -> true;
        };
    }

    /** Such a guard may have no triggers. */
    private static boolean checksTransactions(Connection connection, String name) throws SQLException {
        MySql.pin(connection);
        try {
            return Transactions.run(connection, () -> MySql.checksTransactions(connection, name));
        } finally {
            Transactions.execute(connection, MySql.setClaim(Set.of()));
        }
    }

    private static boolean isUnguardedOrOpened(Connection connection, String name) {
        try {
            return ask(connection, MYSQL_GUARDS, name);
        } catch (SQLException unreadable) {
            // The guard's tables are missing, or hidden from ordinary users.
            return false;
        }
    }

    private static boolean ask(Connection connection, String sql, String name) throws SQLException {
        return Transactions.run(connection, () -> {
            try (PreparedStatement statement = connection.prepareStatement(sql)) {
                statement.setString(1, name);
                try (ResultSet row = statement.executeQuery()) {
                    return row.next() && row.getBoolean(1);
                }
            }
        });
    }
}
