// Contention, re-entry and abandoned work in Node's asynchronous context. test_node.py provides a database whose guard has no triggers, and Redis.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, beforeEach, test } from "node:test";
import { detach, fences, LostOwnership } from "fencedlock";
import { Redis } from "ioredis";
import pg from "pg";
import postgres from "postgres";
import Redlock from "redlock";

const REPORT = "test/report";
const free = () => () => {};

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const redis = new Redis(Number(process.env.REDIS_PORT), "127.0.0.1");
after(() => Promise.all([pool.end(), redis.quit()]));

let key;

beforeEach(async () => {
  key = randomUUID();
  await pool.query("insert into counters values ($1, 0)", [key]);
});

const hold = (lock, work, options) => fences(pool).hold(REPORT, key, lock, work, options);
const takeOver = () => detach(() => fences(pool).revoke(REPORT, key));
const takeWithoutHold = (ofKey) =>
  detach(async () => (await pool.query("select fencedlock.take_checked($1, fencedlock.ticket($1), $2) as claim", [REPORT, ofKey])).rows[0].claim);
const read = async () => (await pool.query("select n from counters where run = $1", [key])).rows[0].n;
const write = (n) => pool.query("update counters set n = $1 where run = $2", [n, key]);
const increment = async () => write((await read()) + 1);

function gate() {
  let open;
  const opened = new Promise((resolve) => (open = resolve));
  return { open, opened };
}

/** A lock that is granted in the order of its calls, and counts them. */
function fairLock() {
  let tail = Promise.resolve();
  const acquire = async () => {
    const [before, turn] = [tail, gate()];
    tail = turn.opened;
    acquire.calls++;
    await before;
    return turn.open;
  };
  return Object.assign(acquire, { calls: 0 });
}

function redlock() {
  const manager = new Redlock([redis], { retryCount: -1, retryDelay: 5, retryJitter: 5 });
  return () => manager.acquire([key], 600_000);
}

/** Each job starts a follow-up that takes the same lock, and does not await it. */
async function runJobsWithFollowUps(lock, options) {
  const followUps = [];
  const job = () => hold(lock, () => increment().then(() => void followUps.push(hold(lock, increment, options))), options);
  const worker = () => job().then(job).then(job);
  await Promise.all(Array.from({ length: 4 }, worker));
  await Promise.all(followUps);
}

for (const [name, options] of Object.entries({ undeclared: {}, "declared re-entrant": { reentrant: true } })) {
  test(`a follow-up that inherits the context waits for a contended lock that is ${name}`, async () => {
    await runJobsWithFollowUps(redlock(), options);
    assert.equal(await read(), 24);
  });
}

test("a waiting lock is acquired once for each hold", async () => {
  const lock = fairLock();
  await runJobsWithFollowUps(lock, { waits: true });
  assert.deepEqual([await read(), lock.calls], [24, 24]);
});

test("a Redlock counts as waiting only if it has waited, and the application does not deny it", async () => {
  async function acquisitions(mustWait, options) {
    const manager = new Redlock([redis], { retryCount: -1, retryDelay: 5, retryJitter: 0 });
    let count = 0;
    const acquire = async () => {
      if (++count === 1) {
        await takeOver();
        if (mustWait) await redis.set(key, "rival");
        if (mustWait) manager.once("error", () => redis.del(key));
      }
      return manager.acquire([key], 600_000);
    };
    await hold(acquire, increment, options);
    return count;
  }
  assert.deepEqual([await acquisitions(true), await acquisitions(false), await acquisitions(true, { waits: false })], [1, 2, 2]);
});

test("a re-entry that outlasts the outer hold stays checked", async () => {
  const [entered, resumed] = [gate(), gate()];
  let inner;
  await hold(free, () => {
    inner = hold(free, () => (entered.open(), resumed.opened.then(increment)), { reentrant: true });
    return entered.opened;
  });

  await takeOver();
  resumed.open();
  await assert.rejects(inner, LostOwnership);
});

