// The claims of one transaction on PostgreSQL. Everything here is pure.

import { claimsOf, isChecked, type Scope } from "./claims";

export class TransactionClaims {
  /** Every claim that the transaction has used. */
  private readonly used = new Set<string>();
  /** Those with which it began. */
  private initial: readonly string[] = [];
  /** The claims that `enter` has checked and set. A rollback to a savepoint may undo both. */
  private entered?: string;

  get isEmpty(): boolean {
    return this.used.size === 0;
  }

  /** True if the transaction must call `enter`, because of these claims or its earlier ones. */
  isCheckedWith(claims: readonly string[]): boolean {
    return [...claims, ...this.used].some(isChecked);
  }

  begin(claims: readonly string[]): void {
    this.initial = claims;
  }

  /**
   * Adds the claims of a statement, and returns those that it must carry. Its context may be another request's, so it replaces only the claims
   * of holds that began inside the transaction and have ended, and only for triggers. Without `holds`, it carries all claims.
   */
  add(claims: readonly string[], holds?: Iterable<Scope>): string[] {
    for (const claim of claims) this.used.add(claim);
    if (!holds) return [...this.used];
    const kept = new Set([...this.initial, ...claims, ...claimsOf([...holds].filter((scope) => !scope.ended))]);
    return [...this.used].filter((claim) => kept.has(claim) || isChecked(claim));
  }

  hasEntered(claims: readonly string[]): boolean {
    return this.entered === claims.join("\n");
  }

  setEntered(claims: readonly string[] | undefined): void {
    this.entered = claims?.join("\n");
  }
}
