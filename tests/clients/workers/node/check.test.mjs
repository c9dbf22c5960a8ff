// What `check` must do with each driver. test_node.py provides the database, names one of stacks.mjs in STACK, and the kind of guard in GUARD.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, afterEach, beforeEach, test } from "node:test";
import { detach, fences, FencingError, isLostOwnership, LostOwnership, NothingChecked, StaleSnapshot } from "fencedlock";
import { loseOwnership } from "fencedlock/testing";
import mysql from "mysql2/promise";
import postgres from "postgres";
import { STACKS } from "./stacks.mjs";
import { sharedTurn, underTraffic } from "./traffic.mjs";

const url = process.env.DATABASE_URL;
const isMySql = url.startsWith("mysql:");
const isChecked = process.env.GUARD === "checked";
// Its statements carry the claims of their context anyway, also in a chained transaction.
const isPrisma = process.env.STACK.startsWith("prisma");
const STALE_WRITES = process.env.CLIENTS_ALL ? 1000 : 80;
const REPORT = "test/report";
const free = () => () => {};

const admin = isMySql ? mysql.createPool(url) : postgres(url);
const query = (sql) => (isMySql ? admin.query({ sql, rowsAsArray: true }).then(([rows]) => rows) : admin.unsafe(sql).values());
after(() => admin.end());

let key, stack, opened;

async function open(size, address = url) {
  opened.push(await STACKS[process.env.STACK](address, size));
  return opened.at(-1);
}

beforeEach(async () => {
  key = randomUUID().replaceAll("-", "");
  opened = [];
  stack = await open(1);
});
afterEach(() => Promise.all(opened.map(({ close }) => close())));

const hold = (work, options, ofKey = key) => fences(stack.database, options).hold(REPORT, ofKey, free, work);
const takeOver = (ofKey = key) => detach(() => fences(admin).hold(REPORT, ofKey, free, () => Promise.reject(new RangeError()))).catch((error) => assert.ok(error instanceof RangeError, error));
const rows = async () => [...(await query(`select note, claim from items where run = '${key}' order by id`))];
const runIn = (transaction) => (sql) => stack.run(transaction, sql);
const insert = (note, on = stack.database) => stack.insert(on, key, note);
const checkedWrite = ({ check }, note) => stack.transaction((transaction) => check(runIn(transaction), () => insert(note, transaction)));

test("an owner writes with its claim, a former owner is refused, and the next user of the connection has no claim", async () => {
  let claim;
  const work = async (held) => {
    claim = held.claim;
    await checkedWrite(held, "owner");
    await detach(async () => await insert("web"));
    await held.extend();
    await takeOver();
    await assert.rejects(held.extend(), LostOwnership);
    await assert.rejects(checkedWrite(held, "stale"), LostOwnership);
    await checkedWrite(held, "stale");
  };
  await assert.rejects(hold(work), { name: "LostOwnership", code: "FL002" });
  await insert("web");
  assert.deepEqual(await rows(), [["owner", claim], ["web", ""], ["web", ""]]);
});

test(`none of ${STALE_WRITES} stale writes lands under traffic, and no bystander fails or gets another's claim`, async () => {
  stack = await open(5);
  const own = (number) => () => hold((held) => sharedTurn().then(() => checkedWrite(held, held.claim)), {}, `${key}-${number}`);
  const request = () => stack.transaction((transaction) => sharedTurn().then(() => insert("", transaction)));
  const read = async () => await (stack.read?.() ?? insert(""));
  async function writeStale(held) {
    for (let count = 0; count < STALE_WRITES / 8; count++) await assert.rejects(sharedTurn().then(() => checkedWrite(held, "stale")), isLostOwnership);
  }
  const work = async (held) => {
    await takeOver();
    await underTraffic([own(1), own(2), request, read].map((bystander) => () => detach(bystander)), () => Promise.all(Array(8).fill(held).map(writeStale)));
  };
  await assert.rejects(hold(work), /was lost before it ended/);
  const written = await rows();
  assert.deepEqual(written.filter(([note, claim]) => note !== claim), []);
  assert.deepEqual(new Set(written.map(([note]) => note === "")), new Set([true, false]), "owners and requests have written");
});

test("holds inside transactions do not wait for the pool that those occupy", async () => {
  stack = await open(8);
  let begun = 0, allHaveBegun;
  const barrier = new Promise((resolve) => (allHaveBegun = resolve));
  const request = (_, number) =>
    stack.transaction(async (transaction) => {
      if (++begun === 8) allHaveBegun();
      await barrier;
      await hold(({ check, claim }) => check(runIn(transaction), () => insert(claim, transaction)), {}, `${key}-${number}`);
    });
  await Promise.all(Array.from({ length: 8 }, request));
  assert.equal((await rows()).filter(([note, claim]) => note === claim).length, 8);
});

