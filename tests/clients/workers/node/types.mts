// tsc checks this file against the packed declarations, as an ES module and as CommonJS. It never runs.
import { type Fences, fences, forwarded, guardSql, type Hold, install, isLostOwnership, LostOwnership, propagate } from "fencedlock";
import { loseOwnership } from "fencedlock/testing";
import type { Knex } from "knex";
import type { Pool as MySqlPool } from "mysql2/promise";
import * as pg from "pg";
import type { Sql } from "postgres" with { "resolution-mode": "import" };
import type { Sequelize } from "sequelize";

export async function use(pool: pg.Pool, knex: Knex, sequelize: Sequelize, acquire: () => Promise<{ release(): Promise<void> } | null>) {
  install(pg);
  const claim: string = await fences(pool).hold("prod/report", 7, acquire, (hold: Hold) => hold.claim);
  const rows: { id: number }[] = await fences(knex, { fencing: "off" }).hold("prod/report", "", acquire, () => knex<{ id: number }>("items").select("id"));
  await loseOwnership("prod/report", 7n, () => fences(sequelize).holdOrdered("prod/report", () => ({ token: 1n, unlock() {} }), (hold) => hold.extend()));
  await fences(pool, { takePool: pool }).hold("prod/report", 7, acquire, () => {}, { waits: true, reentrant: true });
  await Promise.all([fences(pool).install("prod/report", "worker"), fences(pool).revoke("prod/report", 7), pool.query(guardSql("prod/report"))]);
  const length: number = propagate((text: string) => text.length)(claim);

  // @ts-expect-error: a single client is not a pool.
  fences(new pg.Client());
  // @ts-expect-error: the lock cannot be released.
  await fences(pool).hold("prod/report", 7, async () => true, () => {});
  // @ts-expect-error: an ordered lock needs a token.
  await fences(pool).holdOrdered("prod/report", acquire, () => {});
  return [rows, length, isLostOwnership(new LostOwnership())];
}

type Using = <T>(routine: (signal: AbortSignal) => Promise<T>) => Promise<T>;

export async function check(sql: Sql, pool: MySqlPool, using: Using, unlock: () => Promise<void>) {
  const connection = await pool.getConnection();
  const one: number = await fences(pool).hold("prod/report", 7, async () => unlock, (hold) => hold.check((text) => connection.query(text), () => 1));
  await fences(sql, { requireCheck: true }).hold("prod/report", 7, { around: (run) => using(run) }, (hold) => sql.begin((tx) => hold.check((text) => tx.unsafe(text))));
  const isAborted: boolean = await fences(sql).hold("prod/report", 7, { around: (run) => using(run) }, (_, signal: AbortSignal) => signal.aborted);

  // @ts-expect-error: the function must return its query.
  await fences(sql).withClaim("prod/report=1@pod", (claim) => claim.check(() => {}));
  return [one, isAborted];
}

// A mock with only the released methods is still a `Fences`.
export const mock = (released: Pick<Fences, "hold" | "holdOrdered" | "withClaim">): Fences => released;

export function charge(pool: pg.Pool, header: string | undefined): Promise<string | null> {
  const ledger = fences(pool).ledger("public", "payment_operations");
  return forwarded("prod/payments", header, async () => {
    // @ts-expect-error: the call must report its outcome.
    await ledger.perform({ name: "invoice-17" }, () => {});
    const result = await ledger.perform({ name: "invoice-17", key: "charge-17" }, async ({ key }) => ({ state: "confirmed", answer: `${key}` }));
    return result.kind === "before" ? result.answer : null;
  });
}
