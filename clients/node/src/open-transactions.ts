// Reports a take that may wait for its caller's own transaction.
//
// Nothing links two holds of one request, so the transaction may also be another request's, which commits in a moment. An error would fail that bystander.

import { processWide, type Scope } from "./claims";
import { reportMustChange } from "./must-change";

/** The holds that have ended before their transactions. */
const leftOpen = processWide("holds-left-open", new Set<Scope>());

/** A transaction that has only read delays no take. */
function mayLockKey(scope: Scope): boolean {
  return [...(scope.connections ?? [])].some((connection) => connection.mayLockKeyOf(scope));
}

export function noteEnded(scope: Scope): void {
  if (mayLockKey(scope)) leftOpen.add(scope);
}

/** Call it before these keys are taken. */
export function reportLeftOpen(name: string, keys: readonly string[]): void {
  for (const scope of leftOpen) {
    if (!mayLockKey(scope)) {
      leftOpen.delete(scope);
    } else if (scope.lock?.name === name && keys.includes(scope.lock.key)) {
      reportMustChange(
        `an open transaction of this process has used an earlier hold of the same key of ${name}. If it is the caller's own, the take may ` +
          "wait for it: commit before you hold the key again, or put one hold around the whole transaction",
      );
    }
  }
}
