// The library's statements for PostgreSQL.

import { type DatabaseAccess, endedEarly, notInTransaction, type Run } from "./access";
import { isChecked } from "./claims";
import type { Client } from "./driver";
import { findError, isMissingFunction, sqlstate } from "./errors";
import { assertFencedAndIdle } from "./install";
import type { Lender } from "./lender";
import type { PostgresJs } from "./pools";
import { claimsLiteral } from "./sql";

const MAY_SKIP_FENCE = `select count(*) = 0 from pg_catalog.pg_proc g
  join pg_catalog.pg_namespace n on n.oid = g.pronamespace and n.nspname = 'fencedlock'
  join pg_catalog.pg_proc j on j.pronamespace = n.oid and j.proname = (left(g.proname, -5) || 'judge')::name
  left join pg_catalog.pg_class o on o.relnamespace = n.oid and o.relname = (left(g.proname, -5) || 'opened')::name
 where exists (select from pg_catalog.pg_trigger t where t.tgfoid = g.oid and t.tgenabled <> 'D')
   and strpos(g.prosrc || j.prosrc, quote_literal($1::text || '=')) > 0
   and strpos(j.prosrc, 'errcode = ''FL001''') > 0 and strpos(j.prosrc, 'return; raise exception') = 0
   and case when has_table_privilege(o.oid, 'select') then pg_sequence_last_value(o.oid) end is distinct from 1`;

// A guard that does not know the setting extends the key instead, and refuses a lost claim.
const CLAIM_STATE = `with asked as (select set_config('fencedlock.claim_state', 'unknown', true)), answered as (select fencedlock.extend_key($1, $2) from asked)
select current_setting('fencedlock.claim_state') from answered`;

const NO_TRANSACTION = "25P01";

// The previous statement's setting is still there only if both ran in one transaction. The claims of earlier checks stay.
const applyClaims = (call: string) => `do $$ declare claims text := current_setting('fencedlock.checking', true); begin
  if coalesce(claims, '') = '' then raise 'no transaction is open' using errcode = '${NO_TRANSACTION}'; end if;
  claims := concat_ws(chr(10), nullif(nullif(current_setting('fencedlock.claim', true), ''), claims), claims);
  perform ${call};
end $$`;

// The claims end with the transaction.
const requireClaims = (claims: readonly string[]) => `do $$ begin
  if (string_to_array(current_setting('fencedlock.claim', true), chr(10)) @> string_to_array(${claimsLiteral(claims)}, chr(10))) is not true then
    raise 'the transaction has lost its claim' using errcode = '${NO_TRANSACTION}';
  end if;
end $$`;

/** A connection of either driver. */
interface Session {
  query(text: string, values?: (string | null)[]): Promise<unknown[][]>;
  /** Throws if it cannot take a fence. */
  assertUsable(): Promise<void>;
  close(): void;
}

type Lend = <T>(use: (session: Session) => Promise<T>) => Promise<T>;

function ignore(): void {}

/** With `keepsContext`, the clients must send the claims by themselves. */
export function nodePostgresAccess(lender: Lender<Client>, keepsContext: boolean): DatabaseAccess {
  return access(keepsContext, (use) =>
    lender.lend(async (client) => {
      // The query reports a broken connection. Without a listener, the event would also end the process.
      client.on("error", ignore);
      try {
        return await use({
          query: async (text, values) => ((await client.query({ text, values, rowMode: "array" })) as { rows: unknown[][] }).rows,
          assertUsable: async () => (keepsContext ? assertFencedAndIdle(client) : undefined),
          close: () => client.end(ignore),
        });
      } finally {
        client.off("error", ignore);
      }
    }),
  );
}

export function postgresJsAccess(lender: Lender<PostgresJs>): DatabaseAccess {
  // Each client is a spare one, which the lender closes after an error.
  return access(false, (use) => lender.lend((sql) => use({ query: (text, values = []) => sql.unsafe(text, values).values(), assertUsable: async () => {}, close: ignore })));
}

function access(keepsContext: boolean, lend: Lend): DatabaseAccess {
  return {
    needsCheck: !keepsContext,
    call(routine, values) {
      const expression = routine === "claim_state" ? CLAIM_STATE : `fencedlock.${routine}(${values.map((_, index) => `$${index + 1}`).join(", ")})`;
      return lend((session) => selectInTransaction(session, expression, values));
    },
    selectAlone: (expression, values) => lend((session) => selectInTransaction(session, expression, values)),
    isMissingRoutine: isMissingFunction,
    maySkipFence: async (name) => (await lend((session) => select(session, MAY_SKIP_FENCE, [name]))) === "true",
    async check(run, claims, work) {
      if (claims.length === 0) return work?.();
      await check(run, claims);
      if (!work) return undefined;
      const result = await work();
      await runInTransaction(run, requireClaims(claims), endedEarly);
      return result;
    },
  };
}

/** Returns text, whichever type parsers the application has set. */
async function select(session: Session, expression: string, values: (string | null)[]): Promise<string> {
  const [[value]] = (await session.query(`select (${expression})::text`, values)) as [[string]];
  return value;
}

async function selectInTransaction(session: Session, expression: string, values: (string | null)[]): Promise<string> {
  await session.assertUsable();
  try {
    await session.query("begin isolation level read committed");
    const value = await select(session, expression, values);
    await session.query("commit");
    return value;
  } catch (error) {
    // If the rollback fails too, no later user of the client may find itself in this transaction.
    await session.query("rollback").catch(() => session.close());
    throw error;
  }
}

async function check(run: Run, claims: readonly string[]): Promise<void> {
  await run(`set local fencedlock.checking = ${claimsLiteral(claims)}`);
  await runInTransaction(run, applyClaims(claims.some(isChecked) ? "fencedlock.enter(claims)" : "set_config('fencedlock.claim', claims, true)"), notInTransaction);
}

async function runInTransaction(run: Run, sql: string, explain: (cause: unknown) => Error): Promise<void> {
  try {
    await run(sql);
  } catch (error) {
    throw findError(error, (link) => sqlstate(link) === NO_TRANSACTION) ? explain(error) : error;
  }
}
