// Prisma and postgres.js without `check`. test_node.py provides the database, names one of stacks.mjs in STACK, and the kind of guard in GUARD.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, afterEach, beforeEach, test } from "node:test";
import { detach, fences, isLostOwnership, LostOwnership } from "fencedlock";
import { loseOwnership } from "fencedlock/testing";
import pg from "pg";
import { STACKS } from "./stacks.mjs";
import { sharedTurn, underTraffic } from "./traffic.mjs";

const { DATABASE_URL, GUARD, STACK } = process.env;
const REPORT = "test/report";
const LOST_AT_END = /was lost before it ended/;
const free = () => () => {};

const admin = new pg.Pool({ connectionString: DATABASE_URL });
after(() => admin.end());

let key, stack, database;

beforeEach(async () => {
  key = randomUUID();
  stack = await STACKS[STACK](DATABASE_URL, 5);
  database = stack.database;
  fences(database);
});
afterEach(() => stack.close());

const hold = (work, ofKey = key, lock = free) => fences(database, { requireCheck: true }).hold(REPORT, ofKey, lock, work);
const takeOver = () => detach(() => fences(admin).revoke(REPORT, key));
const rows = () => detach(async () => (await admin.query({ text: "select note, claim from items where run = $1 order by id", values: [key], rowMode: "array" })).rows);
const insert = async (note, on = database) => await stack.insert(on, key, note);
const insertion = (note) => `insert into items (run, note) values ('${key}', '${note}')`;

const PRISMA_WRITES = {
  "createMany": (note) => database.item.createMany({ data: [{ run: key, note }] }),
  "an upsert in Prisma's own transaction": (note) => database.item.upsert({ where: { id: -1 }, create: { run: key, note }, update: {} }),
  "$queryRaw": (note) => database.$queryRaw`select add_note(${key}, ${note})`,
  "a batch transaction": (note) => database.$transaction([database.item.count({ where: { run: key } }), stack.insert(database, key, note)]),
  "a batch transaction of one write": (note) => database.$transaction([stack.insert(database, key, note)], { isolationLevel: "RepeatableRead" }),
  "an extended client": (note) => insert(note, database.$extends({ query: { $allOperations: ({ args, query }) => sharedTurn().then(() => query(args)) } })),
};

async function onReserved(use) {
  const reserved = await database.reserve();
  return use(reserved).finally(() => reserved.release());
}

async function inSqlTransaction(reserved, note) {
  await reserved`begin`;
  await insert(note, reserved).finally(() => reserved`commit`);
}

const POSTGRES_JS_WRITES = {
  "several statements": (note) => database.unsafe(`select 1; ${insertion(note)}`),
  "a batch": (note) => database.batch([database`select 1`, stack.insert(database, key, note)]),
  "a cursor": (note) => database.unsafe(`${insertion(note)} returning note`).cursor(() => {}),
  "a reserved connection": (note) => onReserved((reserved) => insert(note, reserved)),
  "a transaction in SQL text": (note) => onReserved((reserved) => inSqlTransaction(reserved, note)),
  "a savepoint": (note) => database.begin((transaction) => transaction.savepoint((inner) => insert(note, inner))),
};

const WRITES = {
  "a single write": insert,
  "raw SQL": (note) => stack.run(database, insertion(note)),
  "a transaction": (note) => stack.transaction((transaction) => insert(note, transaction)),
  ...(STACK === "postgres.js" ? POSTGRES_JS_WRITES : PRISMA_WRITES),
};

for (const [name, write] of Object.entries(WRITES)) {
  test(`${name} carries the owner's claim, is refused for a former owner, and leaves no claim behind`, async () => {
    let claim;
    const work = async (held) => {
      claim = held.claim;
      await write("owner");
      await takeOver();
      await write("stale");
      assert.fail("the stale write succeeded");
    };

    await assert.rejects(hold(work), { name: "LostOwnership", message: /does not own its key/ });
    await write("web");
    assert.deepEqual(await rows(), [["owner", claim], ["web", ""]]);
  });
}

