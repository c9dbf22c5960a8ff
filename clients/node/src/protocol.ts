// The calls of the guard's functions, and their order. Start from `Protocol.forKeys`.

import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import type { DatabaseAccess, Routine, Value } from "./access";
import { FencingError, NotAcquired, sqlstate } from "./errors";
import type { TimeLimit } from "./lender";
import type { Held } from "./locks";

const FENCE_MOVED = "FL004";
/** Behind a pooler, a call may wait for the connection that its caller's transaction occupies. */
const IN_TRANSACTION_MILLISECONDS = 2000;
/** The lock is released only after the end call, so a database that has stopped answering must not keep it. */
const END_LIMIT: TimeLimit = { milliseconds: 10_000, error: () => new FencingError("the database did not answer") };

export interface Taken {
  /** One for each key. */
  readonly claims: readonly string[];
  /** True if the workers' writes pass without a claim. */
  readonly isOptional?: boolean;
  readonly isGuardRemoved?: boolean;
}

/** What the guard says at the end of a hold: that it may end cleanly, that it was lost, or would have been in mode Enforce, or none of these. */
export type Ending = "clean" | "lost" | "observed-loss" | "unclean";

/** The fence's part in one hold. */
export interface Fence {
  /** Precedes each acquisition of the lock. Otherwise a former owner could displace its successor. */
  prepare(): Promise<void>;
  /** Undefined if another take came first, and the lock must be acquired again. */
  take(keys: readonly string[], held: Held): Promise<Taken | undefined>;
  /** Precedes the release, because a healthy successor makes the claims stale too. It never fails. */
  end(claims: readonly string[], hasSucceeded: boolean): Promise<Ending>;
}

export class Protocol {
  private readonly holder = `${hostname()}_${randomUUID()}`;

  /** The calls go to `access`. `application` is the database of the caller's own transactions. */
  constructor(
    private readonly access: DatabaseAccess,
    private readonly application: DatabaseAccess,
  ) {}

  /** One ticket serves all keys. A lock that is known to wait needs none until it is refused. */
  forKeys(name: string, waits: boolean | undefined): Fence {
    let ticket: string | null = null;
    return {
      prepare: async () => {
        if (!waits) ticket ??= await this.call("ticket", name, [], this.limit(name));
      },
      take: async (keys, held) => {
        for (;;) {
          const result = await this.takeKeys(name, keys, ticket, waits ?? held.hasWaited ?? false);
          if (typeof result !== "string") return result;
          ticket = result;
          if (!(await held.owned?.())) return undefined;
        }
      },
      end: (claims, hasSucceeded) => this.end(name, claims, hasSucceeded),
    };
  }

  /** This guard does not tell how a hold has ended. */
  forOrderedToken(name: string): Fence {
    let floor = "";
    return {
      prepare: async () => {
        floor = await this.call("floor", name, [], this.limit(name));
      },
      take: async (_keys, { token }) => {
        try {
          return { claims: [await this.call("take", name, [floor, String(token), this.holder])] };
        } catch (error) {
          if (sqlstate(error) === FENCE_MOVED) return undefined;
          throw error;
        }
      },
      end: () => Promise.resolve("unclean"),
    };
  }

  async revoke(name: string, keys: readonly string[]): Promise<void> {
    const fence = this.forKeys(name, false);
    await fence.prepare();
    const taken = await fence.take(keys, { owned: () => true });
    await fence.end(taken!.claims, false);
  }

  async extend(name: string, claim: string): Promise<void> {
    await this.call("extend_key", name, [claim], this.limit(name));
  }

  /** Returns the next ticket if a take is refused. Each take commits before the next begins, so takes cannot deadlock. */
  private async takeKeys(name: string, keys: readonly string[], ticket: string | null, isWaiting: boolean): Promise<Taken | string> {
    const claims: string[] = [];
    let [isOptional, isGuardRemoved] = [true, false];
    try {
      for (const key of keys) {
        const [outcome, ...words] = (await this.takeKey(name, key, ticket, isWaiting)).split(" ");
        if (outcome === "refused") return words[0]!;
        if (outcome === "busy") throw new NotAcquired(`a transaction of the previous hold of ${name} is still open, so the key is busy`);
        if (outcome !== "taken") throw new FencingError(`the guard of ${name} answered a take with "${outcome}": upgrade this package`);

        const [mode, need, claim] = words;
        claims.push(claim!);
        isOptional &&= need === "optional";
        isGuardRemoved ||= mode === "removed";
      }
      return { claims, isOptional, isGuardRemoved };
    } finally {
      if (claims.length > 0 && claims.length < keys.length) await this.end(name, claims, false);
    }
  }

  /** The first attempt never blocks, because it shares its connections with the calls of other keys. */
  private async takeKey(name: string, key: string, ticket: string | null, isWaiting: boolean): Promise<string> {
    const take = (mayBlock: boolean, limit?: TimeLimit) => this.call("begin_hold", name, [key, ticket, isWaiting, mayBlock, null], limit);
    const answer = await take(false, this.limit(name));
    return answer === "blocked" ? take(true) : answer;
  }

  /** The work may be committed, so an error must not fail the hold. */
  private async end(name: string, claims: readonly string[], hasSucceeded: boolean): Promise<Ending> {
    const limit = this.limit(name, END_LIMIT) ?? END_LIMIT;
    try {
      const [mode, state] = (await this.call("end_hold", name, [claims.join("\n"), hasSucceeded], limit)).split(" ");
      if (state === "lost") return mode === "enforced" || mode === "testing" ? "lost" : "observed-loss";
      return state === "optional" ? "clean" : "unclean";
    } catch (error) {
      console.warn(`fencedlock: the end of the hold of ${name} was not checked: ${String(error)}`);
      return "unclean";
    }
  }

  private limit(name: string, ifDirect: TimeLimit | "unlimited" = "unlimited"): TimeLimit | undefined {
    if (!this.application.mayBeInTransaction()) return undefined;
    const message = `the hold of ${name} got no database connection within 2 s. Behind a pooler, give its calls a separate address with the option takePool of fences()`;
    return { milliseconds: IN_TRANSACTION_MILLISECONDS, ifDirect, error: () => new FencingError(message) };
  }

  private async call(routine: Routine, name: string, values: Value[], limit?: TimeLimit): Promise<string> {
    try {
      return await this.access.call(routine, name, values, limit);
    } catch (error) {
      if (!this.access.isMissingRoutine(error)) throw error;
      throw new FencingError(
        `this database has no guard for ${name}, or an outdated one: on PostgreSQL, call fences.install(). With the operator, apply its WriteBoundary, and wait for GuardInstalled. ` +
          "On MySQL, the user needs EXECUTE on fencedlock.*. For tests and development, set FENCEDLOCK_FENCING=off",
        { cause: error },
      );
    }
  }
}
