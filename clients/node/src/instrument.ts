// Instruments node-postgres. Frameworks create their own clients and pools, so the prototypes are the only place that covers all of them.

import { assertClaims, bind, claimsOf, countAsRunning, detach, PROCESS_CLAIM, processWide, scopes } from "./claims";
import { Connection, type Request } from "./connection";
import type { Callback, Client, Pool, QueryConfig, Submittable } from "./driver";
import { FencingError } from "./errors";
import { noteIfUnfencedPrisma, prismaRefusal } from "./prisma";
import { configOf, copyOf, cursorOf, isSubmittable, plainRequest, SubmittedRequest } from "./requests";
import { simulatedLoss } from "./simulation";

/** The module `pg`. */
export interface Driver {
  Client: { prototype: object };
  Pool: { prototype: object };
}

const INSTALLED = Symbol.for("fencedlock.instrumented");
const NATIVE_CLIENT = "this connection is from pg-native or another driver, and cannot carry the claim: use the JavaScript client of node-postgres";
const connections = processWide("clients", new WeakMap<Client, Connection>());
const detached = new WeakSet<object>();

/**
 * Makes every client of node-postgres send the current claims. `fences()` and `withClaim()` call it, and repeating it does nothing.
 * Call it yourself under `fencedlock run`, or with a framework's own copy of `pg`.
 */
// eslint-disable-next-line @typescript-eslint/no-require-imports -- a test on another database needs no pg until this runs
export function install(pg: Driver = require("pg") as Driver): void {
  if (PROCESS_CLAIM) assertClaims(PROCESS_CLAIM, "FENCEDLOCK_CLAIM");
  once(pg.Client.prototype as Client, instrumentClient);
  // pg.Pool only binds pg-pool to a class of client.
  once(Object.getPrototypeOf(pg.Pool.prototype) as Pool, instrumentPool);
}

/** Throws unless `client` sends claims. */
export function assertFenced(client: Client): void {
  if (!client.connection) throw new FencingError(NATIVE_CLIENT);
  if (!(INSTALLED in client)) {
    throw new FencingError("this connection is from another copy of pg, and would write without the claim: run `npm dedupe`, or pass that copy to install()");
  }
}

/** Throws unless `client` sends claims and can run a transaction of its own. */
export async function assertFencedAndIdle(client: Client): Promise<void> {
  assertFenced(client);
  // A client that was opened before install() is unknown until its next query.
  if (!connections.has(client)) await client.query("");
  if (await connections.get(client)?.isInTransaction()) {
    throw new FencingError("a fence is taken in a transaction of its own, but the pool returned a client with an open one: end each transaction before release()");
  }
}

/**
 * Makes a method of a framework's pool run outside every hold, in all instances of its class. Otherwise `enter` would refuse the queries that
 * prepare a new connection in a former owner's context, and the pool would pass that error to another request.
 */
export function detachMethod(owner: object | undefined, name: string): void {
  if (!owner) return;
  const prototype = Object.getPrototypeOf(owner) as Record<string, ((this: unknown, ...args: unknown[]) => unknown) | undefined>;
  const method = prototype[name];
  if (!method || detached.has(method)) return;
  const replacement = function (this: unknown, ...args: unknown[]): unknown {
    return detach(() => method.apply(this, args));
  };
  detached.add(replacement);
  prototype[name] = replacement;
}

/** Counts each call of a framework's method that waits for a connection as a running statement of its caller's holds. */
export function countWaiters(owner: object, name: string): void {
  const methods = owner as Record<string, (this: unknown, ...args: unknown[]) => Promise<unknown>>;
  const acquire = methods[name]!;
  methods[name] = function (...args) {
    return acquire.apply(this, args).finally(countAsRunning(scopes()));
  };
}

function once<T extends object>(prototype: T, instrument: (prototype: T) => void): void {
  if (INSTALLED in prototype) return;
  Object.defineProperty(prototype, INSTALLED, { value: true });
  instrument(prototype);
}

function withBoundCallbacks(args: unknown[]): unknown[] {
  return args.map((argument) => (typeof argument === "function" ? bind(argument as () => void) : argument));
}

/* eslint-disable @typescript-eslint/unbound-method -- each original method is called with the `this` of its replacement */

