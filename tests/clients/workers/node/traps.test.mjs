// The ways in which Node and node-postgres could lose a claim, or give it to another request. test_node.py provides the database.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { createRequire } from "node:module";
import { afterEach, beforeEach, test } from "node:test";
import { detach, fences, FencingError, isLostOwnership, LostOwnership, NotAcquired, NothingChecked, propagate, withClaim } from "fencedlock";
import { loseOwnership } from "fencedlock/testing";
import { Redis } from "ioredis";
import createKnex from "knex";
import pg from "pg";
import copyStreams from "pg-copy-streams";
import Cursor from "pg-cursor";
import QueryStream from "pg-query-stream";
import Redlock, { ExecutionError } from "redlock";
import { DataTypes, Sequelize } from "sequelize";

const require = createRequire(import.meta.url);
const connectionString = process.env.DATABASE_URL;
const REPORT = "test/report";
const CLAIM = "select coalesce(current_setting('fencedlock.claim', true), '') as claim";
const INSERT = "insert into items (run, note) values ($1, $2)";
const free = () => ({ release() {} });
const claimOf = (number) => `test/lease=${number}@worker`;

let key, admin, pool, closers;

beforeEach(() => {
  key = randomUUID();
  admin = new pg.Pool({ connectionString });
  pool = new pg.Pool({ connectionString, max: 1 });
  closers = [() => admin.end(), () => pool.end()];
  fences(pool);
});
afterEach(() => Promise.all(closers.map((close) => close())));

const hold = (work, database = pool) => fences(database).hold(REPORT, key, free, work);
/** For work that survives a takeover. The hold then reports the loss at its end. */
const lostHold = (...args) => assert.rejects(hold(...args), { name: "LostOwnership", message: /was lost before it ended/ });
const outside = (text, values) => detach(async () => (await admin.query({ text, values, rowMode: "array" })).rows);
const rows = () => outside("select note, claim from items where run = $1 order by id", [key]);
const takeOver = (name = REPORT) => outside("select fencedlock.take_key($1, fencedlock.ticket($1), $2)", [name, key]);
const threeRows = () => `insert into items (run, note) select '${key}', 'row' from generate_series(1, 3) returning note`;

async function connect(options) {
  const client = new pg.Client({ connectionString, ...options });
  await client.connect();
  closers.push(() => client.end());
  return client;
}

function knex(options) {
  const database = createKnex({ client: "pg", connection: connectionString, pool: { min: 0, max: 1 }, ...options });
  closers.push(() => database.destroy());
  return database;
}

function sequelize() {
  const database = new Sequelize(connectionString, { logging: false, pool: { max: 1 } });
  closers.push(() => database.close());
  return [database, database.define("item", { run: DataTypes.TEXT, note: DataTypes.TEXT }, { timestamps: false })];
}

/** Starts 12 requests at once, every third without a claim. Each writes its own claim as the note. */
async function assertOwnClaims(write, writesEach = 1) {
  await Promise.all(Array.from({ length: 12 }, (_, n) => (n % 3 === 2 ? write("") : withClaim(claimOf(n), () => write(claimOf(n))))));
  const written = await rows();
  assert.equal(written.length, 12 * writesEach);
  for (const [note, claim] of written) assert.equal(claim, note);
}

const withCallback = (start) => new Promise((resolve, reject) => start((error, result) => (error ? reject(error) : resolve(result))));

test("CommonJS and ES modules share one instance", () => {
  assert.equal(require("fencedlock").LostOwnership, LostOwnership);
  assert.equal(require("fencedlock/testing").loseOwnership, loseOwnership);
});

test("the waiters of a pool keep their own claims", async () => {
  await assertOwnClaims(async (note) => {
    await pool.query(INSERT, [key, note]);
    await withCallback((done) => pool.query(INSERT, [key, note], () => pool.query({ text: INSERT, values: [key, note] }, done)));
    await withCallback((done) =>
      pool.connect((_, client, release) => client.query(INSERT, [key, note], () => client.query(INSERT, [key, note], (error) => done(release(error))))),
    );
  }, 5);
});

