// When node-postgres calls `enter`, beyond the shared scenarios. test_node.py provides a database whose guard has no triggers.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { afterEach, beforeEach, test } from "node:test";
import { detach, fences, isLostOwnership, LostOwnership, NothingChecked } from "fencedlock";
import createKnex from "knex";
import pg from "pg";
import Cursor from "pg-cursor";
import { Sequelize } from "sequelize";

const connectionString = process.env.DATABASE_URL;
const REPORT = "test/report";
const free = () => () => {};

let key, pool, client, closers;

beforeEach(async () => {
  key = randomUUID();
  pool = new pg.Pool({ connectionString });
  fences(pool);
  client = new pg.Client({ connectionString });
  await client.connect();
  closers = [() => pool.end(), () => client.end()];
});
afterEach(() => Promise.all(closers.map((close) => close())));

const hold = (work, options, ofKey = key) => fences(pool, options).hold(REPORT, ofKey, free, work);
/** For work that survives a takeover. The hold then reports the loss at its end. */
const lostHold = (...args) => assert.rejects(hold(...args), { name: "LostOwnership", message: /was lost before it ended/ });
const outside = (text, values) => detach(async () => (await pool.query({ text, values, rowMode: "array" })).rows);
const notes = async () => (await outside("select note from items where run = $1 order by id", [key])).flat();
const takeOver = () => outside("select fencedlock.take_checked($1, fencedlock.ticket($1), $2)", [REPORT, key]);
const insertion = (note) => `insert into items (run, note) values ('${key}', '${note}')`;

test("a transaction enters once, and again only after a rollback to a savepoint", async () => {
  await hold(() => client.query("select"));
  const sent = [];
  for (const method of ["query", "parse"]) {
    const send = client.connection[method].bind(client.connection);
    client.connection[method] = (message) => (sent.push(message.text ?? message), send(message));
  }

  const statements = ["begin", "lock items in row share mode", "savepoint s", "select 1", "select 2", "rollback to s", "select 3", "commit"];
  await hold(async () => {
    for (const sql of statements) await client.query(sql);
  });
  assert.deepEqual(sent.map((text) => (text.includes(':enter"(') ? "enter" : text)), statements.flatMap((sql) => (/select [13]/.test(sql) ? ["enter", sql] : [sql])));
});

test("a prepared statement whose first execution is refused works for the next owner", async () => {
  const prepared = { name: "insertion", text: insertion("prepared") };
  await assert.rejects(hold(() => takeOver().then(() => client.query(prepared))), LostOwnership);
  await hold(() => client.query(prepared).then(() => client.query(prepared)));
  await assert.rejects(hold(() => takeOver().then(() => client.query(prepared))), LostOwnership);
  assert.deepEqual(await notes(), ["prepared", "prepared"]);
});

test("a prepared statement stays usable after a hold has run it by its name alone", async () => {
  const prepared = { name: "insertion", text: insertion("prepared") };
  await client.query(prepared);
  await hold(() => client.query({ name: prepared.name, values: [] }));
  await client.query(prepared);
  assert.deepEqual(await notes(), ["prepared", "prepared", "prepared"]);
});

test("a transaction that began in a hold enters with its claim, whichever context continues it", async () => {
  for (const around of [detach, (send) => detach(() => hold(send, {}, `${key}-2`))]) {
    await lostHold(async () => {
      await client.query("begin");
      await takeOver();
      await assert.rejects(around(() => client.query(insertion("stale"))), LostOwnership);
    });
    await client.query("rollback");
  }
  assert.deepEqual(await notes(), []);
});

test("after the hold, no text may continue past the end of the check", async () => {
  await client.query("begin; savepoint s");
  await hold(() => client.query("delete from items where id < 0"));
  await assert.rejects(client.query(`rollback to s; ${insertion("unchecked")}`), /would lose the claim/);
  await client.query("commit");
  assert.deepEqual(await notes(), []);
});

