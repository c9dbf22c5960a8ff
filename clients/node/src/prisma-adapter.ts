// The connections of @prisma/adapter-pg. Start from `prismaPool`.

import { processWide } from "./claims";
import type { Client } from "./driver";
import { install } from "./instrument";
import { type PgPool, pgPool, type Pool } from "./pools";

/** The PrismaPg that was given to a PrismaClient. */
export interface PrismaAdapter {
  adapterName: string;
  externalPool?: PgPool | null;
  connect(): Promise<ConnectedAdapter>;
}

interface ConnectedAdapter {
  underlyingDriver(): PgPool;
  startTransaction: (this: ConnectedAdapter, isolationLevel?: string) => Promise<Transaction>;
}

interface Transaction {
  executeRaw(query: { sql: string }): Promise<number>;
  /** It only returns the connection to the pool. */
  rollback(): Promise<void>;
}

const prototypes = processWide("prisma-adapters", new WeakSet<ConnectedAdapter>());

/** The client does not expose the pool that it creates, so this watches the adapter. If it has connected before, all calls use spare connections. */
export function prismaPool(adapter: PrismaAdapter): Pool<Client> {
  instrumentTransactions(adapter).catch(() => {});

  let current: PgPool | undefined;
  const connect = adapter.connect.bind(adapter);
  adapter.connect = async () => {
    const connected = await connect();
    current = instrumented(connected.underlyingDriver());
    return connected;
  };
  if (adapter.externalPool) return pgPool(instrumented(adapter.externalPool));

  // This pool never connects. It has the adapter's settings, and its copy of pg.
  const model = connect().then((connected) => instrumented(connected.underlyingDriver()));
  model.catch(() => {});
  return {
    borrowIfFree: () => (current && !current.ending ? pgPool(current).borrowIfFree() : undefined),
    open: async () => pgPool(await model).open(),
  };
}

/** The application may have no pg of its own, or another copy than the adapter. */
function instrumented(pool: PgPool): PgPool {
  install({ Client: pool.Client, Pool: pool.constructor });
  return pool;
}

/** A client that has already connected does not expose its adapter, so this changes their class. The sample opens no connection. */
async function instrumentTransactions(adapter: PrismaAdapter): Promise<void> {
  const sample = await new (adapter.constructor as new (config: object) => PrismaAdapter)({}).connect();
  const prototype = Object.getPrototypeOf(sample) as ConnectedAdapter;
  if (prototypes.has(prototype)) return;
  prototypes.add(prototype);

  const { startTransaction } = prototype;
  prototype.startTransaction = function (isolationLevel) {
    return startTransaction.call(this, isolationLevel).then(releasingAfterFailedEnd);
  };
}

/**
 * A guard may refuse a COMMIT, or terminate a transaction. Prisma 6 would then never release the connection,
 * and the failed ROLLBACK at its timeout would end the process.
 */
function releasingAfterFailedEnd(transaction: Transaction): Transaction {
  const [execute, release] = [transaction.executeRaw.bind(transaction), transaction.rollback.bind(transaction)];
  let releasing: Promise<void> | undefined;
  transaction.rollback = () => (releasing ??= release());
  transaction.executeRaw = (query) =>
    execute(query).catch(async (error: unknown) => {
      if (query.sql === "COMMIT" || query.sql === "ROLLBACK") await transaction.rollback();
      if (query.sql === "ROLLBACK") return 0;
      throw error;
    });
  return transaction;
}