test("the defect twin: a pool that is not instrumented swaps the claims", async () => {
  const path = require.resolve("pg-pool", { paths: [require.resolve("pg")] });
  delete require.cache[path];
  const bare = new (require(path))({ connectionString, max: 1 }, pg.Client);
  closers.push(() => bare.end());
  await assert.rejects(assertOwnClaims((note) => bare.query(INSERT, [key, note])), { operator: "strictEqual", expected: claimOf(1) });
});

test("the waiters of Knex keep their own claims", async () => {
  const database = knex();
  await assertOwnClaims(async (note) => {
    await database("items").insert({ run: key, note });
    await database.transaction((outer) => outer.transaction((inner) => inner("items").insert({ run: key, note })));
  }, 2);
});

test("the waiters of Sequelize keep their own claims", async () => {
  const [database, Item] = sequelize();
  await assertOwnClaims(async (note) => {
    await Item.create({ run: key, note });
    await database.transaction({ isolationLevel: "REPEATABLE READ" }, (transaction) => Item.bulkCreate([{ run: key, note }], { transaction }));
  }, 2);
});

for (const pipeline of [false, true]) {
  test(`queries that share a client keep their claims, order and values (pipeline: ${pipeline})`, async () => {
    const client = await connect({ pipeline });
    await assertOwnClaims((note) => client.query(INSERT, [key, note]));
    key = randomUUID();
    const values = [key, "second"];
    const results = await Promise.allSettled([
      client.query(INSERT, [key, "first"]),
      withClaim(claimOf(1), () => client.query(INSERT, values)),
      (values[1] = "changed"),
      withClaim(claimOf(2), () => client.query("select 1 / 0")),
      client.query(INSERT, [key, "last"]),
    ]);
    assert.equal(results[3].reason.code, "22012");
    assert.deepEqual(await rows(), [["first", ""], ["second", claimOf(1)], ["last", ""]]);
  });

  test(`a transaction that was not awaited is not committed early (pipeline: ${pipeline})`, async () => {
    const client = await connect({ pipeline });
    await Promise.all([client.query("begin"), withClaim(claimOf(1), () => client.query(INSERT, [key, "undone"])), client.query("rollback")]);
    assert.deepEqual(await rows(), []);
  });
}

test("in pipeline mode, end() lets earlier queries finish", async () => {
  const client = await connect({ pipeline: true });
  await withClaim(claimOf(1), () => Promise.all([client.query(INSERT, [key, "a"]), client.query(INSERT, [key, "b"]), client.end()]));
  assert.equal((await rows()).length, 2);
});

test("a connection does not keep the claim under which it was opened", async () => {
  const hook = once(pool.on("connect", (client) => client.query(CLAIM, (_, result) => pool.emit("hook", result.rows[0].claim))), "hook");
  await withClaim(claimOf(1), () => pool.query("select"));
  assert.deepEqual(await hook, [""]);

  const client = await withClaim(claimOf(1), connect);
  const result = await withCallback((done) => client.query(new pg.Query("select")).on("end", () => pool.query(CLAIM, done)));
  assert.equal(result.rows[0].claim, "");
});

test("a listener has the claims of the emitter, unless it is propagated", async () => {
  const events = new EventEmitter();
  const writes = [];
  withClaim(claimOf(1), () => {
    events.on("job", () => writes.push(pool.query(INSERT, [key, "plain"])));
    events.on("job", propagate(() => writes.push(pool.query(INSERT, [key, "propagated"]))));
  });
  events.emit("job");
  await Promise.all(writes);
  assert.deepEqual(await rows(), [["plain", ""], ["propagated", claimOf(1)]]);
});

