// Gives each query of Prisma the claims of its caller. Start from `instrumentPrisma`.
//
// Prisma sends the transactions and findUnique calls of one tick from a single callback, in the context of the first caller. A former owner's
// write would go out without its claim, and another request's with it. So a hold fails if it uses a client that is not instrumented.

import { claimsOf, type Context, context, processWide, runIn, type Scope } from "./claims";
import type { QueryConfig } from "./driver";
import { FencingError } from "./errors";
import { isTransactionControl } from "./sql";

interface PrismaRequest {
  transaction?: unknown;
}

/** The queue through which every request of a client, its extensions and its transactions passes. */
export interface DataLoader {
  request(request: PrismaRequest): Promise<unknown>;
  options: {
    batchBy: (request: PrismaRequest) => string | undefined;
    singleLoader: (request: PrismaRequest) => Promise<unknown>;
    batchLoader: (requests: PrismaRequest[]) => Promise<unknown>;
  };
}

const seen = processWide("prisma", {
  /** Whether a query is Prisma's, by the source text of its type parser. */
  parsers: new Map<string, boolean>(),
  /** The clients and pools that Prisma has used without being instrumented. */
  used: new WeakSet<object>(),
  /** The locks whose holds have used it so. */
  locks: new Set<string>(),
});
const instrumented = processWide("prisma-loaders", new WeakSet<DataLoader>());

export function instrumentPrisma(loader: DataLoader): void {
  if (instrumented.has(loader)) return;
  instrumented.add(loader);

  const callers = new WeakMap<PrismaRequest, Context>();
  const enqueue = loader.request.bind(loader);
  loader.request = (request) => {
    callers.set(request, context());
    return enqueue(request);
  };

  const { batchBy, singleLoader, batchLoader } = loader.options;
  const contextOf = (requests: PrismaRequest[]) => merge(requests.map((request) => callers.get(request) ?? context()));
  loader.options = {
    ...loader.options,
    // A transaction stays whole. Other requests are merged into one statement only if they have the same claims.
    batchBy(request) {
      const batch = batchBy(request);
      return batch && !request.transaction ? [batch, ...claimsOf(context().scopes)].join("\n") : batch;
    },
    singleLoader: (request) => runIn(contextOf([request]), () => singleLoader(request)),
    batchLoader: (requests) => runIn(contextOf(requests), () => batchLoader(requests)),
  };
}

function merge(contexts: Context[]): Context {
  return { scopes: [...new Set(contexts.flatMap(({ scopes }) => scopes))], retained: contexts.flatMap(({ retained }) => retained ?? []), isPrisma: true };
}

function refusal(): FencingError {
  return new FencingError(
    "Prisma runs queries in the context of other requests, so they cannot carry the claim by themselves: pass the PrismaClient to fences(), " +
      "each one if there are several. Use detach() for a query that needs no fence",
  );
}

/** Call it when `receiver`, a pool or client, gets a query. True if that is from a Prisma client that is not instrumented. */
export function noteIfUnfencedPrisma(query: unknown, receiver: object): boolean {
  const { rowMode, types, text = "" } = (query ?? {}) as QueryConfig;
  if (rowMode !== "array" || typeof types?.getTypeParser !== "function" || context().isPrisma) return false;

  // Other libraries send queries of the same shape. Only the stack tells them apart, and it is too slow to read for each query.
  const source = types.getTypeParser.toString();
  if (!seen.parsers.has(source)) seen.parsers.set(source, isCalledByPrisma());
  // An interactive transaction begins and ends without the loader, in its caller's context.
  if (!seen.parsers.get(source) || isTransactionControl(text)) return false;

  seen.used.add(receiver);
  return true;
}

/** Bundlers change the names of files and classes, but not those of methods. */
function isCalledByPrisma(): boolean {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 50;
  const stack = String(new Error().stack);
  Error.stackTraceLimit = stackTraceLimit;
  return /\bperformIO\b/.test(stack);
}

/** The error with which such a query must fail instead of being sent, if it runs under a claim. */
export function prismaRefusal(active: readonly Scope[]): FencingError | undefined {
  const scope = active.at(-1);
  if (!scope?.claim) return undefined;
  if (scope.lock) seen.locks.add(scope.lock.name);
  return refusal();
}

/** Throws if such a client has used this lock or pool. A hold cannot rely on seeing its own queries, because they may run in another context. */
export function assertWithoutUnfencedPrisma(name: string, database: object): void {
  // The queries of a transaction do not pass through the pool.
  const { _clients: clients } = database as { _clients?: object[] };
  if (Array.isArray(clients) && clients.some((client) => seen.used.has(client))) seen.used.add(database);
  if (seen.used.has(database) || seen.locks.has(name)) throw refusal();
}
