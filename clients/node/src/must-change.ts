// Reports code that an enforcing guard rejects or terminates.

import { warnOnce } from "./claims";
import { FencingError, MUST_CHANGE } from "./errors";

/** Logs the problem once for each line of the application, or throws it if a test asks for that. */
export function reportMustChange(problem: string): void {
  const error = new FencingError(MUST_CHANGE + problem);
  if (process.env.FENCEDLOCK_STRICT === "true") throw error;

  warnOnce(`${error.message} (at ${callerOf(error)}). It can fail in production`);
}

/** The innermost line outside this package and the installed ones. */
function callerOf(error: Error): string {
  const places = (error.stack ?? "").match(/[^\s(]+:\d+(?=:\d+\)?$)/gm) ?? [];
  return places.find((place) => !place.includes(__dirname) && !/^node:|[\\/]node_modules[\\/]/.test(place)) ?? "an unknown line";
}