const readers = {
  async cursor(client, sql) {
    const cursor = client.query(new Cursor(sql));
    try {
      while ((await cursor.read(2)).length > 0);
    } finally {
      await cursor.close();
    }
  },
  async "cursor that is closed early"(client, sql) {
    const cursor = client.query(new Cursor(sql));
    await cursor.read(1);
    await cursor.close();
  },
  stream: (client, sql) => client.query(new QueryStream(sql, [], { batchSize: 2 })).toArray(),
  "pg.Query with events": (client, sql) => once(client.query(new pg.Query(sql)), "end"),
  "pg.Query with a callback": (client, sql) => withCallback((done) => client.query(new pg.Query(sql), done)),
  "query with the option rows": (client, text) => client.query({ text, rows: 2 }),
};

for (const [name, read] of Object.entries(readers)) {
  test(`a ${name} has committed when it ends, and reports a refusal, also during the commit`, async () => {
    const client = await connect();
    await lostHold(async ({ claim }) => {
      await read(client, threeRows());
      assert.equal(client.getTransactionStatus(), "I");
      await takeOver();
      await assert.rejects(read(client, threeRows()), LostOwnership);
      await assert.rejects(read(client, `insert into deferred select '${key}' from generate_series(1, 3) returning run`), LostOwnership);
      assert.deepEqual(await rows(), Array(3).fill(["row", claim]));
    });
    assert.equal((await client.query(CLAIM)).rows[0].claim, "");
  });
}

test("a cursor that is closed at once leaves the client usable", async () => {
  const client = await connect();
  await hold(() => client.query(new Cursor("select 1")).close());
  assert.equal((await client.query(CLAIM)).rows[0].claim, "");
});

test("the callbacks of cursors and streams run with the claims of their caller", async () => {
  const client = await connect();
  const cursor = client.query(new Cursor("select 1"));
  await withClaim(claimOf(1), async () => {
    await withCallback((done) => cursor.read(2, () => pool.query(INSERT, [key, "cursor"], done)));
    await withCallback((done) => client.query(new QueryStream("select 1")).on("data", () => pool.query(INSERT, [key, "stream"], done)));
  });
  assert.deepEqual(await rows(), [["cursor", claimOf(1)], ["stream", claimOf(1)]]);
});

test("COPY TO and a stream of Knex carry the claim", async () => {
  const client = await connect();
  await hold(async ({ claim }) => {
    assert.equal((await client.query(copyStreams.to(`copy (${CLAIM}) to stdout`)).toArray()).join(""), `${claim}\n`);
    assert.deepEqual(await knex().raw(CLAIM).stream().toArray(), [{ claim }]);
    await client.query("select");
  });
});

test("a transaction that begins in a hold keeps the claim for statements that have lost their context", async () => {
  const client = await connect();
  for (const statements of [["begin isolation level serializable"], ["START TRANSACTION;", "commit and chain"], ["begin; savepoint s", "rollback to s"]]) {
    await withClaim(claimOf(1), async () => {
      for (const sql of statements) await client.query(sql);
    });
    assert.equal((await client.query(CLAIM)).rows[0].claim, claimOf(1));
    await client.query("commit");
    assert.equal((await client.query(CLAIM)).rows[0].claim, "");
  }
});

test("a statement from another hold keeps the claims with which its transaction began, and those of running holds", async () => {
  const client = await connect();
  const fromOtherHold = () => detach(() => withClaim(claimOf(1), () => client.query(INSERT, [key, "stale"])));
  await hold(() => client.query("begin"));
  await takeOver();
  await assert.rejects(fromOtherHold(), LostOwnership);
  await client.query("rollback; begin");
  await assert.rejects(hold(() => client.query("select").then(() => takeOver()).then(fromOtherHold)), LostOwnership);
  await client.query("rollback");
  assert.deepEqual(await rows(), []);
});