/** A pool calls a waiter back in the context of whichever request released a client. pool.query() is such a waiter too. */
function instrumentPool(prototype: Pool): void {
  const { connect, query, newClient } = prototype;
  // A waiter counts as a running statement. Otherwise its hold could end cleanly, and it would then write without the claim.
  prototype.connect = function (callback) {
    const stopCounting = countAsRunning(scopes());
    if (typeof callback !== "function") return (connect.call(this) as Promise<unknown>).finally(stopCounting);
    const bound = bind(callback as (...results: unknown[]) => unknown);
    return connect.call(this, (...results: unknown[]) => {
      stopCounting();
      return bound(...results);
    });
  };
  prototype.query = function (...args) {
    noteIfUnfencedPrisma(args[0], this);
    return query.apply(this, withBoundCallbacks(args));
  };
  // The pool's hooks for a new client belong to no request.
  prototype.newClient = function (...args) {
    return detach(() => newClient.apply(this, args));
  };
}

function instrumentClient(prototype: Client): void {
  const { connect, query, end } = prototype;

  function connectionOf(client: Client): Connection {
    if (!connections.has(client)) connections.set(client, new Connection(client, query));
    return connections.get(client)!;
  }

  // A socket keeps the context in which it was opened, and would pass that hold's claim to the listeners of all later users.
  prototype.connect = function (...args) {
    connectionOf(this);
    const bound = withBoundCallbacks(args);
    return detach(() => connect.apply(this, bound));
  };

  // In pipeline mode, end() lets the queries before it finish.
  prototype.end = function (...args) {
    const connection = connectionOf(this);
    if (!this.pipeline || !connection.busy) return end.apply(this, withBoundCallbacks(args) as typeof args);
    const ended = connection.drained.then(() => end.apply(this, args));
    return args[0] ? undefined : ended;
  };

  prototype.query = function (...args) {
    const [first, second, third] = args as [string | QueryConfig | null | undefined, unknown, unknown];
    const given = third || (typeof second === "function" ? second : (first as QueryConfig | null | undefined)?.callback);
    // node-postgres reports these mistakes.
    if (first === null || first === undefined || (given && typeof given !== "function")) return query.apply(this, args);

    const connection = connectionOf(this);
    const text = () => connection.textOf(configOf(first));
    const isUnfenced = noteIfUnfencedPrisma(first, this);
    const active = isUnfenced ? [] : scopes();
    const claims = claimsOf(active);
    if (this.connection) connection.use(active, text);
    const error = claims.length > 0 && !this.connection ? new FencingError(NATIVE_CLIENT) : (simulatedLoss(text) ?? (isUnfenced ? prismaRefusal(scopes()) : undefined));
    const isDirect = !error && claims.length === 0 && !connection.mustEnqueue;
    const send = (config: QueryConfig) => query.call(this, config);
    const start = (request: Request) => (error ? process.nextTick(() => request.fail(error)) : connection.enqueue(active, request));

    if (isSubmittable(first)) bindReads(first);
    if (isDirect && (!given || active.length === 0)) return query.apply(this, args);
    if (isSubmittable(first)) {
      if (given) first.callback = bind((first.callback ?? given) as Callback);
      if (isDirect) return send(first);
      start(new SubmittedRequest(first, this.connection, send));
      return first;
    }

    const values = typeof second === "function" ? undefined : second;
    if (given) {
      const callback = bind(given as Callback);
      return isDirect ? query.call(this, first, values, callback) : start(plainRequest(this, copyOf(first, values), callback, send));
    }
    return new Promise((resolve, reject) => {
      start(plainRequest(this, copyOf(first, values), (failure, result) => (failure ? reject(failure) : resolve(result)), send));
    }).catch(throwWithCallersStack);
  };
}

/** A cursor may be read in another hold than the one that opened it. */
function bindReads(query: Submittable): void {
  const cursor = cursorOf(query);
  if (cursor) {
    const { read } = cursor;
    cursor.read = (...args) => read.apply(cursor, withBoundCallbacks(args));
  }
}

/** As in node-postgres, the stack leads to the code that awaits the query, and not to the socket. */
function throwWithCallersStack(error: Error): never {
  Error.captureStackTrace(error);
  throw error;
}
