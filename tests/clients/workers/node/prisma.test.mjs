// What only Prisma needs, beyond unchanged.test.mjs. test_node.py provides a database with a guard, and one without in UNGUARDED_URL.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { afterEach, beforeEach, test } from "node:test";
import { detach, fences, LostOwnership, withClaim } from "fencedlock";
import pg from "pg";
import { prismaClient } from "./stacks.mjs";
import { sharedTurn } from "./traffic.mjs";

const connectionString = process.env.DATABASE_URL;
const REPORT = "test/report";
const REFUSED = { name: "FencingError", message: /pass the PrismaClient to fences\(\)/ };
const TERMINATE = "select pg_terminate_backend(pg_backend_pid())";
const free = () => () => {};

let key, pool, other, prisma;

beforeEach(() => {
  key = randomUUID();
  [pool, other] = [new pg.Pool({ connectionString }), new pg.Pool({ connectionString })];
  fences(pool);
  prisma = prismaClient(pool);
  // A lock stays refused until the process ends.
  globalThis[Symbol.for("fencedlock.prisma")].locks.clear();
});
afterEach(() => prisma.$disconnect().then(() => Promise.all([pool.end(), other.end()])));

const hold = (database, work, acquire = free) => fences(database).hold(REPORT, key, acquire, work);
const rows = async () => (await other.query({ text: "select note, claim from items where run = $1 order by note", values: [key], rowMode: "array" })).rows;
const create = (note, on = prisma) => on.item.create({ data: { run: key, note } });
const batch = (note) => sharedTurn().then(() => prisma.$transaction([create(note)]));
const takeOver = () => detach(() => fences(other).revoke(REPORT, key));

const writes = { single: async (note) => await create(note), batch, interactive: (note) => prisma.$transaction((transaction) => create(note, transaction)) };

for (const [name, write] of Object.entries(writes)) {
  test(`a hold fails at the ${name} write of a client that fences() has not got, and the next one before it acquires the lock`, async () => {
    await assert.rejects(hold(other, () => write("unfenced").catch(() => {})), REFUSED);
    await assert.rejects(hold(other, assert.fail, assert.fail), REFUSED);
    await assert.rejects(withClaim("test/lease=7@worker", () => write("unfenced")), REFUSED);
    await write("web");
    assert.deepEqual(await rows(), [["web", ""]]);
  });

  test(`a hold on a pool that has run such a client's ${name} write fails before it acquires the lock`, async () => {
    await write("web");
    await assert.rejects(hold(pool, assert.fail, assert.fail), REFUSED);
  });

  test(`a hold on the pool of a client that fences() has got fences its ${name} write`, async () => {
    fences(prisma);
    await write("web");
    const claim = await hold(pool, (held) => write("held").then(() => held.claim));
    assert.deepEqual(await rows(), [["held", claim], ["web", ""]]);
  });
}

test("the defect twin: such a client runs a batch in another request's context", async () => {
  await prisma.$connect();
  await assert.rejects(hold(pool, () => Promise.all([detach(() => batch("web")), batch("unfenced")])), REFUSED);
  assert.deepEqual(await rows(), [["unfenced", ""], ["web", ""]]);
});

test("a former owner's findUnique is not merged with another request's, and those of one hold still are", async (context) => {
  const { id } = await create("row");
  const find = () => sharedTurn().then(() => prisma.item.findUnique({ where: { id } }));
  const statuses = async (reads) => (await Promise.allSettled(reads)).map(({ status }) => status);
  const work = async () => {
    const query = context.mock.method(pool, "query");
    await Promise.all([find(), find()]);
    assert.equal(query.mock.callCount(), 1);

    await takeOver();
    assert.deepEqual(await statuses([find(), detach(find)]), ["rejected", "fulfilled"]);
    assert.deepEqual(await statuses([detach(find), find()]), ["fulfilled", "rejected"]);
  };
  await assert.rejects(hold(prisma, work), /was lost before it ended/);
});

test("no write and no job gains the time limit of a transaction", async () => {
  prisma = prismaClient(pool, { maxWait: 120_000, timeout: 1 });
  const slowly = (on) => on.$executeRaw`select pg_sleep(0.1)`;
  await assert.rejects(prisma.$transaction(slowly), { code: "P2028" });

  const claim = await hold(prisma, (held) => slowly(prisma).then(() => create("slow")).then(() => held.claim));
  assert.deepEqual(await rows(), [["slow", claim]]);
});

test("a transaction that has only read is refused at its commit, and its connection stays usable", async () => {
  await assert.rejects(hold(prisma, () => prisma.$transaction((transaction) => transaction.item.count().then(takeOver))), { message: /does not own its key/ });
  await create("web");
  assert.deepEqual(await rows(), [["web", ""]]);
});

