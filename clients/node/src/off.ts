// The setting that keeps the lock and skips the fence, and the check that stops it from unfencing production.

import type { DatabaseAccess } from "./access";
import { warnOnce } from "./claims";
import { FencingError } from "./errors";
import type { Fence } from "./protocol";

export type Fencing = "on" | "off";

export function isFencingOff(option: Fencing = "on"): boolean {
  const value = process.env.FENCEDLOCK_FENCING || option;
  if (value !== "on" && value !== "off") throw new FencingError(`FENCEDLOCK_FENCING must be on or off, not "${value}"`);
  return value === "off";
}

/** A fence whose claims are empty. It fails the hold if the database has an enforcing guard for the lock. */
export function skippedFence(access: DatabaseAccess, name: string): Fence {
  return {
    prepare: () => assertMaySkipFence(access, name),
    take: (keys) => Promise.resolve({ claims: keys.map(() => "") }),
    end: () => Promise.resolve("clean"),
  };
}

async function assertMaySkipFence(access: DatabaseAccess, name: string): Promise<void> {
  warnOnce("fencing is off (FENCEDLOCK_FENCING=off): locks are still acquired, but the writes of a former owner are not refused. Use this only for tests and development");
  if (!(await access.maySkipFence(name))) {
    throw new FencingError(
      `fencing is off, but this database has an enforcing guard for ${name}, or this database user cannot rule one out: remove FENCEDLOCK_FENCING=off or the framework's setting. On MySQL, a user of a test database needs the TRIGGER privilege on its schema`,
    );
  }
}
