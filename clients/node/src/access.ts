// What the library needs from a database, whichever server and driver it has.

import { FencingError } from "./errors";

/** Runs one SQL statement without parameters in the caller's transaction. Its result is ignored. */
export type Run = (sql: string) => PromiseLike<unknown>;

/** The guard's functions. */
export type Routine = "ticket" | "take_checked" | "extend_key" | "claim_state" | "floor" | "take";

export interface DatabaseAccess {
  /** True if the application's queries do not carry the claims by themselves. */
  readonly needsCheck: boolean;
  /** Commits a transaction of its own at READ COMMITTED, and returns the result as text. */
  call(routine: Routine, values: string[]): Promise<string>;
  /** Like `call`, for any expression. Only PostgreSQL has it. */
  selectAlone?(expression: string, values: (string | null)[]): Promise<string>;
  isMissingRoutine(error: unknown): boolean;
  /** True if the lock has no enforcing guard here. */
  maySkipFence(name: string): Promise<boolean>;
  /** Fences the transaction in which `run` runs its statements, and calls `work`. Without claims, it sends nothing. */
  check<T>(run: Run, claims: readonly string[], work?: () => T | PromiseLike<T>): Promise<T | undefined>;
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
