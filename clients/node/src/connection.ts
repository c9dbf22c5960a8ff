// Sends the claim on one client. Start from Connection.enqueue.

import { claimsOf, countAsRunning, isChecked, processWide, type Scope } from "./claims";
import type { Client, QueryConfig } from "./driver";
import { isMissingFunction, translate } from "./errors";
import { setAndEnter, setClaims } from "./guard";
import { type Execute, KnownGuards } from "./known-guards";
import { ANY_STATEMENT, isBegin, isRead, type Plan, plan } from "./sql";
import { TransactionClaims } from "./transaction";

/** A caller's query, which has not been given to node-postgres yet. */
export interface Request {
  readonly config: QueryConfig;
  /** Sends it, and settles when the server has answered. */
  send(): Promise<void>;
  /** Like `send`, with another statement before it in the same round trip and transaction. Not every request has it. */
  readonly sendAfter?: ((first: string) => Promise<void>) | undefined;
  /** Exactly one of these is called, after the library's own transaction has ended. */
  succeed(): void;
  fail(error: unknown): void;
}

type TransactionStatus = "I" | "T" | "E";
const IDLE = "I";
const OPEN = "T";

const inTransaction = processWide("connections-in-transaction", new Set<Connection>());

/** Nothing links a transaction to the request that has begun it, so any open one may be the caller's. */
export function isAnyTransactionOpen(): boolean {
  return inTransaction.size > 0;
}

function ignore(): void {}

function mayWrite(sql: string): boolean {
  return !isBegin(sql) && !isRead(sql);
}

/**
 * Callers may share a client without awaiting each other. No other statement may come between a claim and the statement that it is for,
 * so from the first query with a claim until the queue is empty and that transaction has ended, queries wait here and not in node-postgres.
 */