function knex() {
  const database = createKnex({ client: "pg", connection: connectionString, pool: { min: 0, max: 1 } });
  closers.push(() => database.destroy());
  fences(database);
  return database;
}

test("a connection that a former owner's query opens is prepared without its claim, so the next request does not fail", async () => {
  const [database, sequelize] = [knex(), new Sequelize(connectionString, { logging: false, pool: { max: 1 } })];
  closers.push(() => sequelize.close());
  fences(sequelize);
  for (const write of [async (note) => await database.raw(insertion(note)), (note) => sequelize.query(insertion(note))]) {
    await lostHold(() => takeOver().then(() => Promise.all([assert.rejects(write("stale"), isLostOwnership), detach(() => write("web"))])));
  }
  assert.deepEqual(await notes(), ["web", "web"]);
});

test("a write that waits for a connection when the work returns stays checked", async () => {
  const [small, database, sequelize] = [new pg.Pool({ connectionString, max: 1 }), knex(), new Sequelize(connectionString, { logging: false, pool: { max: 1 } })];
  closers.push(() => small.end(), () => sequelize.close());
  fences(sequelize);
  const occupyPool = () => small.connect().then((occupied) => () => occupied.release());
  const occupyWithTransaction = (of) => () => of.transaction().then((transaction) => () => transaction.rollback());
  const stacks = [
    [occupyPool, (sql) => small.query(sql)],
    [occupyPool, (sql) => small.connect().then((own) => own.query(sql).finally(() => own.release()))],
    [occupyWithTransaction(database), async (sql) => await database.raw(sql)],
    [occupyWithTransaction(sequelize), (sql) => sequelize.query(sql)],
  ];

  for (const [occupy, send] of stacks) {
    const vacate = await occupy();
    let abandoned;
    await hold(async () => {
      abandoned = Promise.allSettled([send(insertion("stale"))]);
      await client.query("select");
    }).then(takeOver).finally(vacate);
    assert.ok(isLostOwnership((await abandoned)[0].reason), String(send));

    let resume, released;
    await hold(async () => {
      await send("select 1");
      released = new Promise((resolve) => (resume = resolve)).then(() => send(insertion("released")));
    });
    await takeOver();
    resume();
    await released;
  }
  assert.deepEqual(await notes(), stacks.map(() => "released"));
});

test("a refused COMMIT ends its transaction, so the next user of the connection does not fail", async () => {
  const database = knex();
  await assert.rejects(hold(() => takeOver().then(() => database.transaction(async () => {}))), LostOwnership);
  await database.raw(insertion("web"));
  assert.deepEqual(await notes(), ["web"]);
});

test("one string may set the isolation level and continue", async () => {
  const show = "select current_setting('transaction_isolation') as level";
  await hold(async () => {
    assert.equal((await client.query(`begin isolation level repeatable read; ${show}; commit`))[1].rows[0].level, "repeatable read");
    await client.query("begin");
    assert.equal((await client.query(`set transaction isolation level serializable; ${show}`))[1].rows[0].level, "serializable");
    await client.query("commit");
  });
});

test("a former owner's cursor is refused", async () => {
  await assert.rejects(hold(() => takeOver().then(() => client.query(new Cursor(`${insertion("stale")} returning note`)).read(1))), LostOwnership);
  await client.query(insertion("web"));
  assert.deepEqual(await notes(), ["web"]);
});

test("a database without a guard works inside a hold, is reported, and does not count as checked", async (context) => {
  const warn = context.mock.method(console, "warn", () => {});
  const other = new pg.Pool({ connectionString: connectionString.replace("/checked", "/postgres") });
  closers.push(() => other.end());
  await assert.rejects(hold(() => other.query("select").then(() => other.query("select")), { requireCheck: true }), NothingChecked);
  assert.deepEqual(warn.mock.calls.map(({ arguments: [text] }) => text.includes("a database without a guard")), [true]);
});
