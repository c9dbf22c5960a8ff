// The drivers and frameworks that the worker lacks, each used as the manual shows.
//
// `transaction(work)` calls `work` with the transaction. `run(on, sql)` and `insert(on, run, note)` work on a transaction, and on `database`.
import { createRequire } from "node:module";

const require = createRequire(import.meta.url);
const insertion = (run, note) => `insert into items (run, note) values ('${run}', '${note}')`;

async function postgresJs(url, max) {
  const sql = (await import("postgres")).default(url, { max, onnotice() {} });
  return {
    database: sql,
    close: () => sql.end(),
    transaction: (work) => sql.begin(work),
    run: (on, text) => on.unsafe(text),
    insert: (on, run, note) => on`insert into items (run, note) values (${run}, ${note})`,
  };
}

async function mysql2(uri, connectionLimit) {
  const pool = (await import("mysql2/promise")).createPool({ uri, connectionLimit });
  return {
    database: pool,
    close: () => pool.end(),
    async transaction(work) {
      const connection = await pool.getConnection();
      try {
        await connection.beginTransaction();
        const result = await work(connection);
        await connection.commit();
        return result;
      } catch (error) {
        await connection.rollback();
        throw error;
      } finally {
        connection.release();
      }
    },
    run: (on, sql) => on.query(sql),
    insert: (on, run, note) => on.execute("insert into items (run, note) values (?, ?)", [run, note]),
  };
}

async function knexOnMySql(connection, max) {
  const database = (await import("knex")).default({ client: "mysql2", connection, pool: { min: 0, max } });
  return {
    database,
    close: () => database.destroy(),
    transaction: (work) => database.transaction(work),
    run: (on, sql) => on.raw(sql),
    insert: (on, run, note) => on("items").insert({ run, note }),
  };
}

async function sequelizeOnMySql(url, max) {
  const database = new (await import("sequelize")).Sequelize(url, { pool: { max }, logging: false });
  const run = (on, sql) => database.query(sql, on === database ? {} : { transaction: on });
  return { database, close: () => database.close(), transaction: (work) => database.transaction(work), run, insert: (on, ...row) => run(on, insertion(...row)) };
}

async function typeormOnMySql(url, poolSize) {
  const database = await new (await import("typeorm")).DataSource({ type: "mysql", url, poolSize, driver: require("mysql2") }).initialize();
  const run = (on, sql) => on.query(sql);
  return { database, close: () => database.destroy(), transaction: (work) => database.transaction(work), run, insert: (on, ...row) => run(on, insertion(...row)) };
}

/** `connection` is a pg.Pool or its options. */
export function prismaClient(connection, transactionOptions = { maxWait: 120_000, timeout: 120_000 }) {
  const [{ PrismaPg }, { PrismaClient }] = [require("@prisma/adapter-pg"), require("./prisma/generated")];
  return new PrismaClient({ adapter: new PrismaPg(connection), transactionOptions });
}

function prisma(connection) {
  const database = prismaClient(connection);
  return {
    database,
    close: () => database.$disconnect().then(() => connection.end?.()),
    transaction: (work) => database.$transaction(work),
    run: (on, sql) => on.$executeRawUnsafe(sql),
    insert: (on, run, note) => on.item.create({ data: { run, note } }),
    // Prisma sends this in one batch with the transactions of other requests.
    read: () => database.item.findUnique({ where: { id: 1 } }),
  };
}

export const STACKS = {
  "postgres.js": postgresJs,
  prisma: (connectionString, max) => prisma({ connectionString, max }),
  "prisma-own-pool": (connectionString, max) => prisma(new (require("pg").Pool)({ connectionString, max })),
  mysql2,
  "mysql2-knex": knexOnMySql,
  "mysql2-sequelize": sequelizeOnMySql,
  "mysql2-typeorm": typeormOnMySql,
};
