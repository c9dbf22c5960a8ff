// The library's statements for PostgreSQL.

import { type DatabaseAccess, endedEarly, MAY_BLOCK, notInTransaction, type Routine, type Run } from "./access";
import { claimsOf } from "./claims";
import { isAnyTransactionOpen } from "./connection";
import type { Client } from "./driver";
import { FencingError, findError, isMissingFunction, sqlstate } from "./errors";
import { claimsLiteral, enterBlock, literal, lockFunction } from "./guard";
import { assertFencedAndIdle } from "./instrument";
import type { ConnectionKind, Lender, TimeLimit } from "./lender";
import type { PostgresJs } from "./pools";

/** Each lock has these functions. The others are shared, and take the lock's name first. */
const OF_LOCK: Routine[] = ["ticket", "begin_hold", "end_hold"];

const maySkipFence = (name: string) => `select count(*) = 0 from pg_catalog.pg_proc g
  join pg_catalog.pg_namespace n on n.oid = g.pronamespace and n.nspname = 'fencedlock'
  join pg_catalog.pg_proc j on j.pronamespace = n.oid and j.proname = (left(g.proname, -5) || 'judge')::name
  left join pg_catalog.pg_class o on o.relnamespace = n.oid and o.relname = (left(g.proname, -5) || 'opened')::name
 where exists (select from pg_catalog.pg_trigger t where t.tgfoid = g.oid and t.tgenabled <> 'D')
   and strpos(g.prosrc || j.prosrc, quote_literal(${literal(name)}::text || '=')) > 0
   and strpos(j.prosrc, 'errcode = ''FL001''') > 0 and strpos(j.prosrc, 'return; raise exception') = 0
   and case when has_table_privilege(o.oid, 'select') then pg_sequence_last_value(o.oid) end is distinct from 1`;

const BACKEND_PID = "select pg_catalog.pg_backend_pid()::text";

const NO_TRANSACTION = "25P01";

// The previous statement's setting is still there only if both ran in one transaction.
const REQUIRE_TRANSACTION = `if coalesce(current_setting('fencedlock.checking', true), '') = '' then raise 'no transaction is open' using errcode = '${NO_TRANSACTION}'; end if;`;

// The claims end with the transaction.
const requireClaims = (claims: readonly string[]) => `do $$ begin
  if (string_to_array(current_setting('fencedlock.claim', true), chr(10)) @> string_to_array(${claimsLiteral(claims)}, chr(10))) is not true then
    raise 'the transaction has lost its claim' using errcode = '${NO_TRANSACTION}';
  end if;
end $$`;

/** Sends text with the simple protocol, and returns the last value of its results. */
type Send<C> = (client: C, text: string) => Promise<unknown>;

function ignore(): void {}

export const PG_CLIENT: ConnectionKind<Client> = {
  isBroken: (client) => client._queryable === false,
  // Only the server's errors have a severity. That of query_timeout has none.
  isInterrupted: (error) => !(error instanceof FencingError) && !Object.hasOwn(error as object, "severity"),
  destroy: (client) => client.end(),
  isDirect: async (client) => (await sendWithNodePostgres(client, BACKEND_PID)) === String(client.processID),
};

/** It connects again by itself, and is never one of the application's. */
export const POSTGRES_JS_CLIENT: ConnectionKind<PostgresJs> = {
  isBroken: () => false,
  isInterrupted: () => false,
  destroy: (sql) => sql.end({ timeout: 0 }),
  async isDirect(sql) {
    const rows = await sql.unsafe(BACKEND_PID).values();
    return rows.flat()[0] === String(rows.state?.pid);
  },
};

async function sendWithNodePostgres(client: Client, text: string): Promise<unknown> {
  // The query reports a broken connection. Without a listener, the event would also end the process.
  client.on("error", ignore);
  try {
    await assertFencedAndIdle(client);
    const results = [await client.query({ text, rowMode: "array" })].flat() as { rows: unknown[][] }[];
    return results.at(-1)?.rows[0]?.[0];
  } finally {
    client.off("error", ignore);
  }
}

export function nodePostgresAccess(lender: Lender<Client>): DatabaseAccess {
  return access(lender, sendWithNodePostgres, false, isAnyTransactionOpen);
}

export function postgresJsAccess(lender: Lender<PostgresJs>, needsCheck: boolean): DatabaseAccess {
  const send: Send<PostgresJs> = async (sql, text) => (await sql.unsafe(text).values()).flat(2).at(-1);
  return access(lender, send, needsCheck, () => true);
}

function access<C>(lender: Lender<C>, send: Send<C>, needsCheck: boolean, mayBeInTransaction: () => boolean): DatabaseAccess {
  // The statements of one message share a transaction.
  const sendAlone = (text: string, limit?: TimeLimit, from = lender) => from.lend((client) => send(client, `set transaction isolation level read committed; ${text}`), limit);
  // The result is text, whichever type parsers the application has set.
  const selectAlone = (expression: string, limit?: TimeLimit, from = lender) => sendAlone(`select (${expression})::text`, limit, from) as Promise<string>;

  return {
    needsCheck,
    mayBeInTransaction,
    call(routine, name, values, limit) {
      const [callee, args] = OF_LOCK.includes(routine) ? [lockFunction(name, routine), values] : [`fencedlock.${routine}`, [name, ...values]];
      const mayBlock = routine === "take" || (routine === "begin_hold" && values[MAY_BLOCK] === true);
      return selectAlone(`${callee}(${args.map(literal).join(", ")})`, limit, mayBlock ? lender.forBlocking() : lender);
    },
    selectAlone,
    install: async (sql) => void (await sendAlone(sql)),
    isMissingRoutine: isMissingFunction,
    maySkipFence: async (name) => (await selectAlone(maySkipFence(name))) === "true",
    async check(run, active, work) {
      const claims = claimsOf(active);
      if (claims.length === 0) return work?.();

      await run("set local fencedlock.checking = on");
      await runInTransaction(run, enterBlock(active, REQUIRE_TRANSACTION), notInTransaction);
      if (!work) return undefined;

      const result = await work();
      await runInTransaction(run, requireClaims(claims), endedEarly);
      return result;
    },
  };
}

async function runInTransaction(run: Run, sql: string, explain: (cause: unknown) => Error): Promise<void> {
  try {
    await run(sql);
  } catch (error) {
    throw findError(error, (link) => sqlstate(link) === NO_TRANSACTION) ? explain(error) : error;
  }
}