test("a second check keeps the claim of the first", async () => {
  // At REPEATABLE READ, the first check could have started a snapshot.
  if (isMySql) await stack.run(stack.database, "set session transaction isolation level read committed");
  const [outer, inner] = await hold((first) =>
    stack.transaction((transaction) =>
      first.check(runIn(transaction), async () => {
        const second = await detach(() => hold(({ check, claim }) => check(runIn(transaction), () => insert("both", transaction)).then(() => claim), {}, `${key}-2`));
        await insert("after", transaction);
        return [first.claim, second];
      }),
    ),
  );
  await insert("web");
  assert.deepEqual(await rows(), [["both", `${outer}\n${inner}`], ["after", isMySql || (isPrisma && !isChecked) ? outer : `${outer}\n${inner}`], ["web", ""]]);
});

test("a check outside a transaction, or with a function that returns no query, fails before the work", async () => {
  const work = async ({ check }) => {
    await assert.rejects(check(runIn(stack.database), assert.fail), { name: "FencingError", message: /needs an open transaction/ });
    await assert.rejects(check(() => {}, assert.fail), /must return the promise/);
    await assert.rejects(check(stack.database.missing, assert.fail), /needs a function/);
  };
  await assert.rejects(hold(work, { requireCheck: true }), NothingChecked);
  await insert("web");
  assert.deepEqual(await rows(), [["web", ""]]);
});

test("a check covers all keys of its hold", async () => {
  await assert.rejects(hold((held) => takeOver().then(() => checkedWrite(held, "stale")), {}, [`0${key}`, key]), LostOwnership);
  await assert.rejects(hold(assert.fail, {}, []), /is empty/);
  assert.deepEqual(await rows(), []);
});

test("a claim from elsewhere arrives unchanged", async () => {
  const claim = `test/lease=7@it's \\ "%s" ? $1 $$ :name {é😀}`;
  await fences(stack.database).withClaim(claim, (given) => checkedWrite(given, "lease"));
  assert.deepEqual(await rows(), [["lease", claim]]);
});

test("a forwarded claim needs the guard of its own lock, and a truncated claim is refused", async () => {
  const write = (given) => checkedWrite(given, "forwarded");
  const form = { triggers: !isChecked };
  const claim = await hold(({ claim }) => claim, { requireCheck: false });

  await fences(stack.database).forwarded(REPORT, claim, write, form);
  await assert.rejects(fences(stack.database).forwarded("test/unguarded", claim.replace(REPORT, "test/unguarded"), write, form), /has no guard for test\/unguarded/);
  await assert.rejects(fences(stack.database).withClaim(claim.slice(0, -1), write), LostOwnership);
  assert.deepEqual(await rows(), [["forwarded", claim]]);
});

test("a missing guard is reported, and so is an enforcing one with fencing off", async () => {
  await assert.rejects(fences(stack.database).hold("test/misspelled", key, assert.fail, assert.fail), /issues no epochs|has no guard/);
  await assert.rejects(hold(assert.fail, { fencing: "off" }), /has an enforcing guard/);
});

test("with fencing off, check sends nothing, and the test helper fails it", async () => {
  // On MySQL, the guard of any lock counts if the user can see it.
  if (isMySql) stack = await open(1, url.replaceAll("shop", "stranger"));
  const holdOff = (work) => fences(stack.database, { fencing: "off", requireCheck: true }).hold("test/unguarded", key, free, work);
  assert.equal(await holdOff(({ check }) => check(assert.fail, () => 7)), 7);
  await loseOwnership("test/unguarded", () => assert.rejects(holdOff(({ check }) => check(assert.fail, assert.fail)), LostOwnership));
});

test("a transaction whose refusal is ignored commits nothing", async () => {
  const work = ({ check }) => async (transaction) => {
    await detach(async () => await insert("before", transaction));
    await assert.rejects(check(runIn(transaction), isChecked ? assert.fail : () => insert("stale", transaction)), LostOwnership);
    await assert.rejects(async () => await insert("after", transaction), /transaction is aborted|read only transaction/i);
  };
  // Some drivers report that the commit has become a rollback.
  await hold((held) => takeOver().then(() => stack.transaction(work(held)))).catch((error) => assert.ok(!(error instanceof assert.AssertionError), error));
  await insert("web");
  assert.deepEqual(await rows(), [["web", ""]]);
});

