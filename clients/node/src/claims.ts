// The claims of the current asynchronous context.

import { AsyncLocalStorage } from "node:async_hooks";
import { translate } from "./errors";

/** A claim in use. Tasks and transactions that have it keep it after its hold, unless that has ended cleanly. */
export interface Scope {
  readonly claim: string;
  /** Absent for a claim that was obtained elsewhere. */
  readonly lock?: { readonly name: string; readonly key: string };
  /** The connections whose current or last transaction has run a query under this hold. */
  readonly connections?: Set<{ readonly hasOpenTransaction: boolean; hasWrittenIn?(scope: Scope): boolean }>;
  /** True if its transactions are fenced by `check`, because its database's queries do not carry the claim by themselves. */
  readonly needsCheck?: boolean;
  /** True if a transaction need not be checked until it writes or commits. */
  readonly defersReads?: boolean;
  ended?: boolean;
  /** True if the database has confirmed the claim at the end of the hold, and no trigger demands it. */
  endedCleanly?: boolean;
  /** True once a statement has carried the claim. */
  wasChecked?: boolean;
  /** Set by the test helper. */
  lost?: boolean;
}

/** node-postgres is instrumented only once, so all copies of this package in a process must share their state. */
export function processWide<T>(name: string, initial: T): T {
  return ((globalThis as Record<symbol, unknown>)[Symbol.for(`fencedlock.${name}`)] ??= initial) as T;
}

const storage = processWide("scopes", new AsyncLocalStorage<readonly Scope[]>());
/** The scopes that stay in use even after a clean end. */
const retained = processWide("retained-scopes", new AsyncLocalStorage<readonly Scope[]>());

// Under `fencedlock run`, the whole process is inside the lock.
const PROCESS_CLAIM = process.env.FENCEDLOCK_CLAIM ?? "";

// A Lease's claim ends with its holder's name, which may have the same suffix.
const CHECKED_CLAIM = /^[^=]+=[0-9]{1,16}@([0-9a-f-]{36}|[0-9]+-[0-9a-f]{16})-checked$/;

/** True if the guard may have no triggers, so that each transaction must call `fencedlock.enter`. */
export function isChecked(claim: string): boolean {
  return CHECKED_CLAIM.test(claim);
}

export function scopes(): readonly Scope[] {
  return (storage.getStore() ?? []).filter((scope) => !scope.endedCleanly || retained.getStore()?.includes(scope));
}

/** Whether there are claims, and the check of each can wait for the transaction's first write or its commit. */
export function deferReads(active: readonly Scope[]): boolean {
  const claimed = active.filter((scope) => scope.claim);
  return claimed.length > 0 && !PROCESS_CLAIM && claimed.every((scope) => scope.defersReads && !scope.ended);
}

/** The claims of the process and of these scopes, each once. */
export function claimsOf(active: readonly Scope[]): string[] {
  return [...new Set([PROCESS_CLAIM, ...active.map((scope) => scope.claim)].flatMap((claims) => claims.split("\n")))].filter(Boolean);
}

/** Runs `work` with exactly these scopes, and unwraps a refusal from a framework's error. */
export async function runWith<T>(active: readonly Scope[], work: () => T | PromiseLike<T>): Promise<T> {
  try {
    // A query builder runs only when it is awaited, so that must happen inside the context.
    return await storage.run(active, async () => await work());
  } catch (error) {
    throw translate(error);
  }
}

type Callable<This, Args extends unknown[], T> = (this: This, ...args: Args) => T;

/** Gives a function the current claims, whichever context calls it. Those in `kept` stay in use after a clean end. */
export function bind<This, Args extends unknown[], T>(callback: Callable<This, Args, T>, kept = retained.getStore()): Callable<This, Args, T> {
  const captured = scopes();
  return function (...args) {
    const call = () => storage.run(captured, () => callback.apply(this, args));
    return kept === retained.getStore() ? call() : retained.run(kept ?? [], call);
  };
}

/**
 * Binds the current claims to a function that an event emitter, a queue or a batch loader will call from another context.
 * Its writes are checked even after the hold has ended cleanly.
 */
export function propagate<This, Args extends unknown[], T>(callback: (this: This, ...args: Args) => T): (this: This, ...args: Args) => T {
  return bind(callback, scopes());
}

/** Calls `start` outside every hold. Use it to start a timer, server or consumer that outlives the hold. `FENCEDLOCK_CLAIM` still applies. */
export function detach<T>(start: () => T): T {
  return storage.run([], start);
}
