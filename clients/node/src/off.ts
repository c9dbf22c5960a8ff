// The setting that keeps the lock and skips the fence, and the check that stops it from unfencing production.

import { processWide } from "./claims";
import type { DatabaseAccess } from "./access";
import { FencingError } from "./errors";

export type Fencing = "on" | "off";

const warning = processWide("off-warning", { isLogged: false });

export function isFencingOff(option: Fencing = "on"): boolean {
  const value = process.env.FENCEDLOCK_FENCING || option;
  if (value !== "on" && value !== "off") throw new FencingError(`FENCEDLOCK_FENCING must be on or off, not "${value}"`);
  return value === "off";
}

/** Logs the warning, and throws if the database has an enforcing guard for the lock. */
export async function assertMaySkipFence(access: DatabaseAccess, name: string): Promise<void> {
  if (!warning.isLogged) {
    warning.isLogged = true;
    console.warn(
      "fencedlock: fencing is off (FENCEDLOCK_FENCING=off): locks are still acquired, but the writes of a former owner are not refused. Use this only for tests and development",
    );
  }
  if (!(await access.maySkipFence(name))) {
    throw new FencingError(
      `fencing is off, but this database has an enforcing guard for ${name}, or this database user cannot rule one out: remove FENCEDLOCK_FENCING=off or the framework's setting. On MySQL, a user of a test database needs the TRIGGER privilege on its schema`,
    );
  }
}
