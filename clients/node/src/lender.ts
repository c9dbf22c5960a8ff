// Connections for the library's own statements. They never wait for the application's pool: the callers of `hold` may occupy all of it.

import { detach } from "./claims";
import type { Loan, Pool } from "./pools";

/** The limit of connections outside one pool, so that a burst of holds cannot exhaust the server's. */
const MAX_SPARES = 5;
/** Long enough for a take to reuse the connection of its ticket, and short enough not to delay the process's exit noticeably. */
const IDLE_MILLISECONDS = 250;

export class Lender<C> {
  private readonly idle = new Map<Loan<C>, NodeJS.Timeout>();
  private readonly waiting: (() => void)[] = [];
  private sparesInUse = 0;

  constructor(private readonly pool: () => Pool<C>) {}

  /** Calls `use` outside every hold, with a free connection of the pool or else a spare one. */
  lend<T>(use: (client: C) => Promise<T>): Promise<T> {
    return detach(async () => {
      for (;;) {
        const borrowed = this.pool().borrowIfFree();
        if (borrowed) {
          // This caller may have been woken for a spare, which it now leaves to the next one.
          this.waiting.shift()?.();
          return this.lendBorrowed(await borrowed, use);
        }
        if (this.sparesInUse < MAX_SPARES) return this.lendSpare(use);
        await new Promise<void>((resolve) => this.waiting.push(resolve));
      }
    });
  }

  private async lendBorrowed<T>({ client, release }: Loan<C>, use: (client: C) => Promise<T>): Promise<T> {
    try {
      return await use(client);
    } finally {
      await release();
    }
  }

  private async lendSpare<T>(use: (client: C) => Promise<T>): Promise<T> {
    this.sparesInUse++;
    let spare: Loan<C> | undefined;
    try {
      spare = this.takeIdle() ?? (await this.pool().open());
      const result = await use(spare.client);
      this.keep(spare);
      return result;
    } catch (error) {
      // The connection may be broken.
      if (spare) await close(spare);
      throw error;
    } finally {
      this.sparesInUse--;
      this.waiting.shift()?.();
    }
  }

  private takeIdle(): Loan<C> | undefined {
    const [spare, timer] = [...this.idle].at(-1) ?? [];
    clearTimeout(timer);
    if (spare) this.idle.delete(spare);
    return spare;
  }

  private keep(spare: Loan<C>): void {
    const expire = () => {
      this.idle.delete(spare);
      void close(spare);
    };
    this.idle.set(spare, setTimeout(expire, IDLE_MILLISECONDS));
  }
}

async function close(spare: Loan<unknown>): Promise<void> {
  try {
    await spare.release();
  } catch {
    // Only a broken connection cannot be closed.
  }
}
