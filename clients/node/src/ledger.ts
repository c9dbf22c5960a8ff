// The operation ledger on PostgreSQL, which records each request to a service that cannot refuse a former owner. Start from `Ledger`.

import { setTimeout as sleep } from "node:timers/promises";
import type { DatabaseAccess } from "./access";
import { claimsOf, countAsRunning, scopes } from "./claims";
import { FencingError, LostOwnership, sqlstate, translate } from "./errors";
import { literal } from "./guard";
import type { Awaitable } from "./locks";
import { simulatedLoss } from "./simulation";

const NO_CLAIM = "FL001";
const NOT_NOW = "FL003";
/** After a restart of the server, the owner of a Lease gets this until the operator has readmitted it. The step has then recorded nothing. */
const NOT_READMITTED = "40001";
const RETRIES = 30;
const RETRY_MS = 500;
const STATES: unknown[] = ["confirmed", "failed", "unknown"];

/** The call of a step's function, from its name and the expressions of its arguments. */
type Step = (name: string, args: string[]) => string;

const begin: Step = (name, [item, key, seconds, request]) => `select json_build_array(verdict, attempt, idempotency_key, answer)
  from ${name}(${item}, ${key}::text, make_interval(secs => ${seconds}::float8), ${request}::jsonb)`;
const sent: Step = (name, [item, attempt]) => `${name}(${item}, ${attempt}::int)`;
const ended: Step = (name, [item, attempt, state, answer]) => `${name}(${item}, ${attempt}::int, ${state}::text, ${answer}::text)`;

/** A unit of work that should take effect once. */
export interface WorkItem {
  /** Operations with the same name are the same work. It has at most 512 bytes. */
  name: string;
  /** The idempotency key. Derive it from the work item, because the next owner needs the same key. */
  key?: string | undefined;
  /** How long the receiver retains the key; by default indefinitely. The boundary's ttl limits it. */
  keyTtlSeconds?: number | undefined;
  /** It is stored as JSON for later investigation, and must not contain secrets. */
  request?: unknown;
}

/** One attempt at a work item. */
export interface Attempt {
  readonly workItem: string;
  readonly number: number;
  /** The idempotency key to send. For a retry, it is that of the first request. */
  readonly key: string | null;
}

export interface Outcome {
  /** Use "confirmed" or "failed" only if the receiver reported it. A timeout, a broken connection or HTTP 500 is "unknown". */
  readonly state: "confirmed" | "failed" | "unknown";
  /** What the receiver said, or why that is not known. */
  readonly answer: string;
}

/** This call sent the request, the work item had taken effect before, or an earlier attempt has an unknown outcome and cannot be retried safely. */
export type Performed =
  | { readonly kind: "now"; readonly outcome: Outcome }
  | { readonly kind: "before"; readonly answer: string | null }
  | { readonly kind: "unsettled"; readonly attempt: Attempt };

/** The ledger in one table. */
export interface Ledger {
  /**
   * Runs `call` under the current claims, unless the work item is done. Each step commits at once, apart from any open transaction.
   * An attempt of unknown outcome is retried only with its idempotency key, and only while the receiver retains that.
   * If `call` throws, the outcome is recorded as unknown, and the error passes through.
   * A step that fails with SQLSTATE 40001 is retried for 15 seconds.
   *
   * @throws LostOwnership for a former owner. If this or another error comes from the last step, `call` has run, and its outcome stays unknown.
   */
  perform(item: WorkItem, call: (attempt: Attempt) => Awaitable<Outcome>): Promise<Performed>;
}

export class TableLedger implements Ledger {
  constructor(
    private readonly access: DatabaseAccess,
    private readonly schema: string,
    private readonly table: string,
  ) {}

  /** If the work gives up waiting for it, its last step and its task's later writes must still carry the claims. */
  perform(item: WorkItem, call: (attempt: Attempt) => Awaitable<Outcome>): Promise<Performed> {
    return this.runSteps(item, call).finally(countAsRunning(scopes()));
  }

