// Reports a take that may wait for its caller's own transaction.
//
// Nothing links two holds of one request, so the transaction may also be another request's, which commits in a moment. An error would fail that bystander.

import { processWide, type Scope } from "./claims";

const seen = processWide("open-transactions", {
  /** The holds that have ended before their transactions. */
  scopes: new Set<Scope>(),
  /** The locks for which the warning was logged. */
  logged: new Set<string>(),
});

export function isLeftOpen({ connections = new Set() }: Pick<Scope, "connections">): boolean {
  return [...connections].some((connection) => connection.hasOpenTransaction);
}

export function noteEnded(scope: Scope): void {
  scope.ended = true;
  if (scope.claim && isLeftOpen(scope)) seen.scopes.add(scope);
}

/** Call it before these keys are taken. It logs once for each lock. */
export function warnIfLeftOpen(name: string, keys: readonly string[]): void {
  for (const scope of seen.scopes) {
    if (!isLeftOpen(scope)) {
      seen.scopes.delete(scope);
    } else if (scope.lock?.name === name && keys.includes(scope.lock.key) && !seen.logged.has(name)) {
      seen.logged.add(name);
      console.warn(
        `fencedlock: an open transaction of this process has used an earlier hold of the same key of ${name}. If it is the caller's own, the take may ` +
          "wait for it and then terminate it: commit before you hold the key again, or put one hold around the whole transaction",
      );
    }
  }
}