test("a COMMIT in a hold carries the claim for deferred triggers", async () => {
  const client = await connect();
  await client.query(`begin; insert into deferred values ('${key}')`);
  await assert.rejects(hold(() => takeOver().then(() => client.query("commit"))), LostOwnership);
  assert.deepEqual(await rows(), []);
});

test("a COMMIT after an inner hold keeps that claim for deferred triggers", async () => {
  const client = await connect();
  await withClaim(claimOf(1), async () => {
    await client.query("begin");
    await hold(() => client.query(`insert into deferred values ('${key}')`));
    await takeOver();
    await assert.rejects(client.query("commit"), LostOwnership);
  });
  assert.deepEqual(await rows(), []);
});

const committers = {
  "in the last hold": (client) => withClaim(claimOf(1), () => client.query("commit")),
  "after the holds": (client) => client.query("commit"),
};

for (const [name, commit] of Object.entries(committers)) {
  test(`a COMMIT ${name} carries the claim of every hold for deferred triggers`, async () => {
    const client = await connect();
    async function write() {
      await client.query("begin");
      const first = await hold(({ claim }) => client.query(`insert into deferred values ('${key}')`).then(() => claim));
      await withClaim(claimOf(1), async () => {
        await client.query("savepoint s; rollback to s");
        assert.equal((await client.query(CLAIM)).rows[0].claim, claimOf(1));
      });
      return first;
    }
    const first = await write();
    await commit(client);
    await write();
    await takeOver();
    await assert.rejects(commit(client), LostOwnership);
    assert.deepEqual(await rows(), [["deferred", `${first}\n${claimOf(1)}`]]);
  });
}

test("a statement after several holds carries all their claims, and the next transaction carries none", async () => {
  const client = await connect();
  for (const restart of ["commit and chain", "rollback and chain", "commit; begin", "rollback; begin"]) {
    await client.query("begin");
    for (const number of [1, 2]) await withClaim(claimOf(number), () => client.query("select"));
    assert.equal((await client.query(CLAIM)).rows[0].claim, `${claimOf(1)}\n${claimOf(2)}`);
    await client.query(restart);
    assert.equal((await client.query(CLAIM)).rows[0].claim, "", restart);
    await client.query("rollback");
  }
});

test("one string may begin and end a transaction, but nothing may follow its end", async () => {
  const client = await connect();
  const insert = (note) => `insert into items (run, note) values ('${key}', '${note}')`;
  await hold(async ({ claim }) => {
    assert.equal((await client.query(`begin; ${insert("committed")}; commit`)).length, 3);
    await client.query(`begin; ${insert("undone")}`);
    await client.query("rollback");
    await assert.rejects(client.query("begin; select 1 / 0; commit"), { code: "22012" });
    await client.query("rollback");
    const body = "create function pg_temp.one() returns int begin atomic select 1; end";
    await client.query(`${body}; drop function pg_temp.one; ${insert("after a function")}`);
    for (const ending of ["end", "commit", "abort", "prepare transaction 'x'", `${body}; end`, String.raw`select '\'; /* ; */ -- d${"\n"} end`]) {
      await assert.rejects(client.query(`${ending}; ${insert("unfenced")}`), /would lose the claim/);
    }
    assert.equal(client.getTransactionStatus(), "I");
    assert.deepEqual(await rows(), [["committed", claim], ["after a function", claim]]);
  });
});

test("text that only looks like BEGIN or COMMIT does not leave the library's transaction open", async () => {
  const client = await connect();
  for (const note of ["a; begin", "a; commit"]) {
    await withClaim(claimOf(1), () => client.query(`insert into items (run, note) values (rtrim('${key}', '\\'), '${note}')`));
    assert.deepEqual((await rows()).at(-1), [note, claimOf(1)]);
  }
});

test("a query object may have getters, or only the name of a prepared statement", async () => {
  class Template {
    values = [key, "template"];
    get text() {
      return INSERT;
    }
  }
  const client = await connect();
  await withClaim(claimOf(1), async () => {
    await client.query(new Template());
    await client.query({ name: "insert", text: INSERT }, [key, "prepared"]);
    await client.query({ name: "insert" }, [key, "by name"]);
  });
  assert.deepEqual(await rows(), ["template", "prepared", "by name"].map((note) => [note, claimOf(1)]));
});

