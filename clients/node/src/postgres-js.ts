// Makes the queries of postgres.js 4 carry the claims of their context. Start from `instrumentPostgresJs`.
//
// Each query has a handler, which sends it to the pool, a reserved connection or a transaction. The claim goes to the same handler just before it.

import { bind, claimsOf, countAsRunning, processWide, type Scope, scopes } from "./claims";
import { FencingError, translate } from "./errors";
import { enterBlock } from "./guard";
import type { PostgresJs } from "./pools";
import { simulatedLoss } from "./simulation";
import { boundariesOf, plan } from "./sql";

type Handler = ((query: Query) => void) & { options?: object };

interface Query extends Promise<unknown> {
  constructor: new (strings: string[], args: unknown[], handler: Handler, options: object) => Query;
  strings: string[];
  handler: Handler;
  executed: boolean;
  /** The queries of a batch. */
  parts?: Query[];
  cursorFn?: (...args: unknown[]) => unknown;
  forEachFn?: (...args: unknown[]) => unknown;
  streaming?: boolean;
  run?: (this: Query) => void;
  resolve(result: unknown): void;
  reject(error: Error): void;
}

interface Reserved {
  handler: Handler;
  release(): void;
}

/** A handler outside `sql.begin`, on which a transaction can only be begun with SQL text. */
interface Session {
  isInTransaction: boolean;
  reserve(): Promise<Reserved> | Reserved;
}

const known = processWide("postgres-js", {
  /** The options of the instrumented instances, and the prototypes of their queries. */
  instrumented: new WeakSet<object>(),
  sessions: new WeakMap<Handler, Session>(),
  /** The claims that each transaction has entered, with the number of `endings` at that time. */
  entered: new WeakMap<Handler, string>(),
  /** A rollback to a savepoint undoes `enter`, and has a handler of its own. So every ending makes all transactions enter again. */
  endings: 0,
});

/** Returns false for an earlier version, whose transactions need `check`. */
export function instrumentPostgresJs(sql: PostgresJs): boolean {
  const handlerOf = (from: PostgresJs) => (from.unsafe("") as unknown as Query).handler;
  const prototype = Object.getPrototypeOf(sql.unsafe("")) as Query;
  const { run } = prototype;
  const { options } = handlerOf(sql);
  if (!run || !options) return false;
  if (known.instrumented.has(options)) return true;
  known.instrumented.add(options);

  const reserve = sql.reserve.bind(sql);
  known.sessions.set(handlerOf(sql), { isInTransaction: false, reserve: () => reserve().then((reserved) => ({ handler: handlerOf(reserved), release: () => reserved.release() })) });
  sql.reserve = () => {
    const reserving = reserve();
    const register = (handler: Handler) => known.sessions.set(handler, { isInTransaction: false, reserve: () => ({ handler, release() {} }) });
    reserving.then((reserved) => register(handlerOf(reserved))).catch(() => {});
    return reserving;
  };

  if (!known.instrumented.has(prototype)) {
    known.instrumented.add(prototype);
    prototype.run = function () {
      try {
        if (this.handler.options && known.instrumented.has(this.handler.options)) {
          bindCallbacks(this);
          addClaims(this);
        }
      } catch (error) {
        return this.reject(error as Error);
      }
      run.call(this);
    };
  }
  return true;
}

/** The driver calls them from its socket, which has the claims of whichever request opened it. */
function bindCallbacks(query: Query): void {
  query.cursorFn &&= bind(query.cursorFn);
  query.forEachFn &&= bind(query.forEachFn);
}

/** Replaces the query's handler if it needs a claim. */
function addClaims(query: Query): void {
  const { handler } = query;
  const session = known.sessions.get(handler);
  const text = (query.parts ?? [query]).map(({ strings }) => strings.join(" $1 ")).join(";");
  const active = scopes();
  const loss = simulatedLoss(() => text, active);
  if (loss) throw loss;

  const isAlone = session !== undefined && !session.isInTransaction;
  if (claimsOf(active).length > 0 && needsClaim(query, text, isAlone)) {
    const send = isAlone ? () => void sendAlone(query, session, active) : () => sendInTransaction(query, handler, active);
    query.handler = Object.assign(send, handler);
    for (const scope of active) scope.wasChecked = true;
  }

  const { ends, leavesOpen } = boundariesOf(text);
  if (ends) known.endings++;
  if (session) session.isInTransaction = leavesOpen ?? session.isInTransaction;
}

function needsClaim(query: Query, text: string, isAlone: boolean): boolean {
  if (query.strings.length === 0 && !query.parts) throw new FencingError("sql.file() cannot carry the claim: read the file, and pass its text to sql.unsafe()");
  const { writes, needsEnter } = plan(text);
  if (!writes || !needsEnter) return false;
  if (isAlone && (query.streaming || boundariesOf(text).begins)) throw new FencingError("in a hold, a stream or a string that begins a transaction cannot carry the claim: use sql.begin()");
  return true;
}

function sendInTransaction(query: Query, handler: Handler, active: readonly Scope[]): void {
  const state = [known.endings, ...claimsOf(active)].join("\n");
  const entering = known.entered.get(handler) === state ? undefined : sendText(query, handler, enterBlock(active));
  known.entered.set(handler, state);
  // A check that was never sent, as after a cancellation, has not aborted the transaction.
  entering?.catch(() => known.entered.delete(handler));
  settleAfter(query, active, entering, () => undefined);
  handler(query);
}

/** The check, the statement and the commit share a round trip. After an error, the server turns that commit into a rollback. */
async function sendAlone(query: Query, session: Session, active: readonly Scope[]): Promise<void> {
  // Its hold must not end cleanly while it waits for a connection, or its task would write later without the claim.
  const stopCounting = countAsRunning(active);
  let reserved: Reserved;
  try {
    // A connection that is already reserved must keep the order of its queries.
    const reserving = session.reserve();
    reserved = reserving instanceof Promise ? await reserving : reserving;
  } catch (error) {
    return query.reject(error as Error);
  } finally {
    stopCounting();
  }

  let committing: Promise<unknown> | undefined;
  const commit = () => (committing ??= sendText(query, reserved.handler, "commit").finally(() => reserved.release()));
  settleAfter(query, active, sendText(query, reserved.handler, `begin; ${enterBlock(active)}`), commit);
  reserved.handler(query);
  if (!query.cursorFn) commit().catch(() => {});
}

/** Delays the query's result until `finish` has succeeded. A refusal of `entering` replaces the query's own error, which only follows from it. */
function settleAfter(query: Query, active: readonly Scope[], entering: Promise<unknown> | undefined, finish: () => Promise<unknown> | undefined): void {
  const [resolve, reject] = [query.resolve.bind(query), query.reject.bind(query)];
  const stopCounting = countAsRunning(active);
  const outcome = new Promise((succeed, fail) => void Object.assign(query, { resolve: succeed, reject: fail }));
  const settle = async () => {
    await Promise.allSettled([entering, outcome]);
    const finishing = finish();
    finishing?.catch(() => {});
    await entering;
    const result = await outcome;
    await finishing;
    return result;
  };
  settle()
    .finally(stopCounting)
    .then(resolve, (error: Error) => reject(translate(error)));
}

function sendText(model: Query, handler: Handler, text: string): Promise<unknown> {
  const query = new model.constructor([text], [], handler, { simple: true });
  query.executed = true;
  handler(query);
  return query;
}