  private async runSteps({ name, key, keyTtlSeconds, request }: WorkItem, call: (attempt: Attempt) => Awaitable<Outcome>): Promise<Performed> {
    if (scopes().length > 0 && claimsOf(scopes()).length === 0) {
      throw new FencingError("the ledger needs a claim, and fencing is off: remove FENCEDLOCK_FENCING=off or the framework's setting");
    }
    const begun = await this.step(begin, "begin", name, key ?? null, keyTtlSeconds?.toString() ?? null, JSON.stringify(request) ?? null);
    const [verdict, number, recordedKey, answer] = JSON.parse(begun) as [string, number, string | null, string | null];
    if (verdict === "done") return { kind: "before", answer };

    const attempt = { workItem: name, number, key: recordedKey };
    const isFirst = verdict === "send";
    try {
      await this.step(sent, isFirst ? "sent" : "resent", name, String(number));
    } catch (error) {
      if (!isFirst && sqlstate(error) === NOT_NOW) return { kind: "unsettled", attempt };
      throw error;
    }

    const reported = await this.send(call, attempt);
    // A failed retry does not show whether the first request took effect.
    const outcome: Outcome = reported.state === "failed" && !isFirst ? { state: "unknown", answer: reported.answer } : reported;
    await this.end(attempt, outcome);
    return { kind: "now", outcome };
  }

  private async send(call: (attempt: Attempt) => Awaitable<Outcome>, attempt: Attempt): Promise<Outcome> {
    try {
      const outcome = await call(attempt);
      if (!STATES.includes(outcome?.state)) throw new TypeError("the function that is passed to perform() must return a state of confirmed, failed or unknown");
      return outcome;
    } catch (error) {
      // The error's message may contain secrets. If this fails, the attempt stays sent, which is unsettled too.
      await this.end(attempt, { state: "unknown", answer: error instanceof Error ? error.name : "Error" }).catch(() => {});
      throw error;
    }
  }

  private async end({ workItem, number }: Attempt, { state, answer }: Outcome): Promise<void> {
    // PostgreSQL cannot store NUL.
    await this.step(ended, "ended", workItem, String(number), state, String(answer ?? "").replaceAll("\0", "\ufffd"));
  }

  private async step(expression: Step, routine: string, item: string, ...values: (string | null)[]): Promise<string> {
    const selectAlone = this.access.selectAlone?.bind(this.access);
    if (!selectAlone) throw new FencingError("the ledger needs PostgreSQL, with node-postgres or postgres.js");
    const active = scopes();
    const loss = simulatedLoss(undefined, active);
    if (loss) throw loss;
    for (const scope of active) scope.wasChecked = true;

    // Evaluating the first argument gives the transaction its claims.
    const claimedItem = `(select ${literal(item)}::text from pg_catalog.set_config('fencedlock.claim', ${literal(claimsOf(active).join("\n"))}, true))`;
    const sql = expression(`${quote(this.schema)}.${quote(`${this.table}_${routine}`)}`, [claimedItem, ...values.map(literal)]);
    try {
      return await whenReadmitted(() => selectAlone(sql));
    } catch (error) {
      if (sqlstate(error) === NO_CLAIM) throw new LostOwnership((error as Error).message, { cause: error });
      if (!this.access.isMissingRoutine(error)) throw translate(error);
      throw new FencingError(`this database has no ledger ${this.schema}.${this.table}: apply the output of \`fencedlock ledger print\``, { cause: error });
    }
  }
}

async function whenReadmitted<T>(step: () => Promise<T>): Promise<T> {
  for (let retries = 0; ; retries++) {
    try {
      return await step();
    } catch (error) {
      if (sqlstate(error) !== NOT_READMITTED || retries === RETRIES) throw error;
    }
    await sleep(RETRY_MS);
  }
}

function quote(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}
