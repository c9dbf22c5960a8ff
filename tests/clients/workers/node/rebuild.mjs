// The README's first example, for test_drill.py. The first argument is the report. With the second argument `twin`, it uses the plain lock.
import * as fencedlock from "fencedlock";
import { Redis } from "ioredis";
import pg from "pg";
import Redlock from "redlock";

const [id, variant] = process.argv.slice(2);
const redis = new Redis(process.env.REDIS_URL);
const db = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const acquire = () => new Redlock([redis]).acquire([`report:${id}`], 600_000);

async function rebuild() {
  const { rowCount } = await db.query("select from items where run = $1", [id]);
  if (rowCount === 0) await db.query("insert into items (run) values ($1)", [id]);
}

try {
  if (variant === "twin") {
    const lock = await acquire();
    await rebuild().finally(() => lock.release());
  } else {
    await fencedlock.fences(db).hold("test/impatient", id, acquire, rebuild);
  }
} finally {
  redis.disconnect();
  await db.end();
}