export class Connection {
  private status?: TransactionStatus;
  /** The server's word, because quoted text can make the SQL ambiguous. */
  private sawBegin = false;
  private transaction = new TransactionClaims();
  private readonly guards = new KnownGuards();
  /** The server also answers ROLLBACK to a rollback to a savepoint, after which the transaction continues. */
  private mayRollBackToSavepoint = false;
  /** The holds that have used the current or last transaction. */
  private readonly holds = new Set<Scope>();
  /** Those among them with fencing off in which it has written. */
  private readonly unfencedWrites = new Set<Scope>();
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
      if (this.status === IDLE) this.transaction = new TransactionClaims();
      inTransaction[this.status === IDLE ? "delete" : "add"](this);
      this.updateErrorListener();
    });
    client.connection?.on("commandComplete", ({ text }: { text: string }) => {
      this.sawBegin ||= text === "BEGIN" || text === "START TRANSACTION";
      if (text === "ROLLBACK") this.transaction.setEntered(undefined);
      // With AND CHAIN, the next transaction begins before the connection is idle.
      if (text === "COMMIT" || (text === "ROLLBACK" && !this.mayRollBackToSavepoint)) this.transaction = new TransactionClaims();
    });
    client.connection?.on("end", () => {
      inTransaction.delete(this);
      this.forgetHolds();
    });
  }

  private get hasOpenTransaction(): boolean {
    return this.status !== undefined && this.status !== IDLE;
  }

  /** True if a take may have to wait for this connection's transaction, or would with fencing on. A connection that has ended keeps its last status. */
  mayLockKeyOf(scope: Scope): boolean {
    return inTransaction.has(this) && (scope.claim ? this.transaction.hasUsed(scope.claim) : this.unfencedWrites.has(scope));
  }

  /** Call it for each query, also with fencing off. A read counts too, because a function may write. */
  use(scopes: readonly Scope[], text: () => string | undefined): void {
    if (!this.hasOpenTransaction && !this.busy && this.client.readyForQuery) this.forgetHolds();
    for (const scope of scopes) {
      scope.connections?.add(this);
      this.holds.add(scope);
      if (!scope.claim && mayWrite(text() ?? "")) this.unfencedWrites.add(scope);
    }
  }

  private forgetHolds(): void {
    for (const scope of this.holds) scope.connections?.delete(this);
    this.holds.clear();
    this.unfencedWrites.clear();
  }

  get busy(): boolean {
    return this.waiting > 0;
  }

  /** True if even a query without a claim must go through the queue. */
  get mustEnqueue(): boolean {
    return this.busy || !this.transaction.isEmpty;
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

  enqueue(active: readonly Scope[], request: Request): void {
    const stopCounting = countAsRunning(active);
    this.waiting++;
    this.updateErrorListener();
    this.drained = this.drained.then(async () => {
      let report = () => request.succeed();
      try {
        await this.run(active, request);
      } catch (error) {
        if (isMissingFunction(error)) this.guards.forget();
        report = () => request.fail(translate(error));
      }
      stopCounting();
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

  private async run(active: readonly Scope[], request: Request): Promise<void> {
    const timeout = request.config.query_timeout;
    const execute = (sql: string) => this.execute(sql, timeout);
    await this.refreshStatus(timeout);
    const text = this.textOf(request.config);
    this.mayRollBackToSavepoint = text === undefined || /\bto\b/i.test(text);
    if (text !== undefined && this.transaction.defersRead(active) && (await this.sendIfRead(active, text, request, execute))) return;

    const claims = claimsOf([...active, ...this.transaction.unchecked]);
    if (claims.length === 0 && !this.transaction.isCheckedWith(claims)) {
      // Outside a hold, a statement such as COMMIT carries every claim that its transaction has used.
      if (this.status === OPEN && !this.transaction.isEmpty) await this.sendClaims(this.transaction.add(claims), ANY_STATEMENT, execute);
      return request.send();
    }

    const statement = text === undefined ? ANY_STATEMENT : plan(text);
    const wasIdle = this.status === IDLE;
    if (statement.isPlain && request.sendAfter && (wasIdle || this.status === OPEN)) return this.sendWithClaims(claims, request, execute);

    if (wasIdle && statement.writes) {
      await this.sendInOwnTransaction(claims, statement, request, execute);
    } else {
      // A failed transaction accepts only a rollback.
      if (this.status === OPEN) await this.prepareOpenTransaction(claims, statement, execute);
      this.sawBegin = false;
      await request.send();
    }
    // The claim must also cover later statements of this transaction that arrive without it.
    if ((this.sawBegin || statement.ends) && this.status === OPEN) {
      if (wasIdle || this.transaction.isEmpty) this.transaction.begin(claims);
      await this.sendClaims(this.transaction.add(claims, this.holds), { ...statement, needsEnter: false }, execute);
    }
  }

  /** Sends a statement that only begins a transaction or reads in one, without a check. Returns false for any other. */
  private async sendIfRead(active: readonly Scope[], text: string, request: Request, execute: Execute): Promise<boolean> {
    if (this.status === IDLE && isBegin(text)) {
      await request.send();
      this.transaction.addRead(active);
      return true;
    }
    if (this.status === IDLE || !isRead(text)) return false;

    this.transaction.addRead(active);
    // Its first write or its commit will check these.
    if (this.status === OPEN && plan(text).needsEnter) await this.guards.claimsToEnter(claimsOf(this.transaction.unchecked), this.holds, execute);
    await request.send();
    return true;
  }

  /** The usual case, which adds no round trip. */
  private async sendWithClaims(claims: readonly string[], request: Request, execute: Execute): Promise<void> {
    const carried = this.status === IDLE ? claims : this.transaction.add(claims, claims.length === 0 ? undefined : this.holds);
    if (carried.some(isChecked) && this.transaction.hasEntered(carried)) return request.send();

    await request.sendAfter!(setAndEnter(carried, await this.guards.claimsToEnter(carried, this.holds, execute)));
    if (this.status === OPEN) this.transaction.setEntered(carried);
  }

  private async prepareOpenTransaction(claims: readonly string[], statement: Plan, execute: Execute): Promise<void> {
    // COMMIT runs the deferred triggers of earlier statements, so it keeps their claims too.
    const carried = this.transaction.add(claims, statement.ends || claims.length === 0 ? undefined : this.holds);
    try {
      await this.sendClaims(carried, statement, execute);
    } catch (error) {
      // A failed COMMIT ends its transaction, so frameworks return the client to the pool without a rollback.
      if (statement.commits) await this.rollBack(execute);
      throw error;
    }
  }

  /** Claims for triggers are repeated for each statement. Checked ones are entered before the first statement that needs it, and when they change. */
  private async sendClaims(claims: readonly string[], { needsEnter, isolation }: Plan, execute: Execute, begin = ""): Promise<void> {
    if (claims.some(isChecked) && !begin && (!needsEnter || this.transaction.hasEntered(claims))) return;
    if (needsEnter && isolation) {
      await execute(`${begin}set transaction isolation level ${isolation}`);
      begin = "";
    }

    const entered = needsEnter ? await this.guards.claimsToEnter(claims, this.holds, execute) : [];
    await execute(begin + (entered.length > 0 ? setAndEnter(claims, entered) : setClaims(claims)));
    if (needsEnter) this.transaction.setEntered(claims);
  }

  /** If that fails too, no later user of the client may find itself in this transaction. */
  private async rollBack(execute: Execute): Promise<void> {
    await execute("rollback").catch(() => void this.client.end(ignore));
  }

  /** If the request itself runs BEGIN, the transaction becomes the caller's to end. */
  private async sendInOwnTransaction(claims: readonly string[], statement: Plan, request: Request, execute: Execute): Promise<void> {
    try {
      await this.sendClaims(claims, statement, execute, "begin; ").finally(() => (this.sawBegin = false));
      this.transaction.add(claims);
      await request.send();
      if (!this.sawBegin && this.status !== IDLE) await execute("commit");
    } catch (error) {
      if (!this.sawBegin) await this.rollBack(execute);
      throw error;
    }
  }
}
