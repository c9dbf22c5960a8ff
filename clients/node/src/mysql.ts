// The library's own statements on MySQL and MariaDB: the guard's procedures, and the test for fencing off.

import { promisify } from "node:util";
import type { DatabaseAccess } from "./access";
import type { MySqlConnection } from "./driver";
import { FencingError, isLostOwnership } from "./errors";
import type { Lender } from "./lender";
import { check, enter, literal, removeClaims } from "./mysql-check";

// The schema or the procedure does not exist. A user without privileges on a missing procedure gets the last one.
const MISSING_ROUTINE: unknown[] = [1049, 1305, 1370];
const NO_ACCESS_TO_SCHEMA = 1044;
const IN_TRANSACTION = 1568;

/** It needs SELECT on the guard's tables. */
const hasNoClosedGuard = (lock: string) => `select count(*) = 0 from fencedlock.guards g left join fencedlock.openings o on o.guard = g.id
 where g.lock_name = cast(${lock} as binary) and not g.is_removed and o.guard is null`;

/** The user must be able to see the triggers, or else the guards' functions, which have a parameter only in mode Observe. */
const seesNoEnforcingGuard = (lock: string) => `select not exists (
    select 1 from information_schema.triggers
     where left(trigger_name, 11) = 'fencedlock_' and trigger_schema <> 'fencedlock' and locate('declare exit handler', action_statement) = 0
       and (locate('call fencedlock.', action_statement) > 0 or locate(cast(concat(${lock}, '=') as binary), cast(action_statement as binary)) > 0))
  and ((select max(sees_triggers and scope = '') or max(sees_triggers and database() like scope) and min(sees_triggers) from (
    select scope, max(privilege_type = 'TRIGGER') as sees_triggers from (
      select grantee, privilege_type, '' as scope from information_schema.user_privileges
      union all select grantee, privilege_type, table_schema from information_schema.schema_privileges
      union all select grantee, privilege_type, table_schema from information_schema.table_privileges where privilege_type <> 'TRIGGER') p
     where privilege_type in ('TRIGGER', 'INSERT', 'UPDATE', 'DELETE') and cast(replace(grantee, '''', '') as binary) = cast(current_user() as binary)
     group by scope) s) is true
  or (select count(*) > 0 and count(*) = 2 * count(parameter_name) from information_schema.parameters
       where specific_schema = 'fencedlock' and left(specific_name, 6) = 'check_'))`;

export function mysqlAccess(lender: Lender<MySqlConnection>): DatabaseAccess {
  return {
    needsCheck: true,
    async call(routine, values) {
      if (routine === "floor") throw new FencingError("MySQL does not support ordered tokens: use hold() with `epochs: Database`");
      try {
        return await lender.lend((connection) => select(connection, `call fencedlock.${routine}(${values.map(literal).join(", ")})`));
      } catch (error) {
        if (numberOf(error) !== IN_TRANSACTION) throw error;
        throw new FencingError("a fence is taken in a transaction of its own, but the pool returned a connection with an open one: end each transaction before release()", {
          cause: error,
        });
      }
    },
    isMissingRoutine: (error) => MISSING_ROUTINE.includes(numberOf(error)),
    maySkipFence: (name) =>
      lender.lend(async (connection) => {
        if (await refusesUnissuedClaim(connection, name)) return false;
        const isTrue = async (sql: string) => (await select(connection, sql)) === "1";
        // Most users may not read the guard's tables, or there are none.
        return (await isTrue(hasNoClosedGuard(literal(name))).catch(() => false)) || isTrue(seesNoEnforcingGuard(literal(name)));
      }),
    async check(run, claims, work) {
      if (!work) throw new FencingError("on MySQL, the claim would stay on the connection: pass the transaction's statements to check() as its second argument");
      return claims.length > 0 ? check(run, claims, work) : work();
    },
  };
}

function numberOf(error: unknown): unknown {
  return (error as { errno?: unknown } | null | undefined)?.errno;
}

/** A guard without triggers refuses this claim while it enforces, and does not count that. */
async function refusesUnissuedClaim(connection: MySqlConnection, name: string): Promise<boolean> {
  const claims = [`${name}=0@0-0000000000000000-checked`];
  // A multiplexing proxy does not see that `enter` sets the claim. After a SET, it lends the server connection to no other client.
  await select(connection, removeClaims(claims));
  try {
    await select(connection, enter(claims));
    return false;
  } catch (error) {
    if (isLostOwnership(error)) return true;
    if ([...MISSING_ROUTINE, NO_ACCESS_TO_SCHEMA].includes(numberOf(error))) return false;
    throw error;
  } finally {
    await select(connection, removeClaims(claims));
  }
}

/** The first value of the result as text, or "" without one. The options override those of the application. */
async function select(connection: MySqlConnection, sql: string): Promise<string> {
  const typeCast = (field: { string(encoding: string): string }) => field.string("utf8");
  const result = await promisify(connection.query.bind(connection))({ sql, rowsAsArray: true, nestTables: false, typeCast });
  const [value] = [result].flat(3);
  return typeof value === "string" ? value : "";
}
