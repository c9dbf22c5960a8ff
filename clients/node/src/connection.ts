// Sends the claim on one client. Start from Connection.enqueue.

import { claimsOf, type Scope } from "./claims";
import type { Client, QueryConfig } from "./driver";
import { translate } from "./errors";
import { plan, setClaim } from "./sql";

/** A caller's query, which has not been given to node-postgres yet. */
export interface Request {
  readonly config: QueryConfig;
  /** Sends it, and settles when the server has answered. */
  send(): Promise<void>;
  /** Exactly one of these is called, after the library's own transaction has ended. */
  succeed(): void;
  fail(error: unknown): void;
}

type TransactionStatus = "I" | "T" | "E";
const IDLE = "I";
const OPEN = "T";

function ignore(): void {}

/**
 * Callers may share a client without awaiting each other. No other statement may come between a claim and the statement that it is for,
 * so from the first query with a claim until the queue is empty and that transaction has ended, queries wait here and not in node-postgres.
 */
export class Connection {
  private status?: TransactionStatus;
  /** The server's word, because quoted text can make the SQL ambiguous. */
  private sawBegin = false;
  /** Every claim that the open transaction has used. */
  private readonly transactionClaims = new Set<string>();
  /** Those with which it began. */
  private initialClaims: readonly string[] = [];
  /** The server also answers ROLLBACK to a rollback to a savepoint, after which the transaction continues. */
  private mayRollBackToSavepoint = false;
  /** The holds that have used the current or last transaction. */
  private readonly holds = new Set<Scope>();
  private waiting = 0;
  private listening = false;
  /** Resolves when all queries in the queue so far have finished. */
  drained = Promise.resolve();

  constructor(
    private readonly client: Client,
    private readonly originalQuery: Client["query"],
  ) {
    client.connection?.on("readyForQuery", (message: { status: TransactionStatus }) => {
      this.status = message.status;
      if (this.status === IDLE) this.forgetClaims();
      this.updateErrorListener();
    });
    client.connection?.on("commandComplete", ({ text }: { text: string }) => {
      this.sawBegin ||= text === "BEGIN" || text === "START TRANSACTION";
      // With AND CHAIN, the next transaction begins before the connection is idle.
      if (text === "COMMIT" || (text === "ROLLBACK" && !this.mayRollBackToSavepoint)) this.forgetClaims();
    });
    client.connection?.on("end", () => this.forgetHolds());
  }

  get hasOpenTransaction(): boolean {
    return this.status !== undefined && this.status !== IDLE;
  }

  /** Call it for each query, also with fencing off. A read counts too, because a function may write. */
  use(scopes: readonly Scope[]): void {
    if (!this.hasOpenTransaction && !this.busy && this.client.readyForQuery) this.forgetHolds();
    for (const scope of scopes) {
      scope.connections?.add(this);
      this.holds.add(scope);
    }
  }

  private forgetClaims(): void {
    this.transactionClaims.clear();
    this.initialClaims = [];
  }

  private forgetHolds(): void {
    for (const scope of this.holds) scope.connections?.delete(this);
    this.holds.clear();
  }

  get busy(): boolean {
    return this.waiting > 0;
  }

  /** True if even a query without a claim must go through the queue. */
  get mustEnqueue(): boolean {
    return this.busy || this.transactionClaims.size > 0;
  }

  async isInTransaction(): Promise<boolean> {
    await this.drained;
    await this.refreshStatus();
    return this.status !== IDLE;
  }

  /** The SQL of a query. That of a prepared statement may be omitted after its first use, and a custom Submittable may have none. */
  textOf({ text, name }: QueryConfig): string | undefined {
    return text || this.client.connection?.parsedStatements[name ?? ""];
  }

  enqueue(claims: readonly string[], request: Request): void {
    this.waiting++;
    this.updateErrorListener();
    this.drained = this.drained.then(async () => {
      let report = () => request.succeed();
      try {
        await this.run(claims, request);
      } catch (error) {
        report = () => request.fail(translate(error));
      }
      this.waiting--;
      this.updateErrorListener();
      // Outside this promise, an exception from the caller's callback is uncaught as usual and does not stop the queue.
      process.nextTick(report);
    });
  }

  /**
   * A takeover terminates a stalled transaction, and an `error` event without a listener would end the process.
   * The listener stays until that transaction ends. The caller gets the error from its current or next query.
   */
  private updateErrorListener(): void {
    const needed = this.busy || (this.listening && this.hasOpenTransaction);
    if (needed !== this.listening) this.client[needed ? "on" : "off"]("error", ignore);
    this.listening = needed;
  }

  private execute(text: string, timeout?: number): Promise<unknown> {
    return this.originalQuery.call(this.client, { text, query_timeout: timeout }) as Promise<unknown>;
  }

  /** The status is current only after the server has answered all earlier queries. An empty query waits for that. */
  private async refreshStatus(timeout?: number): Promise<void> {
    if (!this.client.readyForQuery || this.status === undefined) await this.execute("", timeout);
  }

  private async run(claims: readonly string[], request: Request): Promise<void> {
    const timeout = request.config.query_timeout;
    const execute = (sql: string) => this.execute(sql, timeout);
    await this.refreshStatus(timeout);
    const text = this.textOf(request.config);
    this.mayRollBackToSavepoint = text === undefined || /\bto\b/i.test(text);
    if (claims.length === 0) {
      // Outside a hold, a statement such as COMMIT carries every claim that its transaction has used.
      if (this.status === OPEN && this.transactionClaims.size > 0) await execute(this.claimStatement([], true));
      return request.send();
    }

    const { writes, ends } = text === undefined ? { writes: true, ends: false } : plan(text);
    const wasIdle = this.status === IDLE;
    if (wasIdle && writes) {
      await this.sendInOwnTransaction(claims, request, execute);
    } else {
      // The claim is repeated for each statement, because its hold may differ. A failed transaction accepts only a rollback.
      // COMMIT runs the deferred triggers of earlier statements, so it keeps their claims too.
      if (this.status === OPEN) await execute(this.claimStatement(claims, ends));
      this.sawBegin = false;
      await request.send();
    }
    // The claim must also cover later statements of this transaction that arrive without it.
    if ((this.sawBegin || ends) && this.status === OPEN) {
      if (wasIdle || this.transactionClaims.size === 0) this.initialClaims = claims;
      await execute(this.claimStatement(claims));
    }
  }

  /** A statement never replaces the claims with which its transaction began, or those of a running hold: its context may be another request's. */
  private claimStatement(claims: readonly string[], withEndedHolds = false): string {
    for (const claim of claims) this.transactionClaims.add(claim);
    const holds = [...this.holds];
    const kept = new Set([...this.initialClaims, ...claims, ...claimsOf(holds.filter((scope) => !scope.ended))]);
    const sent = [...this.transactionClaims].filter((claim) => withEndedHolds || kept.has(claim));
    for (const scope of holds) scope.wasChecked ||= sent.includes(scope.claim);
    return setClaim(sent);
  }

  /** If the request itself runs BEGIN, the transaction becomes the caller's to end. */
  private async sendInOwnTransaction(claims: readonly string[], request: Request, execute: (sql: string) => Promise<unknown>): Promise<void> {
    try {
      await execute(`begin; ${this.claimStatement(claims)}`).finally(() => (this.sawBegin = false));
      await request.send();
      if (!this.sawBegin && this.status !== IDLE) await execute("commit");
    } catch (error) {
      // If the rollback fails too, no later user of the client may find itself in this transaction.
      if (!this.sawBegin) await execute("rollback").catch(() => void this.client.end(ignore));
      throw error;
    }
  }
}
