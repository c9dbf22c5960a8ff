// The forms of an application's lock. Start from `withLock`.

import { runWith, scopes } from "./claims";
import { FencingError, LostOwnership, NotAcquired } from "./errors";

const SHARED_LOCK = "a shared lock has several owners at once, so it cannot be fenced: hold the exclusive lock, and use the shared one without a hold";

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

export type AnyLock = Acquire<Lock | Unlock> | CallbackLock;

/** A lock while it is held. */
export interface Held {
  readonly token?: unknown;
  readonly owned?: (() => Awaitable<boolean>) | undefined;
  /** True if the lock says that it has waited for its turn. */
  readonly hasWaited?: boolean;
  /** What a CallbackLock has passed to its callback. */
  readonly args?: readonly unknown[];
}

/** Calls `body` once while the lock is held. The lock's own errors reach the caller as they would without a hold, unless they would hide that of `body`. */
export async function withLock<T>(name: string, lock: AnyLock, body: (held: Held) => Promise<T>, noteFailedRelease: () => void): Promise<T> {
  // A lock with a queue calls back in the context of the previous holder.
  const inherited = scopes();
  let running: Promise<T> | undefined;
  let hasReturned = false;
  const run = (held: Held, given: unknown): Promise<T> => {
    if (hasReturned) return Promise.reject(new FencingError(`the lock of ${name} ran its callback after it had returned: return its promise from around()`));
    // A lock that retries its callback gets the first outcome again.
    running ??= runWith(inherited, () => (isShared(given) ? Promise.reject(new FencingError(SHARED_LOCK)) : body(held)));
    // The lock may ignore this promise until the hold awaits it.
    running.catch(() => {});
    return running;
  };

  try {
    await (typeof lock === "function" ? acquireAround(name, lock, run) : lock.around((...args) => run({ token: args[0], args }, args[0])));
  } catch (error) {
    hasReturned = true;
    noteFailedRelease();
    await running?.catch((failure: unknown) => {
      if (failure !== error) attachOrLog(error, failure);
      throw failure;
    });
    throw error;
  }

  hasReturned = true;
  if (!running) throw busy(name);
  return running;
}

function attachOrLog(ofRelease: unknown, failure: unknown): void {
  if (failure instanceof LostOwnership && failure.cause === undefined) failure.cause = ofRelease;
  else console.warn(`fencedlock: the lock was not released: ${String(ofRelease)}`);
}

/** A lock of the Web Locks API has its mode. */
function isShared(lock: unknown): boolean {
  return (lock as { mode?: unknown } | null | undefined)?.mode === "shared";
}

/** Redlock 5 lists its attempts, and Redlock 4 counts them. Its settings prove nothing, because each call may override them. */
function hasWaited(lock: object): boolean {
  const { redlock, attempts } = lock as { redlock?: unknown; attempts?: unknown[] | number };
  return redlock !== undefined && (Array.isArray(attempts) ? attempts.length : Number(attempts)) > 1;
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

/** It throws only the lock's own errors: `run` reports its outcome itself. */
async function acquireAround(name: string, acquire: Acquire<Lock | Unlock>, run: (held: Held, lock: unknown) => Promise<unknown>): Promise<void> {
  const lock = await acquire();
  if (lock === undefined) throw busy(name, ", or its function returns nothing. Pass a lock that takes a callback as { around: (run) => … }");
  if (!lock) throw busy(name);
  if (typeof lock !== "function" && (typeof lock !== "object" || !("release" in lock || "unlock" in lock))) {
    throw new TypeError(
      `the function that acquires the lock of ${name} must return an object with release() or unlock(), a function that releases the lock, or false if the lock is busy`,
    );
  }

  const held = typeof lock === "function" ? {} : { token: (lock as Partial<OrderedLock>).token, owned: lock.owned?.bind(lock), hasWaited: hasWaited(lock) };
  await run(held, lock).catch(() => {});

  // Without its holds, the test helper lets a lock row be deleted.
  const claimsOnly = scopes().map(({ claim }) => ({ claim }));
  await runWith(claimsOnly, () => (typeof lock === "function" ? lock() : "release" in lock ? lock.release() : lock.unlock()));
}