test("after a query timeout, the client is not left in the library's transaction", async () => {
  const [blocker, client] = [await connect(), await connect()];
  await blocker.query(`select pg_advisory_lock(hashtext('${key}'))`);
  await client.query("select");
  await assert.rejects(withClaim(claimOf(1), () => client.query({ text: `select pg_advisory_xact_lock(hashtext('${key}'))`, query_timeout: 50 })), /timeout/);
  await blocker.query("select pg_advisory_unlock_all()");
  // On a slow machine, BEGIN may time out instead, and the rollback then succeeds.
  const outcome = await client.query(CLAIM).then(({ rows }) => rows[0].claim, (error) => error.message);
  assert.match(outcome, /^$|not queryable/);
});

test("a takeover that terminates a stalled transaction does not end the process", async () => {
  const client = await connect();
  const work = async () => {
    await client.query("begin");
    await client.query(INSERT, [key, "stalled"]);
    await Promise.all([new Promise((resolve) => client.on("end", resolve)), takeOver("test/impatient")]);
    await assert.rejects(client.query("commit"), /not queryable/);
  };
  await assert.rejects(fences(pool).hold("test/impatient", key, free, work), LostOwnership);
  const other = await connect();
  await hold(() => other.query("select"));
  assert.equal(other.listenerCount("error"), 0, "outside such a transaction, errors are the application's to handle");
});

test("a query builder that the work only returns is fenced", async () => {
  const database = knex();
  let claim;
  await hold((held) => ((claim = held.claim), database("items").insert({ run: key, note: "lazy" })), database);
  assert.deepEqual(await rows(), [["lazy", claim]]);
});

test("a hold unwraps a refusal from the error of an ORM", async () => {
  const [database, Item] = sequelize();
  const work = async () => {
    await takeOver();
    await assert.rejects(Item.create({ run: key }), (error) => !(error instanceof LostOwnership) && isLostOwnership(error));
    await Promise.any([Item.create({ run: key })]);
  };
  await assert.rejects(hold(work, database), { name: "LostOwnership", code: "FL002" });
  assert.equal(isLostOwnership(new Error("FL002")), false);
});

test("a lock with owned() is kept while a contended take is repeated", async () => {
  for (const isOwned of [true, false]) {
    const calls = [];
    const acquire = async () => {
      if (calls.push("acquire") > 1) return null;
      await takeOver();
      return { owned: () => isOwned, unlock: () => calls.push("unlock") };
    };
    const held = fences(pool).hold(REPORT, key, acquire, () => calls.push("work"));
    await (isOwned ? held : assert.rejects(held, NotAcquired));
    assert.deepEqual(calls, isOwned ? ["acquire", "work", "unlock"] : ["acquire", "unlock", "acquire"]);
  }
});

test("a lock may return a function that releases it, and its own errors reach the caller", async () => {
  const calls = [];
  await fences(pool).hold(REPORT, key, async () => () => calls.push("unlock"), () => calls.push("work"));
  assert.deepEqual(calls, ["work", "unlock"]);
  const busy = new RangeError("busy");
  for (const lock of [() => Promise.reject(busy), { around: () => Promise.reject(busy) }]) {
    await assert.rejects(fences(pool).hold(REPORT, key, lock, assert.fail), (error) => error === busy);
  }
  for (const lock of [() => {}, { around() {} }]) await assert.rejects(fences(pool).hold(REPORT, key, lock, assert.fail), NotAcquired);
});