test("the sibling of a rejected promise cannot overwrite the retry", async () => {
  const resumed = gate();
  let sibling;
  await assert.rejects(hold(free, () => Promise.all([(sibling = resumed.opened.then(() => write(1))), Promise.reject(new RangeError())])), RangeError);
  await hold(free, () => write(2));

  resumed.open();
  await assert.rejects(sibling, LostOwnership);
  assert.equal(await read(), 2);
});

for (const isRunning of [true, false]) {
  test(`a task ${isRunning ? "stays checked if its statement runs" : "is released if no statement runs"} when the work returns`, async () => {
    const [blocker, client, resumed] = [await pool.connect(), await pool.connect(), gate()];
    const statement = `select pg_advisory_xact_lock(hashtext('${key}'))`;
    if (isRunning) await blocker.query(`begin; ${statement}`);
    let task;
    await hold(free, async () => {
      const first = client.query(statement);
      task = first.then(() => resumed.opened).then(() => write(1));
      if (!isRunning) await first;
    });

    await blocker.query("rollback");
    await takeOver();
    resumed.open();
    const [{ reason }] = await Promise.allSettled([task]);
    for (const each of [blocker, client]) each.release();
    assert.deepEqual([reason?.name, await read()], isRunning ? ["LostOwnership", 0] : [undefined, 1]);
  });
}

test("a task stays checked if its statement of postgres.js waits for a connection when the work returns", async (context) => {
  const sql = postgres(process.env.DATABASE_URL, { max: 1 });
  context.after(() => sql.end());
  const [occupied, resumed] = [await sql.reserve(), gate()];
  const set = (n) => sql`update counters set n = ${n} where run = ${key}`;
  let task;
  await fences(sql).hold(REPORT, key, free, async () => {
    task = set(2).then(() => resumed.opened).then(() => set(3));
    await increment();
  });

  occupied.release();
  while ((await read()) !== 2);
  await takeOver();
  resumed.open();
  await assert.rejects(task, LostOwnership);
  assert.equal(await read(), 2);
});

test("a task stays checked if it is in a call of the ledger when the work returns", async (context) => {
  const admin = new pg.Client(process.env.ADMIN_URL);
  await admin.connect();
  context.after(() => admin.query(`drop schema "${key}" cascade`).finally(() => admin.end()));
  // These steps record nothing.
  await admin.query(`create schema "${key}"; grant usage on schema "${key}" to public;
    create function "${key}".stub_begin(text, text, interval, jsonb, out verdict text, out attempt int, out idempotency_key text, out answer text)
      language sql as $$ select 'send', 1, null, null $$;
    create function "${key}".stub_sent(text, int) returns int language sql as 'select 0';
    create function "${key}".stub_ended(text, int, text, text) returns int language sql as 'select 0'`);

  const [called, resumed] = [gate(), gate()];
  const call = () => (called.open(), resumed.opened.then(() => ({ state: "confirmed", answer: "" })));
  let task;
  await hold(free, () => {
    task = fences(pool).ledger(key, "stub").perform({ name: key }, call).then(() => write(1));
    return Promise.race([task, called.opened]);
  });
  await hold(free, () => write(2));

  resumed.open();
  await assert.rejects(task, LostOwnership);
  assert.equal(await read(), 2);
});

test("the time limit spares a direct connection of postgres.js to a slow server", async (context) => {
  const sql = postgres(process.env.DATABASE_URL, { connection: { application_name: key } });
  context.after(() => sql.end());
  const admin = new pg.Client(process.env.ADMIN_URL);
  await admin.connect();
  context.after(() => admin.end());
  const { rows } = await admin.query("select string_agg(oid::regclass::text, ', ') as names from pg_class where relnamespace = 'fencedlock'::regnamespace and relkind = 'r' and relname ~ 'keys$'");
  await admin.query(`begin; lock table ${rows[0].names} in share mode`);

  let isSettled = false;
  const holding = fences(sql).hold(REPORT, key, free, increment);
  holding.catch(() => {}).then(() => (isSettled = true));
  const waiting = "select from pg_stat_activity where application_name = $1 and state = 'active' and query_start < clock_timestamp() - interval '3 s'";
  while (!isSettled && (await pool.query(waiting, [key])).rowCount === 0);
  await admin.query("rollback");

  await holding;
  assert.equal(await read(), 1);
});

