package fencedmysql

import (
	"context"
	"database/sql"
	"strconv"
)

// hasNoClosedGuard needs SELECT on the guard's tables.
const hasNoClosedGuard = `select count(*) = 0 from fencedlock.guards g left join fencedlock.openings o on o.guard = g.id
 where g.lock_name = cast(? as binary) and not g.is_removed and o.guard is null`

// seesNoEnforcingGuard looks for enforcing triggers. The user must be able to see them, or else the guards' functions, which have a parameter
// only in mode Observe.
const seesNoEnforcingGuard = `select not exists (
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
       where specific_schema = 'fencedlock' and left(specific_name, 6) = 'check_'))`

// maySkipFence answers guard.MaySkipFence.
func maySkipFence(ctx context.Context, conn *sql.Conn, lock string) (string, error) {
	if isEnforced, err := refusesUnknownClaim(ctx, conn, lock); isEnforced || err != nil {
		return strconv.FormatBool(false), err
	}
	var answer bool
	// Most users may not read the guard's tables, or there are none.
	err := conn.QueryRowContext(ctx, hasNoClosedGuard, lock).Scan(&answer)
	if err != nil || !answer {
		err = conn.QueryRowContext(ctx, seesNoEnforcingGuard, lock).Scan(&answer)
	}
	return strconv.FormatBool(answer), err
}

// refusesUnknownClaim finds an enforcing guard that has no triggers. The guard does not count this claim as a refusal.
func refusesUnknownClaim(ctx context.Context, conn *sql.Conn, lock string) (bool, error) {
	// It does what session.pin does.
	if _, err := conn.ExecContext(ctx, setClaims("")); err != nil {
		return false, err
	}
	_, err := conn.ExecContext(ctx, enter(lock+"=0@0-0000000000000000-checked"))
	if lacksRoutine(err) {
		return false, nil
	}
	// It fails only with the connection.
	_, _ = conn.ExecContext(context.WithoutCancel(ctx), setClaims(""))
	if refusalIn(err) != nil {
		return true, nil
	}
	return false, err
}