test("Redlock's using() holds the lock around the work, and passes its signal", async () => {
  const redis = new Redis(Number(process.env.REDIS_PORT), "127.0.0.1");
  closers.push(() => redis.quit());
  const redlock = new Redlock([redis], { retryCount: 0 });
  const holdUsing = (work) => fences(pool).hold(REPORT, key, { around: (run) => redlock.using([key], 600_000, run) }, work);
  const claim = await holdUsing(async (held, signal) => {
    assert.equal(signal.aborted, false);
    await assert.rejects(detach(() => holdUsing(assert.fail)), ExecutionError);
    await pool.query(INSERT, [key, "owner"]);
    return held.claim;
  });
  // The release of the expired lock fails too.
  await assert.rejects(holdUsing(() => redis.del(key).then(() => takeOver()).then(() => pool.query(INSERT, [key, "stale"]))), LostOwnership);
  await assert.rejects(holdUsing(() => redis.del(key)), ExecutionError);
  assert.deepEqual(await rows(), [["owner", claim]]);
});

test("a lock with a callback is acquired again after a contended take, and does not see that as finished work", async () => {
  const calls = [];
  const around = async (run) => {
    if (calls.length === 0) await takeOver();
    await run().then(() => calls.push("completed"), () => calls.push("failed"));
  };
  await fences(pool).hold(REPORT, key, { around }, () => calls.push("work"));
  assert.deepEqual(calls, ["failed", "work", "completed"]);
});

test("a lock with a callback can neither hide a refusal, repeat the work, nor change its claims", async () => {
  const holdAround = (around, work) => fences(pool).hold(REPORT, key, { around }, work);
  let attempts = 0;
  const stale = () => takeOver().then(() => pool.query(INSERT, [key, `attempt ${++attempts}`]));
  await assert.rejects(holdAround((run) => run().catch(run).catch(() => {}), stale), LostOwnership);
  assert.equal(attempts, 1);

  const claim = await holdAround((run) => withClaim(claimOf(1), run), (held) => pool.query(INSERT, [key, "own"]).then(() => held.claim));
  assert.deepEqual(await rows(), [["own", claim]]);

  let late;
  await assert.rejects(holdAround((run) => void (late = run), assert.fail), NotAcquired);
  await assert.rejects(late(), /after it had returned/);
});

test("a lock with a callback passes an ordered token", async () => {
  const [[token, epoch]] = await outside("select nextval('tokens'), fencedlock.floor('test/ordered') + currval('tokens')");
  assert.match(await fences(pool).holdOrdered("test/ordered", { around: (run) => run(token) }, ({ claim }) => claim), new RegExp(`^test/ordered=${epoch}@`));
});

test("with requireCheck, a hold fails unless a statement has carried its claim", async () => {
  const strict = (work) => fences(pool, { requireCheck: true }).hold(REPORT, key, free, work, { reentrant: true });
  await assert.rejects(strict(({ extend }) => extend().then(() => outside("select"))), NothingChecked);
  await assert.rejects(strict(() => Promise.reject(new RangeError())), RangeError);
  await strict(() => strict(() => {}).then(() => pool.query("select")));
  await strict(() => withClaim(claimOf(1), () => pool.query("select")));
});

test("check also works on a client of node-postgres", async () => {
  const client = await connect();
  const claim = await hold(async (held) => {
    await assert.rejects(held.check((sql) => pool.query(sql)), /needs an open transaction/);
    await detach(() => client.query("begin").then(() => held.check((sql) => client.query(sql))));
    return held.claim;
  });
  await client.query(INSERT, [key, "late"]);
  await client.query("commit");
  assert.deepEqual(await rows(), [["late", claim]]);
});

test("bursts of holds on a full pool share at most five connections, which have the pool's hooks and are closed with it", async () => {
  const full = new pg.Pool({ connectionString, max: 1 });
  const occupied = await full.connect();
  const ends = [];
  full.on("connect", (client) => ends.push(once(client, "end")));
  const burst = () => Promise.all(Array.from({ length: 40 }, (_, number) => fences(full).hold(REPORT, `${key}-${number}`, free, () => occupied.query("select"))));

  await burst();
  await burst();
  occupied.release();
  await full.end();

  assert.equal(ends.length, 5);
  await Promise.all(ends);
});

