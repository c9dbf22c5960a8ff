// The spare connections on MySQL, whose takes may all wait. test_node.py provides a database whose guard has no triggers.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { fences } from "fencedlock";
import mysql from "mysql2/promise";

const REPORT = "test/report";
const MAX_CONNECTIONS = 20;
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

/** Starts `count` holds on a full pool, and calls `work` while their takes wait. They must all succeed afterwards. */
async function withWaitingTakes(count, work) {
  const full = mysql.createPool({ uri: process.env.DATABASE_URL, connectionLimit: 1 });
  const occupied = await full.getConnection();
  const keys = Array.from({ length: count }, () => randomUUID());
  const errors = [];
  const seen = watch(full);
  let holds = [];
  try {
    await whileOwned(keys, async () => {
      holds = keys.map((key) => hold(full, key).catch((error) => errors.push(error.message)));
      while (seen.takes < count) await setImmediate().then(() => assert.deepEqual(errors, []));
      await work(full, seen);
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

test(`waiting takes open at most ${MAX_CONNECTIONS} connections`, async () => {
  await withWaitingTakes(MAX_CONNECTIONS, async (full, seen) => {
    await assert.rejects(hold(full, randomUUID()), /got no database connection/);
    assert.equal(seen.connections, MAX_CONNECTIONS);
  });
});
