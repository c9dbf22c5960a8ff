// Runs work under the application's lock and its fence. Start from `fences`.

import { type Check, checkFor } from "./check";
import { isChecked, runWith, type Scope, scopes } from "./claims";
import { accessOf, type Database } from "./databases";
import { ClaimStates } from "./ending";
import { FencingError } from "./errors";
import { type ForwardedOptions, requireForwarded } from "./forwarded";
import { reportNothingChecked } from "./idle";
import { callsEnter, install } from "./install";
import { type Ledger, TableLedger } from "./ledger";
import { type Acquire, assertLock, type Awaitable, type CallbackLock, type Held, type Lock, type OrderedLock, type Release, type Unlock, withLock } from "./locks";
import { assertMaySkipFence, type Fencing, isFencingOff } from "./off";
import { isLeftOpen, noteEnded, reportLeftOpen } from "./open-transactions";
import { assertWithoutPrisma } from "./prisma";
import { Protocol, type Take } from "./protocol";
import { simulatedLoss } from "./simulation";

/** One of many things under a FencedLock, such as a report's ID. The key of a lock without keys is "". */
export type Key = string | number | bigint;

export interface Claim {
  /** `namespace/lock=epoch@holder`, on one line for each key, or "" with fencing off. */
  readonly claim: string;
  /** Fences a transaction of Prisma, postgres.js or mysql2. The queries of node-postgres need no such call. */
  readonly check: Check;
}

export interface Hold extends Claim {
  /** Restarts each key's `keyRetention`, or throws LostOwnership. It does not extend the application's lock. */
  extend(): Promise<void>;
}

export interface Options {
  /** "off" keeps the lock and skips the fence, for tests and development. A non-empty FENCEDLOCK_FENCING takes precedence. */
  fencing?: Fencing | undefined;
  /** If true, a hold in which no statement was checked throws NothingChecked. Otherwise it logs a warning, once for each lock. */
  requireCheck?: boolean | undefined;
}

/** The fences of one database. */
export interface Fences {
  /**
   * Holds the lock, and the fence of `key` under the FencedLock `name` (namespace/name). Calls `work` once, and then releases the lock.
   * Every query of node-postgres that `work` starts carries the claim; with another driver, call `check`.
   * If the lock locks several keys at once, pass an array of them. A nested hold of the same key keeps the outer claim, even one that is no longer current.
   *
   * @throws NotAcquired if the lock is busy, unless it throws an error of its own.
   * @throws LostOwnership if `work` fails because a write was refused.
   * @throws the lock's error if it cannot be released, but only if `work` succeeded and a transaction that it used is still open, or from a CallbackLock.
   */
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- TypeScript cannot infer what `around` passes to its callback
  hold<T>(name: string, key: Key | readonly Key[], lock: Acquire<Lock | Unlock> | CallbackLock, work: (hold: Hold, ...args: any[]) => Awaitable<T>): Promise<T>;
  /** Like `hold`, but presents the lock's token to the fence. A CallbackLock passes the token to its callback. */
  holdOrdered<T>(name: string, lock: Acquire<OrderedLock> | CallbackLock<[OrderedLock["token"]]>, work: (hold: Hold) => Awaitable<T>): Promise<T>;
  /** Like the function `withClaim`, but also for a database that needs `check`. */
  withClaim<T>(claim: string, work: (claim: Claim) => Awaitable<T>): Promise<T>;
}

/** What `fences` returns. It is a type of its own, so that an application's mock of `Fences` needs none of these methods. */
export interface DatabaseFences extends Fences {
  /** Like the function `forwarded`, but also for a database that needs `check`. */
  forwarded<T>(lock: string, claim: string | null | undefined, work: (claim: Claim) => Awaitable<T>, options?: ForwardedOptions): Promise<T>;
  /** The operation ledger that `fencedlock ledger print` has created in this database. */
  ledger(schema: string, table: string): Ledger;
}

type AnyLock = Acquire<Lock | Unlock> | CallbackLock;
type Work<T> = (hold: Hold, ...args: unknown[]) => Awaitable<T>;

