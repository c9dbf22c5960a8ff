// The forms of an application's lock. Start from `withLock`.

import { runWith, scopes } from "./claims";
import { FencingError, isLostOwnership, NotAcquired } from "./errors";

export type Awaitable<T> = T | PromiseLike<T>;

/** What the application's lock library returns, such as a lock of Redlock 5 (`release`) or 4 (`unlock`). */
export type Lock = ({ release(): unknown } | { unlock(): unknown }) & {
  /** If present, it asks the lock service whether the lock is still held. A contended take is then repeated without releasing it. */
  owned?(): Awaitable<boolean>;
};

/** A function that releases the lock. */
export type Unlock = () => unknown;

/** A lock whose service issues increasing tokens. */
export type OrderedLock = Lock & { readonly token: number | bigint | string };

/** Acquires the lock. If that is busy, it throws, or returns false, null or undefined. It is called again after a contended take. */
export type Acquire<L extends Lock | Unlock = Lock> = () => Awaitable<L | false | null | undefined>;

/** A lock that runs a callback, such as Redlock's `using`. The callback's arguments are passed on to the work. */
export interface CallbackLock<Args extends unknown[] = unknown[]> {
  /** Calls `run` under the lock, and awaits it. If the lock is busy, it throws, or does not call `run`. It is called again after a contended take. */
  around(run: (...args: Args) => Promise<unknown>): unknown;
}

/** A lock while it is held. */
export interface Held {
  readonly token?: unknown;
  readonly owned?: (() => Awaitable<boolean>) | undefined;
  /** What a CallbackLock has passed to its callback. */
  readonly args?: readonly unknown[];
}

/** The hold's part in the release of its lock. */
export interface Release {
  /** True if a transaction that the hold has used is still open. */
  isUncommitted(): boolean;
  /** Learns that the lock may have expired. */
  noteFailure(): void;
}

/**
 * Calls `body` once while the lock is held.
 *
 * An expired lock cannot be released. That must neither hide LostOwnership nor fail work that has been committed, so it is only logged,
 * unless `body` succeeded and `isUncommitted`. The lock's error then rolls the transaction back. The guard cannot replace that if it only
 * observes, or if the successor takes no fence.
 */
export async function withLock<T>(name: string, lock: Acquire<Lock | Unlock> | CallbackLock, body: (held: Held) => Promise<T>, release: Release): Promise<T> {
  if (typeof lock !== "function") return runAround(name, lock, body, release);
  const { held, unlock } = await acquire(name, lock);
  let mustRelease = false;
  try {
    const result = await body(held);
    mustRelease = release.isUncommitted();
    return result;
  } finally {
    // Without its holds, the test helper lets a lock row be deleted.
    const claimsOnly = scopes().map(({ claim, needsCheck }) => ({ claim, needsCheck }));
    await runWith(claimsOnly, unlock).catch((error: unknown) => {
      release.noteFailure();
      if (mustRelease) throw error;
      console.warn(`fencedlock: the lock was not released: ${String(error)}`);
    });
  }
}

/** Throws unless `lock` has one of the forms that `withLock` accepts. */
export function assertLock(name: string, lock: unknown): void {
  if (typeof lock !== "function" && typeof (lock as Partial<CallbackLock> | null | undefined)?.around !== "function") {
    throw new TypeError(`the lock of ${name} must be a function that acquires it, or { around: (run) => … } for a lock that takes a callback`);
  }
}

function busy(name: string, hint = ""): NotAcquired {
  return new NotAcquired(`the lock of ${name} is held by another worker${hint}`);
}

async function acquire(name: string, acquireLock: Acquire<Lock | Unlock>): Promise<{ held: Held; unlock: Unlock }> {
  const lock = await acquireLock();
  if (lock === undefined) throw busy(name, ", or its function returns nothing. Pass a lock that takes a callback as { around: (run) => … }");
  if (!lock) throw busy(name);
  if (typeof lock === "function") return { held: {}, unlock: lock };
  if (typeof lock !== "object" || !("release" in lock || "unlock" in lock)) {
    throw new TypeError(
      `the function that acquires the lock of ${name} must return an object with release() or unlock(), a function that releases the lock, or false if the lock is busy`,
    );
  }
  return {
    held: { token: (lock as Partial<OrderedLock>).token, owned: lock.owned?.bind(lock) },
    unlock: () => ("release" in lock ? lock.release() : lock.unlock()),
  };
}

/** The lock's errors reach the caller as they would without a hold, unless they would hide LostOwnership. */
async function runAround<T>(name: string, lock: CallbackLock, body: (held: Held) => Promise<T>, release: Release): Promise<T> {
  // A lock with a queue calls back in the context of the previous holder.
  const inherited = scopes();
  let running: Promise<T> | undefined;
  let hasReturned = false;
  const run = (...args: unknown[]): Promise<T> => {
    if (hasReturned) return Promise.reject(new FencingError(`the lock of ${name} ran its callback after it had returned: return its promise from around()`));
    // A lock that retries its callback gets the first outcome again.
    running ??= runWith(inherited, () => body({ token: args[0], args }));
    // The lock may ignore this promise until the hold awaits it.
    running.catch(() => {});
    return running;
  };
  try {
    await lock.around(run);
  } catch (error) {
    hasReturned = true;
    const failure: unknown = await running?.then(
      () => undefined,
      (thrown: unknown) => thrown,
    );
    if (failure !== error) release.noteFailure();
    if (isLostOwnership(failure)) throw failure;
    throw error;
  }
  hasReturned = true;
  if (!running) throw busy(name);
  return running;
}