test("a client that has connected before fences() is fenced, and one on its own pool opens no other connection once it is warm", async (context) => {
  const [early, late] = [prismaClient({ connectionString }), prismaClient({ connectionString, max: 1 })];
  context.after(() => Promise.all([early.$disconnect(), late.$disconnect()]));
  await early.item.count();
  await assert.rejects(hold(early, () => takeOver().then(() => create("stale", early))), { message: /does not own its key/ });

  await hold(late, () => create("first", late));
  const connect = context.mock.method(pg.Client.prototype, "connect");
  await hold(late, () => create("second", late));
  assert.equal(connect.mock.callCount(), 0);
});

test("an adapter that has connected before fences() releases a terminated transaction after its failed ROLLBACK", async (context) => {
  const early = await prisma._engineConfig.adapter.connect();
  context.after(() => early.dispose());
  await hold(prisma, () => {});

  // Prisma 6 makes these calls, and no further one if the ROLLBACK fails.
  const transaction = await early.startTransaction();
  const execute = (sql) => transaction.executeRaw({ sql, args: [], argTypes: [] });
  await assert.rejects(execute(TERMINATE));
  await execute("ROLLBACK").catch(() => {});

  const borrowed = pool.totalCount - pool.idleCount;
  await transaction.rollback();
  assert.equal(borrowed, 0);
});

test("the next hold reports a transaction that was left open, but not one whose connection has ended", async (context) => {
  process.env.FENCEDLOCK_STRICT = "true";
  const client = new pg.Client(connectionString).on("error", () => {});
  const ended = new Promise((resolve) => client.once("end", resolve));
  context.after(() => {
    delete process.env.FENCEDLOCK_STRICT;
    return client.end();
  });
  await client.connect();
  const beginAndWrite = () => client.query("begin").then(() => client.query("insert into items (run, note) values ($1, 'open')", [key]));

  await hold(other, beginAndWrite);
  await assert.rejects(hold(other, assert.fail), /an open transaction of this process/);
  await client.query("rollback");

  await hold(other, async () => {
    await beginAndWrite();
    await assert.rejects(client.query(TERMINATE));
    await ended;
    await assert.rejects(client.query("rollback"), /not queryable/);
  });
  assert.equal(await hold(other, () => "next"), "next");
});

test("a hold on another pool works beside Prisma, and with a query of the same shape", async () => {
  const claim = await hold(other, async (held) => {
    await detach(() => batch("web"));
    const types = { getTypeParser: (oid, format) => pg.types.getTypeParser(oid, format) };
    await other.query({ text: "insert into items (run, note) values ($1, 'held')", values: [key], rowMode: "array", types });
    return held.claim;
  });
  assert.deepEqual(await rows(), [["held", claim], ["web", ""]]);
});

test("an extended client also fences its parent, and a client whose queries lose their context is rejected", async () => {
  const claim = await hold(prisma.$extends({}), (held) => create("parent").then(() => held.claim));
  assert.deepEqual(await rows(), [["parent", claim]]);

  const client = (adapter, name) => ({ _activeProvider: "postgresql", _engineConfig: { adapter }, _engine: { name }, $transaction() {} });
  for (const unsupported of [client(undefined, "ClientEngine"), client({ adapterName: "@prisma/adapter-pg" }, "LibraryEngine")]) {
    await assert.rejects(hold(unsupported, assert.fail, assert.fail), /Prisma without @prisma\/adapter-pg/);
  }
});

test("the README's migration installs the guard, and the call at start-up keeps it", async (context) => {
  const migrated = prismaClient({ connectionString: process.env.UNGUARDED_URL });
  context.after(() => migrated.$disconnect());
  await assert.rejects(hold(migrated, assert.fail), /has no guard for test\/report.*fences.install\(\)/);

  // Prisma Migrate sends a file of one statement as a simple query. Its own engine is a download that the tests do without.
  const migration = execFileSync(process.execPath, ["-p", `require("fencedlock").guardSql("${REPORT}")`], { encoding: "utf8" });
  const owner = new pg.Client(process.env.UNGUARDED_URL);
  await owner.connect();
  await owner.query(migration).finally(() => owner.end());

  const work = async () => {
    await detach(() => fences(migrated).install(REPORT));
    await create("owner", migrated);
    await fences(migrated).revoke(REPORT, key);
    await create("stale", migrated);
  };
  await assert.rejects(hold(migrated, work), LostOwnership);
  assert.deepEqual(await migrated.item.findMany({ select: { note: true } }), [{ note: "owner" }]);
});