test("a spare connection that the server has closed is replaced", async () => {
  const occupied = await pool.connect();
  const connecting = once(pool, "connect");
  await hold(() => occupied.query("select"));
  const [spare] = await connecting;

  await Promise.all([new Promise((resolve) => spare.on("end", resolve)), outside("select pg_terminate_backend($1)", [spare.processID])]);
  await hold(() => occupied.query("select")).finally(() => occupied.release());
});

test("a statement that shares a round trip with its claim has the result and the errors that it has alone", async () => {
  const client = await connect();
  const queries = [
    () => client.query("select 1 as one union all select 2"),
    () => client.query({ text: "select $1::int", values: [7], rowMode: "array" }),
    () => client.query("update items set note = '' where id < 0;"),
    () => client.query("select 1; select 2").then((results) => results[1]),
    () => client.query({ name: "broken", text: "select missing" }),
    () => client.query("select $1", [{ toPostgres: () => assert.fail("cannot be sent") }]),
  ];
  async function outcomes() {
    const found = [];
    for (const query of queries) found.push(await query().then(({ command, rowCount, rows }) => ({ command, rowCount, rows }), ({ message }) => message));
    return found;
  }

  const alone = await outcomes();
  assert.deepEqual(await hold(outcomes), alone);
  assert.equal((await client.query(CLAIM)).rows[0].claim, "");
});

test("outside a hold, node-postgres gets each query as it is, and its errors are its own", async () => {
  class Template {
    text = "select 1";
    get rowMode() {
      return "array";
    }
  }
  const client = await connect();
  const holdOff = (work) => fences(pool, { fencing: "off" }).hold("test/unguarded", key, free, work);
  for (const around of [(work) => work(), holdOff]) {
    assert.deepEqual((await around(() => withCallback((done) => client.query(new Template(), done)))).rows, [[1]]);
    await around(() => assert.rejects(client.query("do $$ begin raise using errcode = 'FL002'; end $$"), pg.DatabaseError));
  }
});

test("a mock works only with fencing off", async () => {
  const deep = new Proxy(() => {}, { get: () => deep });
  for (const mock of [{ $transaction() {} }, { user: { findMany() {} } }, { $transaction() {}, _engineConfig: {} }, deep, undefined]) {
    const hold = (fencing) => fences(mock, { fencing }).hold(REPORT, key, () => () => {}, ({ check }) => check(assert.fail, () => 7));
    assert.equal(await hold("off"), 7);
    await fences(mock, { fencing: "off" }).install(REPORT);
    await assert.rejects(hold("on"), /a mock cannot be fenced/);
  }
  await assert.rejects(fences(await connect(), { fencing: "off" }).hold(REPORT, key, assert.fail, assert.fail), /needs a pg.Pool/);
});

test("a set-up that cannot be fenced fails the hold before the lock is acquired", async () => {
  const attempt = (database, options) => fences(database, options).hold(REPORT, key, assert.fail, assert.fail);
  await assert.rejects(attempt(await connect()), /needs a pg.Pool/);
  await knex().transaction((transaction) => assert.rejects(attempt(transaction), /needs a pg.Pool/));
  await assert.rejects(attempt(new Sequelize({ dialect: "mariadb", dialectModule: {} }), { fencing: "off" }), /neither fence mariadb nor check/);

  await pool.query("begin");
  await assert.rejects(attempt(pool), /client with an open one/);
  await pool.query("rollback");

  const path = require.resolve("pg/lib/client.js");
  delete require.cache[path];
  const foreign = new pg.Pool({ connectionString, Client: require(path) });
  closers.push(() => foreign.end());
  await assert.rejects(attempt(foreign), /another copy of pg/);
});

