// The spare connections on MySQL, whose takes may all wait. test_node.py provides a database whose guard has no triggers.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { fences } from "fencedlock";
import mysql from "mysql2/promise";

const REPORT = "test/report";
const MAX_TAKES = 20;
const MAX_OTHER_CALLS = 5;
const free = () => () => {};

const admin = mysql.createPool(process.env.DATABASE_URL);
after(() => admin.end());

const hold = (pool, key, work = () => {}) => fences(pool, { requireCheck: false }).hold(REPORT, key, free, work);

/** The server hides a session from its user while it runs the guard's procedures, so this counts the takes without an answer in the driver. */
function watch(pool) {
  const seen = { connections: 0, takes: 0 };
  pool.on("connection", (connection) => {
    seen.connections++;
    const query = connection.query.bind(connection);
    connection.query = (options, callback) => {
      const takes = options.sql.includes("begin_hold") ? 1 : 0;
      seen.takes += takes;
      return query(options, (...results) => ((seen.takes -= takes), callback(...results)));
    };
  });
  return seen;
}

/** Calls `work` while an open transaction has the keys. */
async function whileOwned(keys, work) {
  const former = await admin.getConnection();
  try {
    const claim = await fences(admin, { requireCheck: false }).hold(REPORT, keys, free, (held) => held.claim);
    await former.beginTransaction();
    await former.query("call fencedlock.enter(?)", [claim]);
    await work();
  } finally {
    await former.rollback();
    former.destroy();
  }
}

/** Starts `count` holds on a full pool, and calls `work` while their takes wait. They must all succeed afterwards. `work` may add to them. */
async function withWaitingTakes(count, work, before = () => {}) {
  const full = mysql.createPool({ uri: process.env.DATABASE_URL, connectionLimit: 1 });
  const occupied = await full.getConnection();
  const keys = Array.from({ length: count }, () => randomUUID());
  const errors = [];
  const seen = watch(full);
  let holds = [];
  try {
    await before(full);
    await whileOwned(keys, async () => {
      holds = keys.map((key) => hold(full, key).catch((error) => errors.push(error.message)));
      while (seen.takes < count) await setImmediate().then(() => assert.deepEqual(errors, []));
      await work(full, seen, holds);
    });
  } finally {
    await Promise.all(holds);
    occupied.release();
    await full.end();
  }
  assert.deepEqual(errors, []);
}

for (const count of [5, 12]) {
  test(`${count} takes that wait for a former owner do not starve the hold of another key`, async () => {
    await withWaitingTakes(count, async (full, seen) => {
      await hold(full, randomUUID(), ({ extend }) => extend());
      assert.equal(seen.takes, count);
    });
  });
}

test("a running hold extends and ends while waiting takes occupy all their connections", async (context) => {
  const warn = context.mock.method(console, "warn");
  const [begun, crowded] = [Promise.withResolvers(), Promise.withResolvers()];
  let running;
  const before = (full) => {
    running = hold(full, randomUUID(), ({ extend }) => (begun.resolve(), crowded.promise.then(extend)));
    return Promise.race([begun.promise, running]);
  };

  await withWaitingTakes(MAX_TAKES, () => (crowded.resolve(), running), before);
  assert.equal(warn.mock.callCount(), 0);
});

test(`a take queues behind ${MAX_TAKES} that wait, without a time limit or a connection`, async (context) => {
  const { timers } = context.mock;
  let queued;
  await withWaitingTakes(MAX_TAKES, async (full, seen, holds) => {
    const connections = seen.connections;
    // A lock that waits needs no ticket, so the take is the only call that sees the time pass.
    timers.enable({ apis: ["setInterval"] });
    queued = fences(full, { requireCheck: false }).hold(REPORT, randomUUID(), free, () => "done", { waits: true }).catch((error) => error.message);
    holds.push(queued);
    await setImmediate();
    timers.tick(60_000);
    await setImmediate();
    timers.reset();

    assert.deepEqual(seen, { connections, takes: MAX_TAKES });
    assert.ok(connections <= MAX_TAKES + MAX_OTHER_CALLS, `${connections} connections`);
  });
  assert.equal(await queued, "done");
});
