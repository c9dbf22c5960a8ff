// Chooses how the library reaches the database that was given to `fences()`.

import type { DatabaseAccess } from "./access";
import { claimsOf } from "./claims";
import type { Client } from "./driver";
import { FencingError } from "./errors";
import { type Framework, frameworkOf } from "./frameworks";
import { assertFenced, countWaiters, detachMethod, install } from "./instrument";
import { type ConnectionKind, Lender } from "./lender";
import { MYSQL_CONNECTION, mysqlAccess } from "./mysql";
import type { Pool, PostgresJs } from "./pools";
import { nodePostgresAccess, PG_CLIENT, POSTGRES_JS_CLIENT, postgresJsAccess } from "./postgres";
import { instrumentPostgresJs } from "./postgres-js";
import { simulatedLoss } from "./simulation";

/** A pool of node-postgres or mysql2, an instance of postgres.js, Knex or Sequelize, a TypeORM DataSource, or a PrismaClient. */
export type Database =
  | { readonly idleCount: number }
  | { getConnection: unknown }
  | { unsafe: unknown; end: unknown }
  | { transactionProvider: unknown }
  | { connectionManager: unknown }
  | { createQueryRunner: unknown }
  | { $transaction: unknown };

/** All fences of one database share its limit of spare connections. */
const accesses = new WeakMap<Database, DatabaseAccess>();

/** It never throws: a database that cannot be fenced fails the hold. */
export function accessOf(database: Database): DatabaseAccess {
  // A Prisma client and its extensions are one database.
  const identity = (database as { _originalClient?: Database } | undefined)?._originalClient ?? database;
  const known = accesses.get(identity);
  if (known) return known;

  const framework = frameworkOf(database);
  if (framework === undefined) {
    return unsupported(
      true,
      "fences() needs a pg.Pool, a pool of mysql2, an instance of postgres.js, Knex or Sequelize, a TypeORM DataSource or a PrismaClient, " +
        "and not a single client or a transaction. For Drizzle, pass db.$client",
    );
  }
  const access = create(database, framework);
  if (identity) accesses.set(identity, access);
  return access;
}

function create(database: Database, framework: Framework): DatabaseAccess {
  const { driver } = framework;
  if (driver === "pg") {
    if (!framework.isInstrumented) install();
    for (const [owner, name] of framework.poolMethods ?? []) detachMethod(owner, name);
    if (framework.acquirer) countWaiters(...framework.acquirer);
    return { ...nodePostgresAccess(lenderFor(framework, PG_CLIENT)), assertFenceable: clientCheckFor(framework) };
  }
  if (driver === "postgres.js") return postgresJsAccess(lenderFor(framework, POSTGRES_JS_CLIENT), !instrumentPostgresJs(database as PostgresJs));
  if (driver === "mysql2") return mysqlAccess(lenderFor(framework, MYSQL_CONNECTION));
  if (/postgres|mysql|maria|Prisma/.test(driver)) {
    return unsupported(true, `the Node package can neither fence ${driver} nor check it for a guard: use node-postgres, postgres.js or mysql2`);
  }
  framework.beforeStatement?.((sql) => {
    const loss = simulatedLoss(() => sql);
    if (loss) throw loss;
  });
  return unsupported(false, `${driver} cannot be fenced: use PostgreSQL, MySQL or MariaDB. For tests and development, set FENCEDLOCK_FENCING=off`);
}

/** All clients of a pool are of one class, so the check is not repeated once it has passed. */
function clientCheckFor({ pool }: Framework): () => void {
  let hasPassed = false;
  return () => {
    const client = hasPassed ? undefined : pool().unconnectedClient?.();
    if (client) assertFenced(client as Client);
    hasPassed = true;
  };
}

/** Its spare connections are closed with the application's pool. */
function lenderFor<C>({ pool, closer }: Framework, kind: ConnectionKind<C>): Lender<C> {
  const lender = new Lender(pool as () => Pool<C>, kind);
  const [owner, name] = closer as [Record<string, (...args: unknown[]) => unknown>, string];
  const close = owner[name]!;
  owner[name] = function (...args) {
    lender.closeSpares();
    return close.apply(this, args);
  };
  return lender;
}

function unsupported(canHaveGuard: boolean, message: string): DatabaseAccess {
  const fail = () => Promise.reject(new FencingError(message));
  return {
    needsCheck: false,
    assertFenceable() {
      throw new FencingError(message);
    },
    mayBeInTransaction: () => false,
    call: fail,
    install: canHaveGuard ? fail : () => Promise.resolve(),
    isMissingRoutine: () => false,
    maySkipFence: canHaveGuard ? fail : () => Promise.resolve(true),
    check: async (_run, active, work) => (claimsOf(active).length > 0 ? fail() : work?.()),
  };
}
