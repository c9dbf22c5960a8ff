// The connection pools of the drivers and frameworks. They are recognised by their shape, so none of them is a dependency.

import type { EventEmitter } from "node:events";
import { promisify } from "node:util";
import type { Client, MySqlConnection } from "./driver";

export interface Loan<C> {
  readonly client: C;
  readonly release: () => unknown;
}

/** An application's pool for the primary. */
export interface Pool<C> {
  /** Undefined if the caller would have to wait for another user of the pool. */
  borrowIfFree(): Promise<Loan<C>> | undefined;
  /** Opens a connection outside the pool, with its settings and hooks. Releasing it closes it. */
  open(): Promise<Loan<C>>;
  /** With node-postgres, a client of the class that it uses. Absent if that is known to be instrumented. */
  unconnectedClient?(): C;
}

function ignore(): void {}

export interface PgPool extends EventEmitter {
  Client: new (options: object) => Client;
  options: { max: number; onConnect?(client: Client): unknown };
  idleCount: number;
  totalCount: number;
  waitingCount: number;
  ending: boolean;
  connect(): Promise<Client & { release(): void }>;
}

export function isPgPool(database: object): database is PgPool {
  return "connect" in database && "idleCount" in database;
}

export function pgPool(pool: PgPool): Pool<Client> {
  return {
    borrowIfFree() {
      const isFull = pool.waitingCount >= pool.idleCount && (pool.waitingCount > 0 || pool.totalCount >= pool.options?.max);
      // A pool that has ended reports that itself.
      return isFull && !pool.ending ? undefined : pool.connect().then((client) => ({ client, release: () => client.release() }));
    },
    unconnectedClient: () => new pool.Client(pool.options),
    async open() {
      const client = new pool.Client(pool.options).on("error", ignore);
      try {
        await client.connect();
        await pool.options.onConnect?.(client);
        pool.emit("connect", client);
      } catch (error) {
        client.end(ignore);
        throw error;
      }
      return { client, release: () => client.end() };
    },
  };
}

/** With the callback API. */
export interface MySqlPool extends EventEmitter {
  config: { connectionLimit: number; connectionConfig: object };
  _allConnections: { length: number };
  _freeConnections: { length: number };
  getConnection(callback: (error: Error | null, connection: MySqlConnection & { release(): void }) => void): void;
  end(callback: () => void): void;
}

export function isMySqlPool(database: object): database is MySqlPool {
  return "getConnection" in database && "_freeConnections" in database && "promise" in database;
}

export function mysqlPool(pool: MySqlPool): Pool<MySqlConnection> {
  const connect = (from: MySqlPool) => promisify(from.getConnection.bind(from))();
  return {
    borrowIfFree() {
      const isFree = pool._freeConnections.length > 0 || pool._allConnections.length < (pool.config.connectionLimit || Infinity);
      return isFree ? connect(pool).then((client) => ({ client, release: () => client.release() })) : undefined;
    },
    async open() {
      // A pool stores a reference to itself in its connectionConfig.
      const original = pool.config.connectionConfig;
      const connectionConfig = Object.create(Object.getPrototypeOf(original) as object, Object.getOwnPropertyDescriptors(original)) as object;
      const config = { ...pool.config, connectionLimit: 1, maxIdle: 1, connectionConfig };
      const own = new (pool.constructor as new (options: object) => MySqlPool)({ config });
      own.on("connection", (connection) => pool.emit("connection", connection));
      return { client: await connect(own), release: () => own.end(ignore) };
    },
  };
}

/** A framework's copy of the module `pg`. */
export interface PgModule<C> {
  Client: new () => C;
}

export interface KnexClient<C> {
  driver: PgModule<C>;
  pool: {
    max: number;
    /** It includes the connections that are being validated. */
    numUsed(): number;
    numPendingAcquires(): number;
    creator(): Promise<C>;
    destroyer(client: C): unknown;
  };
  acquireConnection(): Promise<C>;
  releaseConnection(client: C): unknown;
}

export function knexPool<C>(knex: KnexClient<C>): Pool<C> {
  return {
    borrowIfFree() {
      // After destroy() there is no pool, which Knex reports itself.
      const { pool } = knex as Partial<KnexClient<C>>;
      const isFree = !pool || pool.numUsed() + pool.numPendingAcquires() < pool.max;
      return isFree ? knex.acquireConnection().then((client) => ({ client, release: () => knex.releaseConnection(client) })) : undefined;
    },
    unconnectedClient: () => new knex.driver.Client(),
    async open() {
      const { pool } = knex;
      const client = await pool.creator();
      return { client, release: () => pool.destroyer(client) };
    },
  };
}

export interface SequelizePool<C> {
  using: number;
  waiting: number;
  maxSize: number;
  _factory: { create(): Promise<C>; destroy(client: C): unknown };
  acquire(): Promise<C>;
  release(client: C): unknown;
}

export function sequelizePool<C>(pool: SequelizePool<C>, driver: PgModule<C>): Pool<C> {
  return {
    // getConnection() awaits its hooks first, and another request could take the last connection meanwhile.
    borrowIfFree: () => (pool.using + pool.waiting < pool.maxSize ? pool.acquire().then((client) => ({ client, release: () => pool.release(client) })) : undefined),
    unconnectedClient: () => new driver.Client(),
    async open() {
      const client = await pool._factory.create();
      return { client, release: () => pool._factory.destroy(client) };
    },
  };
}

export interface PostgresJs {
  options: object;
  unsafe(text: string): { values(): Promise<unknown[] & { state?: { pid?: number | null } }> };
  reserve(): Promise<PostgresJs & { release(): void }>;
  end(options?: { timeout: number }): Promise<void>;
}

/** postgres.js may send a query behind a slow one even if it has a free connection, so the library never borrows from it. */
export function postgresJsPool(sql: PostgresJs): Pool<PostgresJs> {
  return {
    borrowIfFree: () => undefined,
    async open() {
      // With a literal name, bundlers would require the package from every application.
      const name = "postgres";
      const { default: postgres } = (await import(/* webpackIgnore: true */ name)) as { default: (options: object) => PostgresJs };
      const client = postgres({ ...sql.options, max: 1, min: 0, max_lifetime: null, idle_timeout: null, parameters: {} });
      return { client, release: () => client.end() };
    },
  };
}
