// The library's own statements on MySQL and MariaDB: the guard's procedures, and the test for fencing off.

import { promisify } from "node:util";
import { type DatabaseAccess, MAY_BLOCK, type Value } from "./access";
import { claimsOf, isChecked, lockOf, type Scope } from "./claims";
import type { MySqlConnection } from "./driver";
import { FencingError, isLostOwnership, LostOwnership, sqlstate } from "./errors";
import { noGuardForClaim } from "./guard";
import type { ConnectionKind, Lender } from "./lender";
import { check, enter, literal, removeClaims } from "./mysql-check";

// The schema or the procedure does not exist. A user without privileges on a missing procedure gets the last one.
const MISSING_ROUTINE: unknown[] = [1049, 1305, 1370];
const NO_ACCESS_TO_SCHEMA = 1044;
const IN_TRANSACTION = 1568;
const INTERRUPTED = "70100";

/** It needs SELECT on the guard's tables. */
const hasNoClosedGuard = (lock: string) => `select count(*) = 0 from fencedlock.guards g left join fencedlock.openings o on o.guard = g.id
 where g.lock_name = cast(${lock} as binary) and not g.is_removed and o.guard is null`;

/** The user must be able to see the triggers, or else the guards' functions, which have a parameter only in mode Observe. */
const seesNoEnforcingGuard = (lock: string) => `select not exists (
    select 1 from information_schema.triggers
     where left(trigger_name, 11) = 'fencedlock_' and trigger_schema <> 'fencedlock' and locate('declare exit handler', action_statement) = 0
       and (locate('call fencedlock.', action_statement) > 0 or locate(cast(concat(${lock}, '=') as binary), cast(action_statement as binary)) > 0))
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
       where specific_schema = 'fencedlock' and left(specific_name, 6) = 'check_'))`;

const seesTriggers = (lock: string) => `select count(*) > 0 from information_schema.triggers
 where left(trigger_name, 11) = 'fencedlock_' and locate(cast(concat(${lock}, '=') as binary), cast(action_statement as binary)) > 0`;

export const MYSQL_CONNECTION: ConnectionKind<MySqlConnection> = {
  isBroken: ({ stream }) => stream.destroyed,
  // KILL QUERY bypasses the handlers with which a procedure rolls back.
  isInterrupted: (error) => sqlstate(error) === INTERRUPTED,
  destroy: (connection) => connection.destroy(),
};

export function mysqlAccess(lender: Lender<MySqlConnection>): DatabaseAccess {
  const reviewed = new WeakSet<Scope>();
  return {
    needsCheck: true,
    mayBeInTransaction: () => true,
    async call(routine, name, values, limit) {
      if (routine === "floor") throw new FencingError("MySQL does not support ordered tokens: use hold() with `epochs: Database`");
      // This take has no parameter may_block, so it may always wait for a former owner's transaction.
      const isTake = routine === "begin_hold";
      const args = [name, ...values.filter((_, index) => !isTake || index !== MAY_BLOCK)].map(argument);
      try {
        const chosen = isTake ? lender.forBlocking() : lender;
        return await chosen.lend((connection) => select(connection, `call fencedlock.${routine}(${args.join(", ")})`), limit, isTake);
      } catch (error) {
        if (numberOf(error) !== IN_TRANSACTION) throw error;
        throw new FencingError("a fence is taken in a transaction of its own, but the pool returned a connection with an open one: end each transaction before release()", {
          cause: error,
        });
      }
    },
    install: () => Promise.reject(new FencingError("on MySQL, the operator or `fencedlock guard install-for-tests` installs the guard: remove this call")),
    isMissingRoutine: (error) => MISSING_ROUTINE.includes(numberOf(error)),
    maySkipFence: (name) =>
      lender.lend(async (connection) => {
        if (await refusesUnissuedClaim(connection, name)) return false;
        const isTrue = async (sql: string) => (await select(connection, sql)) === "1";
        // Most users may not read the guard's tables, or there are none.
        return (await isTrue(hasNoClosedGuard(literal(name))).catch(() => false)) || isTrue(seesNoEnforcingGuard(literal(name)));
      }),
    async check(run, active, work) {
      if (!work) throw new FencingError("on MySQL, the claim would stay on the connection: pass the transaction's statements to check() as its second argument");
      for (const scope of active.filter((each) => !each.lock && !reviewed.has(each))) {
        await lender.lend((connection) => reviewClaimsFromElsewhere(connection, scope));
        reviewed.add(scope);
      }
      return claimsOf(active).length > 0 ? check(run, claimsOf(active), work) : work();
    },
  };
}

/** `enter` skips a lock without a guard, and a claim that has lost its suffix. */
async function reviewClaimsFromElsewhere(connection: MySqlConnection, { claim: claims, isForwarded }: Scope): Promise<void> {
  for (const claim of claims.split("\n").filter((line) => isForwarded || !isChecked(line))) {
    const name = lockOf(claim);
    if (await refusesUnissuedClaim(connection, name)) {
      if (!isChecked(claim)) throw new LostOwnership(`transaction refused: it is not from the owner of lock ${name}, because its claim is incomplete`);
    } else if (isForwarded && !(await hasGuard(connection, name, claim))) {
      throw new FencingError(`${noGuardForClaim(name)}. The database user needs EXECUTE on fencedlock.*`);
    }
  }
}

/** For a guard that only observes, or has only triggers. Without claims, `end_hold` ends nothing. */
async function hasGuard(connection: MySqlConnection, name: string, claim: string): Promise<boolean> {
  const answer = await select(connection, `call fencedlock.end_hold(${literal(name)}, '', false)`).catch(() => "removed");
  return !answer.startsWith("removed") || (!isChecked(claim) && (await select(connection, seesTriggers(literal(name)))) === "1");
}

function argument(value: Value): string {
  return typeof value === "string" ? literal(value) : String(value);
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
