// Asks the guard how a hold has ended.

import type { DatabaseAccess } from "./access";
import { isChecked, type Scope } from "./claims";
import { isLostOwnership } from "./errors";

/** The claim is current, and the workers' writes pass without it. The other answers are LOST, "required" and UNKNOWN. */
const OPTIONAL = "optional";
const LOST = "lost";
const UNKNOWN = "unknown";
/** The lock is released only after the answer, so a database that has stopped answering must not keep it. */
const TIMEOUT_MS = 10_000;

export class ClaimStates {
  /** Whether each lock's last claim that was not lost was optional. */
  private readonly isOptional = new Map<string, boolean>();

  constructor(private readonly access: DatabaseAccess) {}

  /** Where triggers demand the claim, a transaction that has read must keep its key, because it may still write after the hold. */
  async defersReads(name: string, claim: string): Promise<boolean> {
    if (this.access.needsCheck || !isChecked(claim)) return false;
    if (!this.isOptional.has(name)) await this.ask(name, claim);
    return this.isOptional.get(name) ?? false;
  }

  /** Call it before the lock is released, because a healthy successor makes the claims stale too. It logs a lost hold. */
  async endsCleanly(name: string, own: readonly Scope[]): Promise<boolean> {
    const states = [];
    for (const { claim } of own) {
      if (claim) states.push(await this.ask(name, claim));
    }

    if (states.includes(LOST)) {
      console.warn(`fencedlock: the hold of ${name} was lost before it ended. If a write bypassed the library, as from a thread pool, it was not fenced`);
    }
    return states.every((state) => state === OPTIONAL) && !own.some((scope) => scope.lost);
  }

  /** The work may be committed, so an error must not fail the hold. */
  private async ask(name: string, claim: string): Promise<string> {
    let timer: NodeJS.Timeout | undefined;
    const answer = this.access.call("claim_state", [name, claim]).catch((error: unknown) => (isLostOwnership(error) ? LOST : UNKNOWN));
    const timeout = new Promise<string>((resolve) => (timer = setTimeout(resolve, TIMEOUT_MS, UNKNOWN)));
    const state = await Promise.race([answer, timeout]);
    clearTimeout(timer);

    if (state !== LOST) this.isOptional.set(name, state === OPTIONAL);
    return state;
  }
}
