// One hold, from the ticket to the release of its lock. Start from `hold`.

import { countAsRunning, isChecked, runWith, type Scope, scopes, warnOnce } from "./claims";
import { FencingError, LostOwnership, NothingChecked } from "./errors";
import { type AnyLock, type Held, withLock } from "./locks";
import { noteEnded, reportLeftOpen } from "./open-transactions";
import type { Ending, Fence, Taken } from "./protocol";

export interface HoldRequest<T> {
  readonly name: string;
  readonly keys: readonly string[];
  readonly lock: AnyLock;
  readonly fence: Fence;
  readonly isReentrant: boolean;
  /** The application's option. */
  readonly requireCheck: boolean | undefined;
  /** True if the driver needs `check`. A hold without one is then an error by default. */
  readonly needsCheck: boolean;
  /** `ofKeys` has a scope for each key, and `active` also has those of the surrounding holds. */
  work(ofKeys: readonly Scope[], active: readonly Scope[], args: readonly unknown[]): Promise<T>;
}

/** Acquires the lock until a take succeeds, and then runs the work once. */
export async function hold<T>(request: HoldRequest<T>): Promise<T> {
  const inherited = scopes();
  const reentered = request.isReentrant ? inherited.filter((scope) => hasKeyOf(request, scope)) : [];
  reportLeftOpen(request.name, request.keys.filter((key) => !reentered.some((scope) => scope.lock?.key === key && !scope.ended)));

  // A task inherits its creator's claims, but not its lock. So the claims of these keys have no part in acquiring it.
  const unrelated = inherited.filter((scope) => !hasKeyOf(request, scope));
  for (;;) {
    await request.fence.prepare();
    const attempt = new Attempt(request, inherited, reentered);
    try {
      const result = await runWith(unrelated, () => withLock(request.name, request.lock, (held) => attempt.run(held), () => attempt.noteFailedRelease()));
      attempt.reportIfNothingChecked();
      return result;
    } catch (error) {
      if (!attempt.wasRefused) throw error;
    }
  }
}

function hasKeyOf({ name, keys }: HoldRequest<unknown>, scope: Scope): boolean {
  return scope.lock?.name === name && keys.includes(scope.lock.key);
}

/** What happens during one acquisition of the lock. */
class Attempt<T> {
  wasRefused = false;
  /** The scopes of the keys that it has taken. */
  private own: Scope[] = [];
  private hasReleaseFailed = false;

  constructor(
    private readonly request: HoldRequest<T>,
    private readonly inherited: readonly Scope[],
    private readonly reentered: readonly Scope[],
  ) {}

  async run(held: Held): Promise<T> {
    const { name } = this.request;
    const kept = this.reentered.filter((scope) => !scope.ended);
    const leaveOuterHolds = countAsRunning(kept);
    let result: T;
    try {
      await this.take(this.request.keys.filter((key) => !kept.some((scope) => scope.lock?.key === key)), held);
      const surrounding = this.inherited.filter((scope) => kept.includes(scope) || !hasKeyOf(this.request, scope));
      result = await this.request.work([...kept, ...this.own], [...surrounding, ...this.own], held.args ?? []);
    } catch (error) {
      for (const scope of kept) scope.keepsTasks = true;
      const ending = await this.end(false);
      if (ending === "lost" || ending === "observed-loss") console.warn(`fencedlock: ${lostHold(name)}`);
      throw error;
    } finally {
      leaveOuterHolds();
    }

    const ending = await this.end(true);
    if (ending === "lost") throw new LostOwnership(lostHold(name));
    if (ending === "observed-loss") console.warn(`fencedlock: ${lostHold(name)}`);
    for (const scope of this.own) scope.endedCleanly = ending === "clean" && !scope.lost && !this.hasReleaseFailed;
    return result;
  }

  noteFailedRelease(): void {
    this.hasReleaseFailed = true;
    for (const scope of this.own) scope.endedCleanly = false;
  }

  /** Each lock is logged once, because a job that finds nothing to do checks nothing either. */
  reportIfNothingChecked(): void {
    if (!this.own.some((scope) => scope.claim) || this.own.some((scope) => scope.wasChecked)) return;
    const message =
      `no statement was checked in the hold of ${this.request.name}. Its writes are not fenced if they use another pool or driver, ` +
      "run in another thread or without the hold's context, or are committed after the hold.";
    if (this.request.requireCheck ?? this.request.needsCheck) throw new NothingChecked(message);
    warnOnce(message);
  }

  private async take(keys: readonly string[], held: Held): Promise<void> {
    if (keys.length === 0) return;
    const { name, fence } = this.request;
    // A re-entrant lock may be granted while the outer hold still asks whether its claim is current.
    for (const scope of this.reentered) await scope.ended;

    const taken = await fence.take(keys, held);
    this.wasRefused = taken === undefined;
    // If its callback returned, a CallbackLock might record the work as done.
    if (!taken) throw new FencingError(`another take of ${name} came first, so the work has not begun and the lock is acquired again`);

    this.own = scopesOf(name, keys, taken);
    if (taken.isGuardRemoved) {
      const message = `the guard of ${name} was removed, so its holds are not fenced`;
      warnOnce(message);
      if (this.request.requireCheck) throw new NothingChecked(message);
    }
  }

  private async end(hasSucceeded: boolean): Promise<Ending> {
    if (this.own.length === 0) return "unclean";
    const ending = this.request.fence.end(this.own.map((scope) => scope.claim), hasSucceeded);
    for (const scope of this.own) {
      scope.ended = ending;
      // The work has returned without waiting for this, as after a timeout that it has caught.
      scope.keepsTasks ||= Boolean(scope.running);
      noteEnded(scope);
    }
    return ending;
  }
}

/** Where triggers demand the claim, a transaction that has read must keep its key, because it may still write after the hold. */
function scopesOf(name: string, keys: readonly string[], { claims, isOptional = false }: Taken): Scope[] {
  return claims.map((claim, index) => ({ claim, lock: { name, key: keys[index]! }, connections: new Set(), defersReads: isOptional && isChecked(claim) }));
}

function lostHold(name: string): string {
  return `the hold of ${name} was lost before it ended. What it has committed stands, and a write that bypassed the library was not fenced`;
}