if (isChecked) {
  const waitingTakes = isMySql
    ? "show global status where variable_name = 'Innodb_row_lock_current_waits' and value > 0"
    : "select 1 from pg_stat_activity where wait_event_type = 'Lock' and query like '%begin_hold%'";

  test("a take waits for a checked transaction that has not written yet", async () => {
    let take;
    const work = async (transaction) => {
      let isTaken = false;
      take = takeOver().finally(() => (isTaken = true));
      while ((await query(waitingTakes)).length === 0) assert.equal(isTaken, false);
      await insert("last", transaction);
    };
    let claim;
    const holding = hold((held) => ((claim = held.claim), stack.transaction((transaction) => held.check(runIn(transaction), () => work(transaction))).then(() => take)));
    await assert.rejects(holding, /was lost before it ended/);
    assert.match(claim, /-checked$/);
    assert.deepEqual(await rows(), [["last", claim]]);
  });
}

if (isChecked && isMySql) {
  test("a statement that ends the transaction inside a check is reported", async () => {
    const work = ({ check }) => stack.transaction((transaction) => check(runIn(transaction), () => stack.run(transaction, "drop table if exists missing")));
    await assert.rejects(hold(work), { name: "FencingError", message: /ended inside check/ });
    await insert("web");
    assert.deepEqual(await rows(), [["web", ""]]);
  });

  test("a hold may check a transaction twice, and at READ COMMITTED also one that read before it", async () => {
    const write = ({ check }, transaction) => check(runIn(transaction), () => insert("owner", transaction));
    await stack.transaction((transaction) => hold((held) => write(held, transaction).then(() => write(held, transaction))));
    await stack.run(stack.database, "set session transaction isolation level read committed");
    await stack.transaction(async (transaction) => {
      await stack.run(transaction, "select count(*) from items");
      await hold((held) => write(held, transaction));
    });
    assert.equal((await rows()).length, 3);
  });
}

if (isMySql) {
  test("the defect twin: without check, a write lands unfenced, and the hold reports that by default", async () => {
    await assert.rejects(hold(() => insert("unfenced")), NothingChecked);
    await assert.rejects(hold(() => takeOver().then(() => insert("stale"))), /was lost before it ended/);
    await hold(() => insert("allowed"), { requireCheck: false });
    assert.deepEqual(await rows(), [["unfenced", ""], ["stale", ""], ["allowed", ""]]);
  });

  test("no call installs the guard", () => assert.rejects(fences(stack.database).install(REPORT), /install-for-tests/));

  test("a check without the work is rejected, and so is an ordered token", async () => {
    await assert.rejects(hold(({ check }) => check(assert.fail)), { name: "FencingError", message: /second argument/ });
    await assert.rejects(fences(stack.database).holdOrdered(REPORT, assert.fail, assert.fail), FencingError);
  });

  test("a takeover after the snapshot is no stale snapshot", async () => {
    const stale = async ({ check }, transaction) => {
      await stack.run(transaction, "select count(*) from items");
      await takeOver();
      await check(runIn(transaction), () => insert("stale", transaction));
    };
    const work = (held) => checkedWrite(held, "first").then(() => stack.transaction((transaction) => stale(held, transaction)));
    await assert.rejects(hold(work), { name: "LostOwnership" });
  });

  test("a transaction that read before its hold is refused", async () => {
    const work = async (transaction) => {
      await stack.run(transaction, "select count(*) from items");
      await hold(({ check }) => check(runIn(transaction), () => insert("outdated", transaction)));
    };
    await assert.rejects(stack.transaction(work), StaleSnapshot);
    await insert("web");
    assert.deepEqual(await rows(), [["web", ""]]);
  });
} else {
  test("a commit inside a check is reported, unless the next transaction is fenced too", async () => {
    const work = ({ check }) => stack.transaction((transaction) => check(runIn(transaction), () => stack.run(transaction, "commit and chain").then(() => insert("chained", transaction))));
    const claim = await hold((held) => work(held).then(() => held.claim));
    assert.deepEqual(await rows(), [["chained", claim]]);
    if (!isPrisma) {
      const commit = ({ check }) => stack.transaction((transaction) => check(runIn(transaction), () => stack.run(transaction, "commit and chain")));
      await assert.rejects(hold(commit), { name: "FencingError", message: /ended inside check/ });
    }
  });

  test("a check without the work lasts until the transaction ends, also after the hold", async () => {
    const claim = await stack.transaction(async (transaction) => {
      const held = await hold(({ check, claim }) => check(runIn(transaction)).then(() => claim));
      await insert("late", transaction);
      return held;
    });
    assert.deepEqual(await rows(), [["late", claim]]);
    const stale = ({ check }) => takeOver().then(() => stack.transaction((transaction) => check(runIn(transaction)).then(() => insert("stale", transaction))));
    await assert.rejects(hold(stale), LostOwnership);
  });
}