test("with takePool, the application's database is checked too, and without a connection", async () => {
  const attempt = (database, lock, options) => fences(database, { takePool: admin, ...options }).hold(REPORT, key, lock, () => 7);
  const path = require.resolve("pg/lib/client.js");
  delete require.cache[path];
  const copy = { ...pg, Client: require(path) };
  class Native {}
  const foreignKnex = knex();
  foreignKnex.client.driver = copy;

  for (const foreign of [new pg.Pool({ Client: copy.Client }), foreignKnex, new Sequelize(connectionString, { dialectModule: copy })]) {
    await assert.rejects(attempt(foreign, assert.fail), /another copy of pg/);
  }
  await assert.rejects(attempt(new pg.Pool({ Client: Native }), assert.fail), /pg-native/);
  const rustEngine = { _activeProvider: "postgresql", _engineConfig: {}, _engine: { name: "LibraryEngine" }, $transaction() {} };
  await assert.rejects(attempt(rustEngine, assert.fail), /Prisma without @prisma\/adapter-pg/);

  const occupied = await pool.connect();
  closers.push(() => occupied.release());
  let connections = 0;
  pool.on("connect", () => connections++);
  for (const database of [pool, knex(), sequelize()[0]]) assert.equal(await attempt(database, free), 7);
  assert.equal(connections, 0);
});

test("bad arguments are rejected", async () => {
  for (const badKey of [undefined, {}, 1.5, 2 ** 53]) await assert.rejects(fences(pool).hold(REPORT, badKey, free, assert.fail), TypeError);
  await assert.rejects(fences(pool).hold(REPORT, key, () => "OK", assert.fail), /release\(\) or unlock\(\)/);
  await assert.rejects(fences(pool).hold(REPORT, key, free(), assert.fail), /must be a function that acquires it/);
  await assert.rejects(withClaim("7", assert.fail), { name: "InvalidClaim", message: /not a claim/ });
  await assert.rejects(fences(pool, { fencing: false }).hold(REPORT, key, free, assert.fail), FencingError);
});

test("the option fencing applies unless the variable is set", async (context) => {
  context.mock.method(console, "warn", () => {});
  const claimWhenOff = (name) => fences(pool, { fencing: "off" }).hold(name, key, free, ({ claim }) => claim);
  assert.equal(await claimWhenOff("test/unguarded"), "");
  await assert.rejects(claimWhenOff(REPORT), /has an enforcing guard/);
  process.env.FENCEDLOCK_FENCING = "on";
  try {
    assert.match(await claimWhenOff(REPORT), /^test\/report=/);
  } finally {
    delete process.env.FENCEDLOCK_FENCING;
  }
});

test("the test helper fails a cursor, and lets a nested lock row be deleted", async () => {
  const client = await connect();
  await pool.query("insert into locks values ($1, 'node')", [key]);
  const row = () => ({ release: () => pool.query("delete from locks where key = $1", [key]) });
  const work = () => fences(pool).hold(REPORT, `${key}-inner`, row, () => readers.cursor(client, threeRows()));
  await loseOwnership(REPORT, key, () => assert.rejects(hold(work), /a test made this hold/));
  assert.deepEqual([await rows(), await outside("select from locks where key = $1", [key])], [[], []]);
});

test("an exception in a query's callback is uncaught, and later queries still run", () => {
  const script = `
    const client = new (require("pg").Client)(process.env.DATABASE_URL);
    process.on("uncaughtException", (error) => console.log(error.message));
    require("fencedlock").install();
    client.connect();
    client.query("select", () => { throw new Error("thrown"); });
    client.query(${JSON.stringify(CLAIM)}).then(({ rows }) => { console.log(rows[0].claim); client.end(); });`;
  const output = execFileSync(process.execPath, ["-e", script], { env: { ...process.env, FENCEDLOCK_CLAIM: claimOf(1) }, encoding: "utf8" });
  assert.equal(output, `thrown\n${claimOf(1)}\n`);
});