test("the loss has the release's error as its cause, and a lock with a callback does not see finished work", async () => {
  const expired = new RangeError("expired");
  await assert.rejects(hold(() => () => Promise.reject(expired), takeOver), { name: "LostOwnership", cause: expired });

  const seen = [];
  const around = (run) => run().catch((error) => seen.push(error.name)).then(() => Promise.reject(expired));
  await assert.rejects(hold({ around }, takeOver), { name: "LostOwnership", cause: expired });
  assert.deepEqual(seen, ["LostOwnership"]);
});

test("a shared lock is released without a take, and an exclusive one works", async () => {
  const claim = await hold({ around: (run) => run({ mode: "exclusive" }) }, async (held) => {
    let isReleased = false;
    const shared = { mode: "shared", release: () => (isReleased = true) };
    for (const lock of [() => shared, { around: (run) => run(shared) }]) await assert.rejects(hold(lock, assert.fail), /a shared lock has several owners at once/);
    assert.equal(isReleased, true);
    await increment();
    return held.claim;
  });
  assert.match(claim, /-checked$/);
});

test("a take that exceeds query_timeout leaves no busy connection in the pool", async (context) => {
  const impatient = new pg.Pool({ connectionString: process.env.DATABASE_URL, max: 1, query_timeout: 1500 });
  context.after(() => impatient.end());
  const former = await pool.connect();
  await former.query("begin");
  await former.query("select fencedlock.enter($1)", [await takeWithoutHold(key)]);

  await assert.rejects(fences(impatient).hold(REPORT, key, free, assert.fail), /Query read timeout/);
  const connections = impatient.totalCount;
  await former.query("rollback").finally(() => former.release());

  assert.equal(connections, 0);
});

test("takes that wait for a former owner do not delay the hold of another key", async () => {
  const full = new pg.Pool({ connectionString: process.env.DATABASE_URL, max: 1, application_name: key });
  const [occupied, former] = [await full.connect(), await pool.connect()];
  const holdOf = (ofKey) => fences(full).hold(REPORT, ofKey, free, increment);
  const keys = Array.from({ length: 5 }, (_, number) => `${key}-${number}`);
  const claims = await Promise.all(keys.map(takeWithoutHold));
  await former.query("begin");
  for (const claim of claims) await former.query("select fencedlock.enter($1)", [claim]);

  let finished = 0;
  const blocked = Promise.allSettled(keys.map((each) => holdOf(each).finally(() => finished++)));
  const waiting = "select from pg_stat_activity where application_name = $1 and wait_event_type in ('Lock', 'Timeout')";
  try {
    while ((await pool.query(waiting, [key])).rowCount < keys.length) assert.equal(finished, 0);
    await holdOf(key);
    assert.equal(finished, 0);
  } finally {
    await former.query("rollback").finally(() => former.release());
    await blocked;
    occupied.release();
    await full.end();
  }
  assert.deepEqual((await blocked).map(({ reason }) => reason), keys.map(() => undefined));
});

test("a key arrives unchanged, whichever characters it has", async () => {
  const keys = ["it's", "back\\slash\\", "é😀", "$1 ? :name", "line\nbreak"].map((text) => key + text);
  for (const each of keys) await assert.rejects(fences(pool).hold(REPORT, each, free, () => takeWithoutHold(each)), LostOwnership);
  await assert.rejects(fences(pool).hold(REPORT, "a\0b", free, assert.fail), /invalid Unicode escape/);
});
