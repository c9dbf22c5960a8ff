// Each framework, used as an application would. Only the one that a session asks for is loaded.
import { randomUUID } from "node:crypto";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import pg from "pg";
import copyStreams from "pg-copy-streams";

const firstValue = (rows) => Object.values(rows?.[0] ?? {})[0];

async function borrow(pool, use) {
  const client = await pool.connect();
  try {
    return await use(client);
  } finally {
    client.release();
  }
}

export function copy(pool, transaction, row) {
  const write = (client) => pipeline(Readable.from([`${row.join("\t")}\n`]), client.query(copyStreams.from("copy items (run, note) from stdin")));
  return transaction ? write(transaction) : borrow(pool, write);
}

function plain(options) {
  // A test may stop its pooler while a borrowed client is still in a transaction.
  const pool = new pg.Pool(options).on("error", () => {}).on("connect", (client) => client.on("error", () => {}));
  return {
    database: pool,
    close: () => pool.end(),
    prepare: (text) => ({ text, name: randomUUID() }),
    execute: async (sql, client = pool) => firstValue((await client.query(sql)).rows),
    executeWithCallback: (sql, client = pool) => new Promise((resolve, reject) => client.query(sql, (error) => (error ? reject(error) : resolve()))),
    transaction: (work) =>
      borrow(pool, async (client) => {
        try {
          await client.query("BEGIN");
          await work(client);
          await client.query("COMMIT");
        } catch (error) {
          await client.query("ROLLBACK").catch(() => {});
          throw error;
        }
      }),
  };
}

async function knex(options) {
  const database = (await import("knex")).default({ ...options, log: { warn() {} } });
  return {
    database,
    close: () => database.destroy(),
    execute: (sql, transaction = database) => transaction.raw(sql).then((result) => firstValue(result.rows ?? result)),
    transaction: (work) => database.transaction(work),
  };
}

async function sequelize(url, options) {
  const database = new (await import("sequelize")).Sequelize(url, { ...options, logging: false });
  return {
    database,
    close: () => database.close(),
    execute: async (sql, transaction) => firstValue((await database.query(sql, { transaction }))[0]),
    transaction: (work) => database.transaction(work),
  };
}

async function typeorm(options) {
  const database = await new (await import("typeorm")).DataSource(options).initialize();
  return {
    database,
    close: () => database.destroy(),
    execute: async (sql, manager = database) => firstValue(await manager.query(sql)),
    transaction: (work) => database.transaction(work),
  };
}

/** SQLite in WebAssembly, with the interface of the package sqlite3, which would have to be compiled. */
async function sqlite3() {
  const { Database } = (await import("node-sqlite3-wasm")).default;
  class Connection {
    filename = ":memory:";
    database = new Database();
    constructor(filename, flags, callback) {
      process.nextTick(callback);
    }
    serialize = (callback) => callback();
    close = (callback) => callback(this.database.close());
    run = (...args) => this.all(...args);
    all(sql, values, callback = () => {}) {
      Promise.resolve()
        .then(() => this.database.all(sql, values))
        .then((rows) => callback.call({}, null, rows), callback);
    }
  }
  return { Database: Connection };
}

async function knexOnSqlite() {
  const driver = await sqlite3();
  class Client extends (await import("knex/lib/dialects/sqlite3/index.js")).default {
    _driver() {
      return driver;
    }
  }
  return knex({ client: Client, connection: { filename: ":memory:" }, useNullAsDefault: true });
}

async function withTable(opening) {
  const access = await opening;
  await access.execute("create table items (run varchar(64), note varchar(64))");
  return access;
}

export async function open(access, url, max) {
  return {
    "node-pg": () => plain({ connectionString: url, max }),
    "node-pg-oldest": () => plain({ connectionString: url, max }),
    "node-knex": () => knex({ client: "pg", connection: url, pool: { min: 0, max } }),
    "node-sequelize": () => sequelize(url, { pool: { max } }),
    "node-typeorm": () => typeorm({ type: "postgres", url, poolSize: max }),
    "node-knex-sqlite": () => withTable(knexOnSqlite()),
    "node-sequelize-sqlite": async () => withTable(sequelize("sqlite://", { dialectModule: await sqlite3() })),
    "node-typeorm-sqlite": () => withTable(typeorm({ type: "sqljs" })),
  }[access]();
}
