// What the library needs from a database, whichever server and driver it has.

import type { Scope } from "./claims";
import { FencingError } from "./errors";
import type { TimeLimit } from "./lender";

/** Runs one SQL statement without parameters in the caller's transaction. Its result is ignored. */
export type Run = (sql: string) => PromiseLike<unknown>;

/** The guard's functions. */
export type Routine = "ticket" | "begin_hold" | "end_hold" | "extend_key" | "floor" | "take";

export type Value = string | boolean | null;

/** The position of `may_block` among the values of begin_hold. */
export const MAY_BLOCK = 3;

export interface DatabaseAccess {
  /** True if the application's queries do not carry the claims by themselves. */
  readonly needsCheck: boolean;
  /** Throws if its queries would go out without the claims. It uses no connection. */
  assertFenceable?(): void;
  /** False only if the library sees the driver's transactions, and none is open in this process. */
  mayBeInTransaction(): boolean;
  /** Sends one message, which is a transaction of its own, and returns the result as text. The values are those of PostgreSQL's function. */
  call(routine: Routine, name: string, values: Value[], limit?: TimeLimit): Promise<string>;
  /** Like `call`, for any expression. Only PostgreSQL has it. */
  selectAlone?(expression: string): Promise<string>;
  /** Runs the statement that installs a guard. */
  install(sql: string): Promise<void>;
  isMissingRoutine(error: unknown): boolean;
  /** True if the lock has no enforcing guard here. */
  maySkipFence(name: string): Promise<boolean>;
  /** Fences the transaction in which `run` runs its statements, and calls `work`. Without claims, it sends nothing. */
  check<T>(run: Run, active: readonly Scope[], work?: () => T | PromiseLike<T>): Promise<T | undefined>;
}

export function endedEarly(cause: unknown): FencingError {
  return new FencingError(
    "the transaction ended inside check(), so its later statements were not fenced: " +
      "commit after check(). On MySQL, also remove DDL and LOCK TABLES from the work, and let a deadlock's error leave it",
    { cause },
  );
}

export function notInTransaction(cause: unknown): FencingError {
  return new FencingError("check() needs an open transaction: begin one first, and pass a function that runs SQL in it, not on the pool", { cause });
}
