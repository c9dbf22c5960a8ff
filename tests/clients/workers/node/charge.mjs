// Charges one invoice under a Redis lock, for test_ledger.py. With the argument `twin`, it asks the provider instead of the ledger, and sends no key.
import * as fencedlock from "fencedlock";
import { Redis } from "ioredis";
import pg from "pg";
import postgres from "postgres";
import Redlock from "redlock";

const { DATABASE_URL, DRIVER, INVOICE, PROVIDER_URL, REDIS_URL, SCHEMA, TABLE } = process.env;

async function ask(method, key) {
  const response = await globalThis.fetch(PROVIDER_URL, { method, headers: key ? { "Idempotency-Key": key } : {} });
  if (!response.ok) throw new Error(`the provider answered ${response.status}`);
  return response.text();
}

const redis = new Redis(REDIS_URL);
const pool = DRIVER === "postgres.js" ? postgres(DATABASE_URL, { max: 1 }) : new pg.Pool({ connectionString: DATABASE_URL, max: 1 });
const fences = fencedlock.fences(pool);
try {
  await fences.hold("test/payments", INVOICE, () => new Redlock([redis], { retryCount: 0 }).acquire([INVOICE], 600_000), async () => {
    if (process.argv[2] !== "twin") {
      const item = { name: INVOICE, key: `charge-${INVOICE}`, keyTtlSeconds: 3600 };
      console.log(await fences.ledger(SCHEMA, TABLE).perform(item, async ({ key }) => ({ state: "confirmed", answer: await ask("POST", key) })));
    } else if ((await ask("GET")) === "0") {
      await ask("POST");
    }
  });
} finally {
  redis.disconnect();
  await pool.end();
}
