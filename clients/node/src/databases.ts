// Chooses how the library reaches the database that was given to `fences()`.

import type { DatabaseAccess } from "./access";
import type { Client, MySqlConnection } from "./driver";
import { FencingError } from "./errors";
import { type Framework, frameworkOf } from "./frameworks";
import { detachMethod, install } from "./install";
import { Lender } from "./lender";
import { mysqlAccess } from "./mysql";
import type { Pool, PostgresJs } from "./pools";
import { nodePostgresAccess, postgresJsAccess } from "./postgres";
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
  const framework = frameworkOf(database);
  if (framework === undefined) {
    return unsupported(
      true,
      "fences() needs a pg.Pool, a pool of mysql2, an instance of postgres.js, Knex or Sequelize, a TypeORM DataSource or a PrismaClient, " +
        "and not a single client or a transaction. For Drizzle, pass db.$client",
    );
  }
  if (!accesses.has(database)) accesses.set(database, create(framework));
  return accesses.get(database)!;
}

function create(framework: Framework): DatabaseAccess {
  const { driver, keepsContext } = framework;
  const lender = <C>() => new Lender(framework.pool as () => Pool<C>);
  if (keepsContext) {
    install();
    for (const [owner, name] of framework.poolMethods ?? []) detachMethod(owner, name);
  }
  if (driver === "pg") return nodePostgresAccess(lender<Client>(), keepsContext);
  if (driver === "postgres.js") return postgresJsAccess(lender<PostgresJs>());
  if (driver === "mysql2") return mysqlAccess(lender<MySqlConnection>());
  if (/postgres|mysql|maria|Prisma/.test(driver)) {
    return unsupported(true, `the Node package can neither fence ${driver} nor check it for a guard: use node-postgres, postgres.js or mysql2`);
  }
  framework.beforeStatement?.((sql) => {
    const loss = simulatedLoss(() => sql);
    if (loss) throw loss;
  });
  return unsupported(false, `${driver} cannot be fenced: use PostgreSQL, MySQL or MariaDB. For tests and development, set FENCEDLOCK_FENCING=off`);
}

function unsupported(canHaveGuard: boolean, message: string): DatabaseAccess {
  const fail = () => Promise.reject(new FencingError(message));
  return {
    needsCheck: false,
    call: fail,
    isMissingRoutine: () => false,
    maySkipFence: canHaveGuard ? fail : () => Promise.resolve(true),
    check: async (_run, claims, work) => (claims.length > 0 ? fail() : work?.()),
  };
}
