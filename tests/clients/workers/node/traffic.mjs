// Concurrent traffic within one process. Sequential tests cannot show a claim that goes to the wrong statement.
import { setImmediate } from "node:timers/promises";

/** Returns a promise for the next turn of the event loop. Its waiters continue in one tick, like requests whose cache answers in one packet. */
export function sharedTurn() {
  return (sharedTurn.next ??= setImmediate().finally(() => (sharedTurn.next = undefined)));
}

/** Repeats each of `bystanders` until `work` has ended. Rejects if one of them fails. */
export async function underTraffic(bystanders, work) {
  let isDone = false;
  const repeat = async (bystander) => {
    do await sharedTurn().then(bystander);
    while (!isDone);
  };
  const outcomes = await Promise.allSettled([...bystanders.map(repeat), work().finally(() => (isDone = true))]);
  for (const { status, reason } of outcomes) if (status === "rejected") throw reason;
}