test("no stale write lands under traffic, and no bystander fails or gets another's claim", async () => {
  const writes = Object.values(WRITES);
  let turn = 0;
  const anyWrite = (note) => sharedTurn().then(() => writes[turn++ % writes.length](note));
  const own = (number) => () => hold(({ claim }) => anyWrite(claim), `${key}-${number}`);
  const read = async () => await (stack.read?.() ?? insert(""));
  async function writeStale(write) {
    for (let count = 0; count < 10; count++) {
      const [written] = await sharedTurn().then(() => Promise.allSettled([write("stale"), stack.read?.()]));
      assert.ok(isLostOwnership(written.reason), written.reason);
    }
  }
  const work = async () => {
    await takeOver();
    await underTraffic([own(1), own(2), () => anyWrite(""), read].map((bystander) => () => detach(bystander)), () => Promise.all(writes.map(writeStale)));
  };

  await assert.rejects(hold(work), LOST_AT_END);

  const written = await rows();
  assert.deepEqual(written.filter(([note, claim]) => note !== claim), []);
  assert.deepEqual(new Set(written.map(([note]) => note === "")), new Set([true, false]), "owners and requests have written");
});

test("a lock inside a transaction fences its writes, and its failed release rolls them back", async () => {
  const expired = () => () => Promise.reject(new RangeError("expired"));
  const request = (work, lock) => stack.transaction((transaction) => hold((held) => work(transaction, held), key, lock));

  const claim = await request((transaction, held) => insert("owner", transaction).then(() => held.claim));
  await assert.rejects(request((transaction) => takeOver().then(() => insert("stale", transaction))), LostOwnership);
  await assert.rejects(request((transaction) => insert("expired", transaction), expired), RangeError);

  assert.deepEqual(await rows(), [["owner", claim]]);
});

test("holds inside transactions do not wait for the pool that those occupy", async () => {
  let begun = 0, allHaveBegun;
  const barrier = new Promise((resolve) => (allHaveBegun = resolve));
  const request = (_, number) =>
    stack.transaction(async (transaction) => {
      if (++begun === 5) allHaveBegun();
      await barrier;
      await hold(({ claim }) => insert(claim, transaction), `${key}-${number}`);
    });

  await Promise.all(Array.from({ length: 5 }, request));

  assert.equal((await rows()).filter(([note, claim]) => note === claim).length, 5);
});

test("a rollback to a savepoint does not end the check", async () => {
  const work = async (transaction) => {
    await stack.run(transaction, "savepoint early");
    await insert("undone", transaction);
    await stack.run(transaction, "rollback to savepoint early");
    await takeOver();
    await insert("stale", transaction);
  };

  await assert.rejects(hold(() => stack.transaction(work)), { message: /does not own its key/ });
  assert.deepEqual(await rows(), []);
});

test("a statement's own error reaches the caller, and the next statement works", async () => {
  const claim = await hold(async (held) => {
    await assert.rejects(async () => await stack.run(database, "select 1 / 0"), /division by zero/);
    await insert("next");
    return held.claim;
  });
  assert.deepEqual(await rows(), [["next", claim]]);
});

test("refused and terminated transactions return their connections to the pool", async () => {
  const terminated = (transaction) => stack.run(transaction, "select pg_terminate_backend(pg_backend_pid())");
  const refusedAtCommit = (transaction) => stack.run(transaction, "select 1").then(takeOver);
  // With postgres.js or triggers, the take would wait for the read.
  const endings = [terminated, ...(STACK !== "postgres.js" && GUARD === "checked" ? [refusedAtCommit] : [])];

  for (const work of endings) {
    for (let count = 0; count < 6; count++) await assert.rejects(hold(() => stack.transaction(work)), { message: /terminating|terminated|closed|does not own its key/i });
  }

  await insert("web");
  assert.deepEqual(await rows(), [["web", ""]]);
});

