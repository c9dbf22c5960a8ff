// What differs between the drivers and frameworks that `fences()` accepts. They are recognised by their shape, so none of them is a dependency.

import { FencingError } from "./errors";
import * as pools from "./pools";
import { type DataLoader, instrumentPrisma } from "./prisma";
import { type PrismaAdapter, prismaPool } from "./prisma-adapter";

export interface Framework {
  /** The driver of its connections, or its own name for a database that the package cannot fence. */
  readonly driver: "pg" | "postgres.js" | "mysql2" | (string & {});
  /** True if it has instrumented its own copy of node-postgres. */
  readonly isInstrumented?: boolean;
  /** The method with which the application closes it. */
  readonly closer?: readonly [owner: object, name: string];
  /** It is looked up for each use, because a framework may create or replace its pool later. */
  readonly pool: () => pools.Pool<unknown>;
  /** The methods, by object, through which its pool opens, prepares and validates connections for whichever request comes next. */
  readonly poolMethods?: readonly [owner: object | undefined, name: string][];
  /** The method in which a query waits for a connection, if its pool is not a pg.Pool. */
  readonly acquirer?: readonly [owner: object, name: string];
  /** Calls `check` before each statement, which is not sent if that throws. */
  beforeStatement?(check: (sql: string) => void): void;
}

interface Knex {
  client: pools.KnexClient<unknown> & { dialect: string; driverName: string; config: { connectionPool?: object } };
  on(event: "query", listener: (query: { sql: string }) => void): void;
}

interface Sequelize {
  connectionManager: { lib: pools.PgModule<unknown>; pool: pools.SequelizePool<unknown> | { write: pools.SequelizePool<unknown> } };
  getDialect(): string;
  query(sql: string | { query: string }, options: unknown): Promise<unknown>;
}

interface QueryRunner {
  query(sql: string, ...rest: unknown[]): Promise<unknown>;
}

interface DataSource {
  options: { type: string };
  driver: { master?: object; pool?: object };
  createQueryRunner(mode?: string): QueryRunner;
}

interface PrismaClient {
  _activeProvider?: unknown;
  _engine: { name?: string };
  _engineConfig: { adapter?: PrismaAdapter };
  _requestHandler: { dataloader: DataLoader };
}

/** Unit tests replace the database, and switch fencing off. */
const MOCK: Framework = { driver: "a mock", pool: noPool };

function noPool(): never {
  throw new FencingError("this database has no pool that the package can use");
}

/** Undefined for a single client, a transaction, or another library's wrapper around a pool. */
export function frameworkOf(database: object): Framework | undefined {
  const has = (property: string) => Boolean((database as Record<string, unknown> | undefined)?.[property]);
  if (has("$transaction")) return prisma(database as PrismaClient);
  if (has("connectionManager")) return sequelize(database as Sequelize);
  if (has("createQueryRunner")) return typeorm(database as DataSource);
  if (has("transactionProvider")) return has("isTransaction") ? undefined : knex(database as Knex);

  const closer = [database, "end"] as const;
  if (has("unsafe") && has("options") && has("end")) return { driver: "postgres.js", closer, pool: () => pools.postgresJsPool(database as pools.PostgresJs) };
  const pool = has("connect") || has("getConnection") ? driverPoolOf(database) : undefined;
  if (pool) return { driver: has("connect") ? "pg" : "mysql2", closer, pool: () => pool };
  return ["query", "unsafe", "execute", "selectFrom", "_engineConfig"].some(has) ? undefined : MOCK;
}

/** A pg.Pool, or a pool of mysql2 with callbacks or promises. */
function driverPoolOf(pool: object | undefined): pools.Pool<unknown> | undefined {
  if (!pool) return undefined;
  if (pools.isPgPool(pool)) return pools.pgPool(pool);
  return pools.isMySqlPool(pool) ? pools.mysqlPool(pool) : driverPoolOf((pool as { pool?: object }).pool);
}

function prisma(client: PrismaClient): Framework {
  // A deep mock has every property, but none of them is a string.
  if (typeof client._activeProvider !== "string") return MOCK;
  if (client._activeProvider === "sqlite") return { driver: "SQLite", pool: noPool };

  // The Rust engine of Prisma 6 calls an adapter from its own threads, without the caller's context.
  const { adapter } = client._engineConfig;
  if (adapter?.adapterName !== "@prisma/adapter-pg" || client._engine.name !== "ClientEngine") {
    return { driver: 'Prisma without @prisma/adapter-pg, or Prisma 6 without engineType = "client",', pool: noPool };
  }

  instrumentPrisma(client._requestHandler.dataloader);
  const pool = prismaPool(adapter);
  return { driver: "pg", isInstrumented: true, closer: [client._engine, "stop"], pool: () => pool };
}

function knex(database: Knex): Framework {
  const { client } = database;
  return {
    driver: client.dialect === "postgresql" ? "pg" : client.driverName === "mysql2" ? "mysql2" : client.dialect,
    closer: [client, "destroy"],
    pool: () => driverPoolOf(client.config.connectionPool) ?? pools.knexPool(client),
    poolMethods: [[client.pool, "_tryAcquireOrCreate"]],
    acquirer: [client, "acquireConnection"],
    beforeStatement: (check) => database.on("query", ({ sql }) => check(sql)),
  };
}

function sequelize(database: Sequelize): Framework {
  const dialect = database.getDialect();
  return {
    driver: { postgres: "pg", mysql: "mysql2" }[dialect] ?? dialect,
    closer: [database, "close"],
    pool() {
      const { lib, pool } = database.connectionManager;
      return pools.sequelizePool("write" in pool ? pool.write : pool, lib);
    },
    poolMethods: [
      [database.connectionManager, "getConnection"],
      [database.connectionManager, "_connect"],
    ],
    acquirer: [database.connectionManager, "getConnection"],
    // The hook beforeQuery does not get the SQL.
    beforeStatement(check) {
      const query = database.query.bind(database);
      database.query = async (sql, options) => {
        check(typeof sql === "string" ? sql : sql.query);
        return query(sql, options);
      };
    },
  };
}

function typeorm(database: DataSource): Framework {
  const { type } = database.options;
  return {
    driver: type === "postgres" ? "pg" : /^(mysql|mariadb)$/.test(type) ? "mysql2" : type,
    closer: [database, "destroy"],
    pool() {
      const pool = driverPoolOf(database.driver.master ?? database.driver.pool);
      if (!pool) throw new FencingError("this DataSource has no pool: call initialize() before the first hold. On MySQL, use mysql2 without `replication`");
      return pool;
    },
    // initialize() would discard a subscriber. The drivers for SQLite return the same runner each time.
    beforeStatement(check) {
      const create = database.createQueryRunner.bind(database);
      const checked = new WeakSet<QueryRunner>();
      database.createQueryRunner = (mode) => {
        const runner = create(mode);
        if (checked.has(runner)) return runner;
        checked.add(runner);
        const query = runner.query.bind(runner);
        runner.query = async (sql, ...rest) => {
          check(sql);
          return query(sql, ...rest);
        };
        return runner;
      };
    },
  };
}
