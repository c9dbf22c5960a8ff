// The explicit call that fences a transaction of a driver that the library does not instrument.

import type { DatabaseAccess, Run } from "./access";
import { detach, runWith, type Scope } from "./claims";
import type { Awaitable } from "./locks";
import { simulatedLoss } from "./simulation";

/**
 * Fences an open transaction of any driver. Call it first in the outermost transaction, with a function that runs one SQL statement in it.
 * On PostgreSQL, the transaction stays fenced until it ends. On MySQL, pass its statements as `work`, and commit after `check` has returned.
 *
 * @throws LostOwnership if the guard refuses the transaction or a write of `work`. Roll back.
 * @throws FencingError if no transaction is open, or `work` has ended it.
 */
export interface Check {
  (run: Run): Promise<void>;
  <T>(run: Run, work: () => Awaitable<T>): Promise<T>;
}

/** It uses the claims of `active`, whichever context calls it. */
export function checkFor(access: DatabaseAccess, active: readonly Scope[]): Check {
  async function check(run: Run, work?: () => unknown): Promise<unknown> {
    if (typeof run !== "function") throw new TypeError("check() needs a function that runs one SQL statement in the transaction");
    const loss = simulatedLoss(undefined, active);
    if (loss) throw loss;
    const checked = () => {
      for (const scope of active) scope.wasChecked = true;
      return work?.();
    };
    const result = await runWith(active, () => access.check(detached(run), active, work && checked));
    if (!work) checked();
    return result;
  }
  return check as Check;
}

/** Its statements carry the claims themselves. Many drivers send a query only when it is awaited, so one that is not returned would never run. */
function detached(run: Run): Run {
  return (sql) =>
    detach(async () => {
      const query = run(sql) as PromiseLike<unknown> | undefined;
      if (typeof query?.then !== "function") throw new TypeError("the function that is passed to check() must return the promise of its query");
      return await query;
    });
}
