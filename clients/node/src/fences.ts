// Runs work under the application's lock and its fence. Start from `fences`.

import { type Check, checkFor } from "./check";
import { assertClaims, runWith, type Scope, scopes } from "./claims";
import { accessOf, type Database } from "./databases";
import { type ForwardedOptions, requireForwarded } from "./forwarded";
import { guardSql } from "./guard";
import { hold } from "./hold";
import { install } from "./instrument";
import { type Ledger, TableLedger } from "./ledger";
import { type Acquire, type AnyLock, assertLock, type Awaitable, type CallbackLock, type Lock, type OrderedLock, type Unlock } from "./locks";
import { type Fencing, isFencingOff, skippedFence } from "./off";
import { assertWithoutUnfencedPrisma } from "./prisma";
import { type Fence, Protocol } from "./protocol";
import { simulatedLoss } from "./simulation";

/** One of many things under a FencedLock, such as a report's ID. The key of a lock without keys is "". */
export type Key = string | number | bigint;

export interface Claim {
  /** `namespace/lock=epoch@holder`, on one line for each key, or "" with fencing off. */
  readonly claim: string;
  /** Fences a transaction of mysql2. The queries of node-postgres, Prisma and postgres.js 4 need no such call. */
  readonly check: Check;
}

export interface Hold extends Claim {
  /** Restarts each key's `keyRetention`, or throws LostOwnership. It does not extend the application's lock. */
  extend(): Promise<void>;
}

export interface Options {
  /** "off" keeps the lock and skips the fence, for tests and development. A non-empty FENCEDLOCK_FENCING takes precedence. */
  fencing?: Fencing | undefined;
  /** If true, a hold that checks no statement throws NothingChecked. Otherwise it logs a warning. It is true by default where transactions need `check`. */
  requireCheck?: boolean | undefined;
  /** A second pool of the same database, for the library's own calls. Behind a pooler, give it an address that the application's transactions cannot fill. */
  takePool?: Database | undefined;
}

/** What only the application knows about its lock. */
export interface LockOptions {
  /** True if the lock waits until each caller has had its turn. Never set it for a lock that lets only one worker run a job. */
  waits?: boolean | undefined;
  /** True if the lock is granted again to its owner. A nested hold then keeps the claim of the outer one, if that is still running. */
  reentrant?: boolean | undefined;
}

/** The fences of one database. */
export interface Fences {
  /**
   * Holds the lock, and the fence of `key` under the FencedLock `name` (namespace/name). Calls `work` once, and then releases the lock.
   * Every query that `work` starts carries the claim; with mysql2, call `check`. If the lock locks several keys at once, pass an array of them.
   *
   * @throws NotAcquired if the lock or the key is busy, unless the lock throws an error of its own.
   * @throws LostOwnership if a write was refused, or another worker has taken the key by the time `work` returns. What it has committed stands.
   * @throws the lock's error if `work` succeeded and the lock cannot be released.
   */
  hold<T>(
    name: string,
    key: Key | readonly Key[],
    lock: Acquire<Lock | Unlock> | CallbackLock,
    // eslint-disable-next-line @typescript-eslint/no-explicit-any -- TypeScript cannot infer what `around` passes to its callback
    work: (hold: Hold, ...args: any[]) => Awaitable<T>,
    options?: LockOptions,
  ): Promise<T>;
  /** Like `hold`, but presents the lock's token to the fence. A CallbackLock passes the token to its callback. */
  holdOrdered<T>(name: string, lock: Acquire<OrderedLock> | CallbackLock<[OrderedLock["token"]]>, work: (hold: Hold) => Awaitable<T>, options?: LockOptions): Promise<T>;
  /** Like the function `withClaim`, but also for a database that needs `check`. */
  withClaim<T>(claim: string, work: (claim: Claim) => Awaitable<T>): Promise<T>;
}

/** What `fences` returns. It is a type of its own, so that an application's mock of `Fences` needs none of these methods. */
export interface DatabaseFences extends Fences {
  /** Like the function `forwarded`, but also for a database that needs `check`. */
  forwarded<T>(lock: string, claim: string | null | undefined, work: (claim: Claim) => Awaitable<T>, options?: ForwardedOptions): Promise<T>;
  /** Installs or upgrades the guard of `name` on PostgreSQL, with the statement of `guardSql`. With fencing off, it does nothing. */
  install(name: string, workerRole?: string): Promise<void>;
  /**
   * Voids the key's claims without any lock, as when its job is cancelled. With fencing off, it does nothing.
   *
   * @throws NotAcquired if a transaction of a hold that has ended cleanly stays open.
   */
  revoke(name: string, key: Key | readonly Key[]): Promise<void>;
  /** The operation ledger that `fencedlock ledger print` has created in this database. */
  ledger(schema: string, table: string): Ledger;
}

