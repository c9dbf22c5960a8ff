// Reports a hold that has fenced nothing.

import { processWide } from "./claims";
import { NothingChecked } from "./errors";

/** Each lock is logged once, because a job that finds nothing to do is idle too. */
const logged = processWide("idle-locks", new Set<string>());

export function reportNothingChecked(name: string, requireCheck: boolean): void {
  const message =
    `no statement was checked in the hold of ${name}. Its writes are not fenced if they use another pool or driver, ` +
    "run in another thread or without the hold's context, or are committed after the hold.";
  if (requireCheck) throw new NothingChecked(message);
  if (!logged.has(name)) console.warn(`fencedlock: ${message}`);
  logged.add(name);
}
