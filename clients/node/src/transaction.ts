// The claims of one transaction on PostgreSQL. Everything here is pure.

import { claimsOf, deferReads, isChecked, type Scope } from "./claims";

export class TransactionClaims {
  /** Every claim that the transaction has used. */
  private readonly used = new Set<string>();
  /** Those with which it began. */
  private initial: readonly string[] = [];
  /** The claims that `enter` has checked and set. A rollback to a savepoint may undo both. */
  private entered?: string;
  /** The holds in which it has only begun or read. */
  private readonly readIn = new Set<Scope>();

  get isEmpty(): boolean {
    return this.used.size === 0 && this.unchecked.length === 0;
  }

  /** The holds that its first write or its commit must check. */
  get unchecked(): Scope[] {
    return [...this.readIn].filter((scope) => !scope.endedCleanly);
  }

  /** True if a read under these scopes needs no check yet. */
  defersRead(active: readonly Scope[]): boolean {
    return this.used.size === 0 && deferReads([...active, ...this.unchecked]);
  }

  addRead(active: readonly Scope[]): void {
    for (const scope of active) this.readIn.add(scope);
  }

  hasUsed(claim: string): boolean {
    return this.used.has(claim);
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
