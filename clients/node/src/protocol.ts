// The calls of the guard's functions, and their order.

import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import type { DatabaseAccess, Routine } from "./access";
import { FencingError, sqlstate } from "./errors";
import type { Held } from "./locks";

const FENCE_MOVED = "FL004";

/** Takes the fences under the lock, and returns a claim for each key. Undefined if another take came first, and the lock must be acquired again. */
export type Take = (held: Held) => Promise<string[] | undefined>;

/** Each ticket or floor is read before the lock is acquired or checked. Otherwise a former owner could displace its successor. */
export class Protocol {
  private readonly holder = `${hostname()}_${randomUUID()}`;

  constructor(private readonly access: DatabaseAccess) {}

  /** One ticket serves all keys. */
  async prepareKeys(name: string, keys: readonly string[]): Promise<Take> {
    let ticket = await this.call("ticket", name);
    return async ({ owned }) => {
      for (;;) {
        const claims = await this.takeKeys(name, ticket, keys);
        if (claims !== undefined || !owned) return claims;
        ticket = await this.call("ticket", name);
        if (!(await owned())) return undefined;
      }
    };
  }

  async prepareOrdered(name: string): Promise<Take> {
    const floor = await this.call("floor", name);
    return async ({ token }) => {
      const claim = await this.tryTake("take", name, floor, String(token), this.holder);
      return claim === undefined ? undefined : [claim];
    };
  }

  async extend(name: string, claim: string): Promise<void> {
    await this.call("extend_key", name, claim);
  }

  /** Each take commits before the next begins, so takes cannot deadlock. */
  private async takeKeys(name: string, ticket: string, keys: readonly string[]): Promise<string[] | undefined> {
    const claims = [];
    for (const key of keys) {
      const claim = await this.tryTake("take_checked", name, ticket, key);
      if (claim === undefined) return undefined;
      claims.push(claim);
    }
    return claims;
  }

  private async call(routine: Routine, name: string, ...values: string[]): Promise<string> {
    try {
      return await this.access.call(routine, [name, ...values]);
    } catch (error) {
      if (!this.access.isMissingRoutine(error)) throw error;
      throw new FencingError(missingRoutine(routine, name), { cause: error });
    }
  }

  private async tryTake(routine: Routine, name: string, ...values: string[]): Promise<string | undefined> {
    try {
      return await this.call(routine, name, ...values);
    } catch (error) {
      if (sqlstate(error) === FENCE_MOVED) return undefined;
      throw error;
    }
  }
}

function missingRoutine(routine: Routine, name: string): string {
  // The same guard has issued the ticket, so it exists.
  if (routine === "take_checked") {
    return `the guard for ${name} is outdated: upgrade the operator, or apply the output of \`fencedlock guard print\`. On MySQL, the database user needs EXECUTE on fencedlock.*`;
  }
  return `this database has no guard for ${name}: apply its WriteBoundary, and wait for GuardInstalled. For tests and development, set FENCEDLOCK_FENCING=off`;
}
