// Keeps the claims of the current context away from Prisma's queries.
//
// Prisma sends all transactions and findUnique calls of one tick from a single callback, in the context of the first caller. A former owner's
// write would go out without its claim, and another request's with it. So only `check` can fence Prisma, and other holds that use it fail.

import { processWide, type Scope } from "./claims";
import type { QueryConfig } from "./driver";
import { FencingError } from "./errors";
import { isEnding } from "./sql";

const seen = processWide("prisma", {
  /** Whether a query is Prisma's, by the source text of its type parser. */
  parsers: new Map<string, boolean>(),
  /** The clients and pools that Prisma has used. */
  used: new WeakSet<object>(),
  /** The locks whose holds have used Prisma without `check`. */
  locks: new Set<string>(),
});

function refusal(): FencingError {
  return new FencingError(
    "Prisma runs queries in the context of other requests, so they cannot carry the claim by themselves: pass the PrismaClient to fences(), " +
      "and call check() first in each transaction. Use detach() for a query that needs no fence",
  );
}

/** Call it when `receiver`, a pool or client, gets a query from the application. */
export function noteIfPrisma(query: unknown, receiver: object): boolean {
  const { rowMode, types } = (query ?? {}) as QueryConfig;
  if (rowMode !== "array" || typeof types?.getTypeParser !== "function") return false;
  // Other libraries send queries of the same shape. Only the stack tells them apart, and it is too slow to read for each query.
  const source = types.getTypeParser.toString();
  if (!seen.parsers.has(source)) seen.parsers.set(source, isCalledByPrisma());
  if (!seen.parsers.get(source)) return false;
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

/** The error with which Prisma's statement must fail instead of being sent, if the innermost hold relies on its context. */
export function prismaRefusal(sql: string, active: readonly Scope[]): FencingError | undefined {
  const scope = active.at(-1);
  // Prisma returns the client to the pool even if its COMMIT or ROLLBACK was not sent.
  if (!scope?.claim || scope.needsCheck || isEnding(sql)) return undefined;
  if (scope.lock) seen.locks.add(scope.lock.name);
  return refusal();
}

/** Throws if Prisma has used this lock or pool. A hold cannot rely on seeing its own queries, because they may run in another context. */
export function assertWithoutPrisma(name: string, database: object): void {
  // The queries of a transaction do not pass through the pool.
  if ((database as { _clients?: object[] })._clients?.some((client) => seen.used.has(client))) seen.used.add(database);
  if (seen.used.has(database) || seen.locks.has(name)) throw refusal();
}
