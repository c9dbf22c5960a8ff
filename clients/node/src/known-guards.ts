// Finds out which locks have a guard in the database of one connection. Every pool is instrumented, so a hold may also use a database without one.

import { isChecked, lockOf, originOf, type Scope, warnOnce } from "./claims";
import { FencingError } from "./errors";
import { hasKeys, hasTriggers, noGuardForClaim } from "./guard";

export type Execute = (sql: string) => Promise<unknown>;

const MAX_CONDITIONS = 256;

export class KnownGuards {
  private readonly answers = new Map<string, boolean>();

  /** Returns the claims that must be put to their locks' `enter`, and notes which holds are thereby checked. */
  async claimsToEnter(claims: readonly string[], holds: ReadonlySet<Scope>, execute: Execute): Promise<string[]> {
    const entered = [];
    for (const claim of claims) {
      const origin = originOf(claim, holds);
      const needsGuard = isChecked(claim) || origin === "forwarded";
      if (origin === "hold" && !needsGuard) continue;

      if (await this.ask(hasKeys(claim), needsGuard, execute)) {
        entered.push(claim);
      } else if (origin === "forwarded") {
        if (isChecked(claim) || !(await this.ask(hasTriggers(claim), true, execute))) throw new FencingError(noGuardForClaim(lockOf(claim)));
      } else if (needsGuard) {
        warnOnce(`a hold of ${lockOf(claim)} has used a database without a guard for it, where its statements are not fenced`);
      }
    }

    for (const scope of holds) scope.wasChecked ||= (isChecked(scope.claim) ? entered : claims).includes(scope.claim);
    return entered;
  }

  /** Call it when a function is missing, as after a purge. */
  forget(): void {
    this.answers.clear();
  }

  /** With `needsGuard`, a false answer is not reused, because the guard may be installed at any time. */
  private async ask(condition: string, needsGuard: boolean, execute: Execute): Promise<boolean> {
    const known = this.answers.get(condition);
    if (known || (known === false && !needsGuard)) return known;

    const { rowCount } = (await execute(`select where ${condition}`)) as { rowCount: number };
    if (this.answers.size >= MAX_CONDITIONS) this.forget();
    this.answers.set(condition, rowCount > 0);
    return rowCount > 0;
  }
}
