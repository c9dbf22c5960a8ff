// Connections for the library's own statements. They never wait for the application's pool: the callers of `hold` may occupy all of it.

import { detach } from "./claims";
import type { Loan, Pool } from "./pools";

/** The limit of one lender's connections outside the pool, so that a burst of holds cannot exhaust the server's. */
const MAX_SPARES = 5;
/** The limit of further ones, whose statements wait for another transaction. A slow server looks the same, so they need a limit too. */
const MAX_WAITING_SPARES = 15;
/** A statement that may wait counts as waiting after this time. */
const WAITING_MILLISECONDS = 250;
/** As long as node-postgres keeps an idle connection. */
const IDLE_MILLISECONDS = 10_000;

export interface TimeLimit {
  readonly milliseconds: number;
  /** What replaces it once there is a connection, if that does not lead through a pooler. */
  readonly ifDirect?: TimeLimit | "unlimited";
  error(): Error;
}

/** What differs between the connections of the drivers. */
export interface ConnectionKind<C> {
  isBroken(client: C): boolean;
  /** True if the statement that failed with this error may still be running, or may have left its transaction open. */
  isInterrupted(error: unknown): boolean;
  /** Closes it although a statement is running. Its pool then discards it. */
  destroy(client: C): unknown;
  /** Asks whether the server's process ID is the one that the driver got at login. A pooler invents that. */
  isDirect?(client: C): Promise<boolean>;
}

interface Lease<C> {
  readonly client: C;
  readonly isSpare: boolean;
  end(isReusable: boolean): unknown;
}

export class Lender<C> {
  private readonly idle = new Map<Loan<C>, NodeJS.Timeout>();
  private readonly queue: (() => void)[] = [];
  private sparesInUse = 0;
  /** Those of the spares in use whose statements count as waiting. */
  private waitingSpares = 0;
  /** All connections have the same address, so only the first call with a time limit asks. */
  private isDirect?: boolean | undefined;
  private ofBlocking?: Lender<C>;

  constructor(
    private readonly pool: () => Pool<C>,
    private readonly kind: ConnectionKind<C>,
  ) {}

  /**
   * Calls `use` outside every hold, with a free connection of the pool or else a spare one.
   * With `mayWait`, the limit ends once there is a connection, and a spare that stays busy makes room for another.
   * The time in the queue behind such spares does not count: the server ends their statements, and a separate address would not help.
   */
  lend<T>(use: (client: C) => Promise<T>, limit?: TimeLimit, mayWait = false): Promise<T> {
    return detach(async () => {
      let deadline = new Deadline(limit, () => this.waitingSpares > 0 && this.queue.length > 0);
      const leasing = this.lease();
      const lease = await deadline.race(leasing).catch((error: unknown) => {
        deadline.cancel();
        leasing.then((late) => late.end(true)).catch(() => {});
        throw error;
      });
      if (mayWait) deadline.cancel();
      const stopWatching = mayWait && lease.isSpare ? this.makeRoomIfWaiting() : undefined;

      let isReusable = true;
      try {
        if (limit?.ifDirect && this.kind.isDirect && (this.isDirect ??= await deadline.race(this.kind.isDirect(lease.client)))) {
          deadline.cancel();
          deadline = new Deadline(limit.ifDirect === "unlimited" ? undefined : limit.ifDirect);
        }
        return await deadline.race(use(lease.client));
      } catch (error) {
        isReusable = false;
        if ((deadline.hasPassed || this.kind.isInterrupted(error)) && !this.kind.isBroken(lease.client)) await this.kind.destroy(lease.client);
        throw error;
      } finally {
        deadline.cancel();
        stopWatching?.();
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

  /** Counts a spare as waiting after a while, until the returned function is called. */
  private makeRoomIfWaiting(): () => void {
    let isWaiting = false;
    const timer = setInterval(() => {
      if (this.waitingSpares >= MAX_WAITING_SPARES) return;
      clearInterval(timer);
      isWaiting = true;
      this.waitingSpares++;
      this.queue.shift()?.();
    }, WAITING_MILLISECONDS);

    return () => {
      clearInterval(timer);
      if (isWaiting) this.waitingSpares--;
    };
  }

  private async lease(): Promise<Lease<C>> {
    for (;;) {
      const borrowing = this.pool().borrowIfFree();
      if (borrowing) {
        // This caller may have been woken for a spare, which it now leaves to the next one.
        this.queue.shift()?.();
        const { client, release } = await borrowing;
        return { client, isSpare: false, end: release };
      }
      if (this.sparesInUse - this.waitingSpares < MAX_SPARES) return this.leaseSpare();
      await new Promise<void>((resolve) => this.queue.push(resolve));
    }
  }

  private async leaseSpare(): Promise<Lease<C>> {
    const vacate = () => {
      this.sparesInUse--;
      this.queue.shift()?.();
    };
    this.sparesInUse++;
    try {
      const spare = this.takeIdle() ?? (await this.pool().open());
      const end = async (isReusable: boolean) => {
        if (isReusable) this.idle.set(spare, setTimeout(() => void this.close(spare), IDLE_MILLISECONDS));
        else await this.close(spare);
        vacate();
      };
      return { client: spare.client, isSpare: true, end };
    } catch (error) {
      vacate();
      throw error;
    }
  }

  private takeIdle(): Loan<C> | undefined {
    const spare = [...this.idle.keys()].findLast(({ client }) => !this.kind.isBroken(client));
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

  constructor(limit: TimeLimit | undefined, isSuspended = () => false) {
    this.passing = new Promise((_, reject) => {
      if (!limit) return;
      let steps = 0;
      // An interval does not make up for the ticks that it has missed.
      this.timer = setInterval(() => {
        if (isSuspended()) return;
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
