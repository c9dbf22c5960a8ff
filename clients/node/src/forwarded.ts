// Validates a claim that another process has sent.

import { isChecked } from "./claims";
import { InvalidClaim } from "./errors";

export interface ForwardedOptions {
  /** Set it only if triggers guard the tables that the work writes. Any claim of the lock is then accepted, because they refuse a truncated one. */
  triggers?: boolean | undefined;
}

/** Returns the text if it is one claim of the lock. Without triggers it must be a checked one, whose suffix shows that it is whole. */
export function requireForwarded(lock: string, text: unknown, options: ForwardedOptions = {}): string {
  const prefix = `${lock}=`;
  if (typeof text !== "string" || text === "") throw invalid(lock, "missing");
  if (/[\n\r]/.test(text)) throw invalid(lock, "more than one line");
  if (!text.startsWith(prefix) && !prefix.startsWith(text)) throw invalid(lock, "of another lock");
  if (!/^[0-9]+@./s.test(text.slice(prefix.length))) throw invalid(lock, "incomplete");
  if (options.triggers !== true && !isChecked(text)) throw invalid(lock, "incomplete", ". If triggers guard the lock's tables, pass { triggers: true }");
  return text;
}

function invalid(lock: string, problem: string, hint = ""): InvalidClaim {
  return new InvalidClaim(`the forwarded claim for ${lock} is ${problem}: reject the request, and make the sender forward one whole claim of that lock${hint}`);
}
