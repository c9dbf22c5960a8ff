// Connections for the library's own statements. They never wait for the application's pool: the callers of `hold` may occupy all of it.

import { detach } from "./claims";
import type { Loan, Pool } from "./pools";

/** The limit of one lender's connections outside the pool, so that a burst of holds cannot exhaust the server's. */
const MAX_SPARES = 5;
/** As long as node-postgres keeps an idle connection. */
const IDLE_MILLISECONDS = 10_000;

export interface TimeLimit {
  readonly milliseconds: number;
  /** True if it ends once there is a connection, because the statement may have to wait. */
  readonly isForConnection?: boolean;
  error(): Error;
}

/** What differs between the connections of the drivers. */
export interface ConnectionKind<C> {
  isBroken(client: C): boolean;
  /** True if the statement that failed with this error may still be running, or may have left its transaction open. */
  isInterrupted(error: unknown): boolean;
  /** Closes it although a statement is running. Its pool then discards it. */
  destroy(client: C): unknown;
}

interface Lease<C> {
  readonly client: C;
  end(isReusable: boolean): unknown;
}

export class Lender<C> {
  private readonly idle = new Map<Loan<C>, NodeJS.Timeout>();
  private readonly waiting: (() => void)[] = [];
  private sparesInUse = 0;
  private ofBlocking?: Lender<C>;

  constructor(
    private readonly pool: () => Pool<C>,
    private readonly kind: ConnectionKind<C>,
  ) {}

  /** Calls `use` outside every hold, with a free connection of the pool or else a spare one. */
  lend<T>(use: (client: C) => Promise<T>, limit?: TimeLimit): Promise<T> {
    return detach(async () => {
      const deadline = new Deadline(limit);
      const leasing = this.lease();
      const lease = await deadline.race(leasing).catch((error: unknown) => {
        deadline.cancel();
        leasing.then((late) => late.end(true)).catch(() => {});
        throw error;
      });
      if (limit?.isForConnection) deadline.cancel();

      let isReusable = true;
      try {
        return await deadline.race(use(lease.client));
      } catch (error) {
        isReusable = false;
        if ((deadline.hasPassed || this.kind.isInterrupted(error)) && !this.kind.isBroken(lease.client)) await this.kind.destroy(lease.client);
        throw error;
      } finally {
        deadline.cancel();
        await lease.end(isReusable);
      }
    });
  }

  /** The lender for statements that may wait for another transaction. It has its own spares, so that they cannot starve the other calls. */
  forBlocking(): Lender<C> {
    return (this.ofBlocking ??= new Lender(this.pool, this.kind));
  }

  /** Call it when the application closes its pool. */
  closeSpares(): void {
    this.ofBlocking?.closeSpares();
    for (const spare of this.idle.keys()) void this.close(spare);
  }

  private async lease(): Promise<Lease<C>> {
    for (;;) {
      const borrowing = this.pool().borrowIfFree();
      if (borrowing) {
        // This caller may have been woken for a spare, which it now leaves to the next one.
        this.waiting.shift()?.();
        const { client, release } = await borrowing;
        return { client, end: release };
      }
      if (this.sparesInUse < MAX_SPARES) return this.leaseSpare();
      await new Promise<void>((resolve) => this.waiting.push(resolve));
    }
  }

  private async leaseSpare(): Promise<Lease<C>> {
    const vacate = () => {
      this.sparesInUse--;
      this.waiting.shift()?.();
    };
    this.sparesInUse++;
    try {
      const spare = this.takeIdle() ?? (await this.pool().open());
      const end = async (isReusable: boolean) => {
        if (isReusable) this.idle.set(spare, setTimeout(() => void this.close(spare), IDLE_MILLISECONDS));
        else await this.close(spare);
        vacate();
      };
      return { client: spare.client, end };
    } catch (error) {
      vacate();
      throw error;
    }
  }

  private takeIdle(): Loan<C> | undefined {
    const spare = [...this.idle.keys()].filter(({ client }) => !this.kind.isBroken(client)).at(-1);
    if (spare) this.forget(spare);
    return spare;
  }

  private forget(spare: Loan<C>): void {
    clearTimeout(this.idle.get(spare));
    this.idle.delete(spare);
  }

  private async close(spare: Loan<C>): Promise<void> {
    this.forget(spare);
    try {
      await spare.release();
    } catch {
      // Only a broken connection cannot be closed.
    }
  }
}

/** The time that is left until a limit, less that in which the process did not run: a paused worker has not waited for a connection. */
class Deadline {
  private static readonly STEPS = 10;
  hasPassed = false;
  private timer?: NodeJS.Timeout;
  private readonly passing: Promise<never>;

  constructor(limit: TimeLimit | undefined) {
    this.passing = new Promise((_, reject) => {
      if (!limit) return;
      let steps = 0;
      // An interval does not make up for the ticks that it has missed.
      this.timer = setInterval(() => {
        this.hasPassed = ++steps >= Deadline.STEPS;
        if (this.hasPassed) reject(limit.error());
      }, limit.milliseconds / Deadline.STEPS);
    });
  }

  race<T>(work: Promise<T>): Promise<T> {
    return Promise.race([work, this.passing]);
  }

  cancel(): void {
    clearInterval(this.timer);
  }
}
