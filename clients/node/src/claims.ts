// The claims of the current asynchronous context.

import { AsyncLocalStorage } from "node:async_hooks";
import { InvalidClaim, translate } from "./errors";

/** A claim in use. Tasks and transactions that have it keep it after its hold, unless that has ended cleanly. */
export interface Scope {
  readonly claim: string;
  /** Absent for a claim that was obtained elsewhere. */
  readonly lock?: { readonly name: string; readonly key: string };
  /** True if a statement must fail in a database without this lock's guard. */
  readonly isForwarded?: boolean;
  /** The connections whose current or last transaction has run a query under this hold. */
  readonly connections?: Set<{ mayLockKeyOf(scope: Scope): boolean }>;
  /** True if a transaction need not be checked until it writes or commits. */
  readonly defersReads?: boolean;
  /** The number of its statements and re-entries that have begun and not finished. */
  running?: number;
  /** It exists once the work has returned, and resolves when the guard has been told. */
  ended?: Promise<unknown>;
  /** True if the work and the release have succeeded, the database has confirmed the claim in between, and no trigger demands it. */
  endedCleanly?: boolean;
  /** True if one of its tasks may have been abandoned. They then stay checked even after a clean end. */
  keepsTasks?: boolean;
  /** True once a statement has carried the claim. */
  wasChecked?: boolean;
  /** Set by the test helper. */
  lost?: boolean;
}

export interface Context {
  readonly scopes: readonly Scope[];
  /** The scopes that stay in use even after a clean end. */
  readonly retained?: readonly Scope[];
  /** True in a request of an instrumented Prisma client. */
  readonly isPrisma?: boolean;
}

/** node-postgres is instrumented only once, so all copies of this package in a process must share their state. */
export function processWide<T>(name: string, initial: T): T {
  return ((globalThis as Record<symbol, unknown>)[Symbol.for(`fencedlock.${name}`)] ??= initial) as T;
}

const storage = processWide("context", new AsyncLocalStorage<Context>());
const warnings = processWide("warnings", new Set<string>());

// Under `fencedlock run`, the whole process is inside the lock.
export const PROCESS_CLAIM = process.env.FENCEDLOCK_CLAIM ?? "";

const CLAIM = /^[^\s=/]+\/[^\s=/]+=[0-9]+@[^\r]+$/;
// A Lease's claim ends with its holder's name, which may have the same suffix.
const CHECKED_CLAIM = /^[^=]+=[0-9]{1,16}@([0-9a-f-]{36}|[0-9]+-[0-9a-f]{16})-checked$/;

export function warnOnce(message: string): void {
  if (!warnings.has(message)) console.warn(`fencedlock: ${message}`);
  warnings.add(message);
}

/** No guard would check other text, so it must not pass for a claim. */
export function assertClaims(text: unknown, source: string): void {
  if (typeof text !== "string" || !text.split("\n").every((line) => CLAIM.test(line))) {
    throw new InvalidClaim(`${source} is not a claim: expected namespace/lock=epoch@holder on each line`);
  }
}

/** True if the guard may have no triggers, so that each transaction must call `enter`. */
export function isChecked(claim: string): boolean {
  return CHECKED_CLAIM.test(claim);
}

export function lockOf(claim: string): string {
  return claim.slice(0, claim.indexOf("="));
}

/** Where a claim comes from. One that is not from a hold of this process may be truncated, or meant for another database. */
export function originOf(claim: string, among: Iterable<Scope>): "hold" | "forwarded" | "elsewhere" {
  const having = [...among].filter((scope) => scope.claim === claim);
  if (having.some((scope) => scope.isForwarded)) return "forwarded";
  return having.some((scope) => scope.lock) ? "hold" : "elsewhere";
}

export function context(): Context {
  return storage.getStore() ?? { scopes: [] };
}

export function scopes(): readonly Scope[] {
  const current = context();
  return current.scopes.filter((scope) => !scope.endedCleanly || scope.keepsTasks || current.retained?.includes(scope));
}

/** Counts a statement or re-entry as running in these scopes, until the returned function is called. */
export function countAsRunning(active: readonly Scope[]): () => void {
  const add = (change: number) => active.forEach((scope) => (scope.running = (scope.running ?? 0) + change));
  add(1);
  return () => add(-1);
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

export function runIn<T>(given: Context, work: () => T): T {
  return storage.run(given, work);
}

/** Runs `work` with exactly these scopes, and unwraps a refusal from a framework's error. */
export async function runWith<T>(active: readonly Scope[], work: () => T | PromiseLike<T>): Promise<T> {
  try {
    // A query builder runs only when it is awaited, so that must happen inside the context.
    return await runIn({ scopes: active, retained: context().retained }, async () => await work());
  } catch (error) {
    throw translate(error);
  }
}

type Callable<This, Args extends unknown[], T> = (this: This, ...args: Args) => T;

/** Gives a function the current claims, whichever context calls it. */
export function bind<This, Args extends unknown[], T>(callback: Callable<This, Args, T>, captured = context()): Callable<This, Args, T> {
  return function (...args) {
    return runIn(captured, () => callback.apply(this, args));
  };
}

/**
 * Binds the current claims to a function that an event emitter, a queue or a batch loader will call from another context.
 * Its writes are checked even after the hold has ended cleanly.
 */
export function propagate<This, Args extends unknown[], T>(callback: (this: This, ...args: Args) => T): (this: This, ...args: Args) => T {
  return bind(callback, { scopes: scopes(), retained: scopes() });
}

/** Calls `start` outside every hold. Use it to start a timer, server or consumer that outlives the hold. `FENCEDLOCK_CLAIM` still applies. */
export function detach<T>(start: () => T): T {
  return runIn({ scopes: [] }, start);
}