type Work<T> = (hold: Hold, ...args: unknown[]) => Awaitable<T>;

/** Returns the fences of `database`, and makes its queries carry the claims if its driver allows that. It does not connect. */
export function fences(database: Database, options: Options = {}): DatabaseFences {
  const access = accessOf(database);
  const ownAccess = options.takePool ? accessOf(options.takePool) : access;
  const protocol = new Protocol(ownAccess, access);
  const isOff = () => isFencingOff(options.fencing);

  async function holdWith<T>(fence: Fence, name: string, keys: string[], lock: AnyLock, work: Work<T>, { reentrant }: LockOptions = {}): Promise<T> {
    assertLock(name, lock);
    const assertFenceable = () => isOff() || assertWithoutUnfencedPrisma(name, database ?? {});
    assertFenceable();
    // The library's own calls check only the pool that they use.
    if (options.takePool && !isOff()) access.assertFenceable?.();

    return hold({
      name,
      keys,
      lock,
      fence: isOff() ? skippedFence(ownAccess, name) : fence,
      isReentrant: reentrant === true,
      requireCheck: options.requireCheck,
      needsCheck: access.needsCheck,
      async work(ofKeys, active, args) {
        const result = await runWith(active, () => work(handleOf(name, ofKeys, active), ...args));
        assertFenceable();
        return result;
      },
    });
  }

  function handleOf(name: string, ofKeys: readonly Scope[], active: readonly Scope[]): Hold {
    const claims = ofKeys.map((scope) => scope.claim).filter(Boolean);
    const extend = async () => {
      const loss = simulatedLoss(undefined, active);
      if (loss) throw loss;
      for (const claim of claims) await runWith(active, () => protocol.extend(name, claim));
    };
    return { claim: claims.join("\n"), check: checkFor(access, active), extend };
  }

  function runWithClaim<T>(scope: Scope, work: (claim: Claim) => Awaitable<T>): Promise<T> {
    return addClaim(scope, (active) => work({ claim: scope.claim, check: checkFor(access, active) }));
  }

  return {
    hold: async (name, key, lock, work, ofLock) => holdWith(protocol.forKeys(name, ofLock?.waits), name, textsOf(name, key), lock, work, ofLock),
    holdOrdered: (name, lock, work, ofLock) => holdWith(protocol.forOrderedToken(name), name, [""], lock, work, ofLock),
    withClaim: (claim, work) => runWithClaim({ claim }, work),
    forwarded: async (lock, claim, work, accepted) => runWithClaim({ claim: requireForwarded(lock, claim, accepted), isForwarded: true }, work),
    install: async (name, workerRole) => (isOff() ? undefined : access.install(guardSql(name, workerRole))),
    revoke: async (name, key) => (isOff() ? undefined : protocol.revoke(name, textsOf(name, key))),
    ledger: (schema, table) => new TableLedger(ownAccess, schema, table),
  };
}

/** They are sorted, so that two workers meet at their first common key. */
function textsOf(name: string, given: Key | readonly Key[]): string[] {
  const keys = Array.isArray(given) ? [...(given as readonly Key[])] : [given as Key];
  if (keys.length === 0) throw new TypeError(`the array of keys of ${name} is empty: pass at least one, or "" for a lock without keys`);
  for (const key of keys) {
    // Anything else could give two spellings of one key, or "undefined" for all of them.
    if (typeof key !== "string" && typeof key !== "bigint" && !Number.isSafeInteger(key)) {
      throw new TypeError(`the key of ${name} must be a string or an integer, not ${typeof key === "number" ? key : typeof key}`);
    }
  }
  return [...new Set(keys.map(String))].sort();
}

/**
 * Adds a claim that was obtained elsewhere, such as from a Lease's grant, to the queries that `work` starts.
 *
 * @throws InvalidClaim unless each line of it is a claim.
 */
export async function withClaim<T>(claim: string, work: () => Awaitable<T>): Promise<T> {
  install();
  return addClaim({ claim }, () => work());
}

/**
 * Like `withClaim`, for text from another process. A statement fails in a database without the guard of `lock` (namespace/name).
 *
 * @throws InvalidClaim unless it is one whole checked claim of `lock`.
 */
export async function forwarded<T>(lock: string, claim: string | null | undefined, work: () => Awaitable<T>, options?: ForwardedOptions): Promise<T> {
  install();
  return addClaim({ claim: requireForwarded(lock, claim, options), isForwarded: true }, () => work());
}

async function addClaim<T>(scope: Scope, work: (active: readonly Scope[]) => Awaitable<T>): Promise<T> {
  assertClaims(scope.claim, "this text");
  const active = [...scopes(), scope];
  return runWith(active, () => work(active)).finally(() => (scope.ended = Promise.resolve()));
}