test("the test helper fails a write", async () => {
  await loseOwnership(REPORT, () => assert.rejects(hold(() => insert("stale")), { name: "LostOwnership", message: /a test made this hold/ }));
  assert.deepEqual(await rows(), []);
});

if (GUARD === "triggers") {
  test("a refusal during the commit of a single write is its error", async () => {
    await assert.rejects(hold(() => takeOver().then(() => stack.run(database, `insert into deferred values ('${key}')`))), { message: /does not own its key/ });
    assert.deepEqual(await rows(), []);
  });
}

if (STACK === "postgres.js") {
  test("a cursor that is left early commits, and a value that cannot be sent frees the connection", async () => {
    await hold(async () => {
      for await (const batch of database.unsafe(`${insertion("cursor")} returning note`).cursor()) if (batch.length > 0) break;
      for (let count = 0; count < 6; count++) await assert.rejects(database`select ${undefined}`, { code: "UNDEFINED_VALUE" });
    });
    await stack.close();
    assert.equal((await rows()).length, 1);
  });

  for (const method of ["cursor", "forEach"]) {
    /** Each row's callback starts a write, which waits for the query and for `between`. Returns their results or errors. */
    async function writeForEachRow(note, between = () => {}) {
      const { promise, resolve } = Promise.withResolvers();
      const writes = [];
      await database`select generate_series(1, 2)`[method](() => void writes.push(promise.then(() => insert(note)).catch((error) => error)));
      resolve(await between());
      return Promise.all(writes);
    }

    test(`the callback of ${method} carries the owner's claim, and is refused for a former owner`, async () => {
      // The driver calls back from its socket, which this opens outside the hold.
      await database`select 1`;
      let claim;
      const work = async (held) => {
        claim = held.claim;
        await writeForEachRow("owner");
        assert.deepEqual((await writeForEachRow("stale", takeOver)).map(isLostOwnership), [true, true]);
      };

      await assert.rejects(hold(work), LOST_AT_END);
      assert.deepEqual(await rows(), Array(2).fill(["owner", claim]));
    });

    test(`the callback of ${method} does not get the claim of the hold that opened its connection`, async () => {
      await assert.rejects(hold(() => database`select 1`.then(takeOver)), LOST_AT_END);
      await writeForEachRow("web");
      assert.deepEqual(await rows(), Array(2).fill(["web", ""]));
    });
  }

  test("a comment does not hide BEGIN or COMMIT, and quoted text does not end a transaction", async () => {
    const work = async (reserved) => {
      await reserved`/* c */ begin`;
      await reserved`do $$ begin perform 1; end $$`;
      await insert("undone", reserved);
      await reserved`rollback`;

      await reserved`begin`;
      await insert("owner", reserved);
      await reserved`/* c */ commit`;
      await takeOver();
      await insert("stale", reserved);
    };

    await assert.rejects(hold(() => onReserved(work)), { message: /does not own its key/ });
    assert.deepEqual((await rows()).map(([note]) => note), ["owner"]);
  });

  test("a query that cannot carry the claim fails before it is sent", async () => {
    const copy = (on) => on`copy items (run, note) from stdin`.writable();
    await hold(async () => {
      for (const query of [() => database.file("missing.sql"), () => copy(database), () => database.unsafe(`begin; ${insertion("unfenced")}`)]) {
        await assert.rejects(query, { name: "FencingError", message: /cannot carry the claim/ });
      }
      await database.begin(async (transaction) => {
        const stream = await copy(transaction);
        await new Promise((resolve, reject) => stream.on("error", reject).end(`${key}\tcopied\n`, resolve));
      });
    });
    assert.deepEqual((await rows()).map(([note, claim]) => [note, claim !== ""]), [["copied", true]]);
  });
}