/** Returns the fences of `database`. If its queries can carry the claims by themselves, it makes node-postgres send them. It does not connect. */
export function fences(database: Database, options: Options = {}): DatabaseFences {
  const access = accessOf(database);
  const { needsCheck } = access;
  const protocol = new Protocol(access);
  const claimStates = new ClaimStates(access);

  /** The guard of an ordered token does not tell how a hold has ended, so that has no `states`. */
  async function hold<T>(name: string, keys: string[], lock: AnyLock, prepare: (keys: string[]) => Promise<Take>, work: Work<T>, states?: ClaimStates): Promise<T> {
    assertLock(name, lock);
    const isFor = (scope: Scope, among: string[]) => scope.lock?.name === name && among.includes(scope.lock.key);
    const running = scopes().filter((scope) => isFor(scope, keys) && !scope.ended);
    const missing = keys.filter((key) => !running.some((scope) => scope.lock?.key === key));
    if (missing.length === 0) return call(work, name, running, scopes());

    const isOff = isFencingOff(options.fencing);
    if (!isOff && !needsCheck) assertWithoutPrisma(name, database);
    reportLeftOpen(name, missing);
    // The new hold replaces an inherited one of the same key, which has ended.
    const inherited = scopes().filter((scope) => !isFor(scope, missing));
    const connections: Scope["connections"] = new Set();
    let own: Scope[] = [];
    const noteCleanEnd = (isClean: boolean) => own.forEach((scope) => (scope.endedCleanly = isClean));
    const end = async () => {
      own.forEach(noteEnded);
      noteCleanEnd((await states?.endsCleanly(name, own)) ?? false);
    };
    const release: Release = { isUncommitted: () => isLeftOpen({ connections }), noteFailure: () => noteCleanEnd(false) };

    const body = async (claims: string[], { args }: Held) => {
      const defersReads = (await states?.defersReads(name, claims[0]!)) ?? false;
      own = missing.map((key, index): Scope => ({ claim: claims[index]!, lock: { name, key }, connections, needsCheck, defersReads }));
      const result = await call(work, name, [...running, ...own], [...inherited, ...own], args).finally(end);
      if (!isOff && !needsCheck) assertWithoutPrisma(name, database);
      if (!isOff && !own.some((scope) => scope.wasChecked)) reportNothingChecked(name, options.requireCheck ?? false);
      return result;
    };
    return runWith(inherited, () => withFence(name, lock, () => (isOff ? skipFence(name, missing) : prepare(missing)), body, release));
  }

  /** `own` has a scope for each key of the hold. */
  function call<T>(work: Work<T>, name: string, own: readonly Scope[], active: readonly Scope[], args: readonly unknown[] = []): Promise<T> {
    const claims = own.map((scope) => scope.claim).filter(Boolean);
    const extend = async () => {
      const loss = simulatedLoss(undefined, active);
      if (loss) throw loss;
      for (const claim of claims) await runWith(active, () => protocol.extend(name, claim));
    };
    return runWith(active, () => work({ claim: claims.join("\n"), check: checkFor(access, active), extend }, ...args));
  }

  async function skipFence(name: string, keys: string[]): Promise<Take> {
    await assertMaySkipFence(access, name);
    return () => Promise.resolve(keys.map(() => ""));
  }

  function runWithClaim<T>(claim: string, work: (claim: Claim) => Awaitable<T>): Promise<T> {
    return addClaim({ claim, needsCheck }, (active) => work({ claim, check: checkFor(access, active) }));
  }

  return {
    hold: async (name, key, lock, work) => hold(name, textsOf(name, key), lock, (keys) => protocol.prepareKeys(name, keys), work, claimStates),
    holdOrdered: (name, lock, work) => hold(name, [""], lock, () => protocol.prepareOrdered(name), work),
    withClaim: runWithClaim,
    forwarded: async (lock, claim, work, accepted) => runWithClaim(requireForwarded(lock, claim, accepted), work),
    ledger: (schema, table) => new TableLedger(access, schema, table),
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

/** Acquires the lock until a take succeeds, and then calls `body` with the claims. */
async function withFence<T>(
  name: string,
  lock: AnyLock,
  prepare: () => Promise<Take>,
  body: (claims: string[], held: Held) => Promise<T>,
  release: Release,
): Promise<T> {
  for (;;) {
    const take = await prepare();
    let isContended = false;
    const takeAndWork = async (held: Held) => {
      const claims = await take(held);
      if (claims !== undefined) return body(claims, held);
      isContended = true;
      // If its callback returned, a CallbackLock might record the work as done.
      throw new FencingError(`another take of ${name} came first, so the work has not begun and the lock is acquired again`);
    };
    try {
      return await withLock(name, lock, takeAndWork, release);
    } catch (error) {
      if (!isContended) throw error;
    }
  }
}

/** Adds a claim that was obtained elsewhere, such as from a Lease's grant, to the queries of node-postgres that `work` starts. */
export async function withClaim<T>(claim: string, work: () => Awaitable<T>): Promise<T> {
  install();
  return addClaim({ claim }, () => work());
}

/**
 * Like `withClaim`, for text from another process.
 *
 * @throws InvalidClaim unless it is one whole checked claim of `lock` (namespace/name).
 */
export async function forwarded<T>(lock: string, claim: string | null | undefined, work: () => Awaitable<T>, options?: ForwardedOptions): Promise<T> {
  return withClaim(requireForwarded(lock, claim, options), work);
}

async function addClaim<T>(scope: Scope, work: (active: readonly Scope[]) => Awaitable<T>): Promise<T> {
  if (!scope.claim.includes("=")) throw new TypeError(`${JSON.stringify(scope.claim)} is not a claim: expected namespace/lock=epoch@holder`);
  if (!scope.needsCheck && !callsEnter() && scope.claim.split("\n").some(isChecked)) {
    throw new FencingError("an earlier version of fencedlock has instrumented node-postgres, and would not check this claim: upgrade every copy that `npm ls fencedlock` lists");
  }
  const active = [...scopes(), scope];
  return runWith(active, () => work(active)).finally(() => (scope.ended = true));
}
