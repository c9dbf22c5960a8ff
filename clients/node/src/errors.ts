// The library's errors, and how to find them inside those of a framework.

/** The SQLSTATE with which a guard refuses a former owner. */
const NOT_OWNER = "FL002";
/** MariaDB's snapshot isolation reports a row that has changed since the transaction began. */
const RECORD_CHANGED = 1020;

/** The start of a message about code that is wrong although no lock was lost. */
export const MUST_CHANGE = "the code must change: ";

/** The base class. It is thrown itself for a set-up or statement that cannot be fenced. */
export class FencingError extends Error {
  override name = "FencingError";
}

/** Another worker owns the lock. Discard the work, including everything that was read for it. */
export class LostOwnership extends FencingError {
  override name = "LostOwnership";
  /** The guard's SQLSTATE, as in the error of node-postgres that this one replaces. */
  readonly code: string = NOT_OWNER;
}

/** On MySQL, the transaction read before its hold, so it may have missed the previous owner's writes. */
export class StaleSnapshot extends LostOwnership {
  override name = "StaleSnapshot";
}

/** The application's lock or its key is busy, so no work has begun. */
export class NotAcquired extends FencingError {
  override name = "NotAcquired";
}

/** With `requireCheck`, the guard was removed, or a hold's work has finished without a checked statement. Whatever it wrote was not fenced, and is not undone. */
export class NothingChecked extends FencingError {
  override name = "NothingChecked";
}

/** A claim from elsewhere is missing, incomplete or of another lock, so no work has begun. Reject the request. */
export class InvalidClaim extends FencingError {
  override name = "InvalidClaim";
}

/** The properties with which the drivers and Prisma's adapter describe an error of the server. */
interface ServerError {
  code?: unknown;
  sqlState?: unknown;
  errno?: unknown;
  message?: string;
}

export function sqlstate(error: unknown): unknown {
  const { sqlState, code } = (error ?? {}) as ServerError;
  return sqlState ?? code;
}

/** True if PostgreSQL lacks the schema or the function. */
export function isMissingFunction(error: unknown): boolean {
  return sqlstate(error) === "3F000" || sqlstate(error) === "42883";
}

/** Searches an error and those that it wraps. Sequelize has `original`, TypeORM `driverError`, Prisma `meta`, and an AggregateError `errors`. */
export function findError(error: unknown, matches: (link: ServerError) => boolean): ServerError | undefined {
  // A Set visits what is added during the loop, and each error only once.
  const chain = new Set([error]);
  for (const link of chain) {
    if (typeof link !== "object" || link === null) continue;
    if (matches(link)) return link;
    const { cause, original, driverError, errors, meta, driverAdapterError } = link as Record<string, unknown>;
    for (const next of [cause, original, driverError, errors, meta, driverAdapterError].flat()) chain.add(next);
  }
  return undefined;
}

/** True if a fence has moved since the transaction's snapshot. Either a successor has moved it, or the worker's own take or grant. */
export function isFenceConflict(error: ServerError): boolean {
  return error.errno === RECORD_CHANGED && /'(key_)?fences'/.test(error.message ?? "");
}

function isRefusal(error: ServerError): boolean {
  return sqlstate(error) === NOT_OWNER || isFenceConflict(error);
}

/** True if `error` is a guard's refusal, or wraps one. Inside a hold, an ORM throws its own error class. */
export function isLostOwnership(error: unknown): boolean {
  return findError(error, isRefusal) !== undefined;
}

/** Returns a LostOwnership for a refusal, and any other error unchanged. */
export function translate<E>(error: E): E | LostOwnership {
  const refusal = findError(error, isRefusal);
  if (refusal === undefined || error instanceof LostOwnership) return error;
  // The guards of MySQL distinguish this refusal only by their message.
  return refusal.message?.includes("snapshot is older") ? staleSnapshot(refusal.message, error) : new LostOwnership(refusal.message, { cause: error });
}

export function staleSnapshot(detail: string, cause: unknown): StaleSnapshot {
  return new StaleSnapshot(`${MUST_CHANGE}the transaction began before its hold: begin the transaction inside the hold, or use READ COMMITTED: ${detail}`, { cause });
}
