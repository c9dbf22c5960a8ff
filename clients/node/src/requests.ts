// The forms of client.query(): a promise, a callback, or a Submittable such as a cursor. Each reports its result in the caller's context.

import { bind } from "./claims";
import type { Request } from "./connection";
import type { Callback, Client, Cursor, QueryConfig, Submittable } from "./driver";
import { translate } from "./errors";
import { canPipeline, pipelined } from "./pipeline";

/** Gives a query to node-postgres. */
type Send = (query: QueryConfig) => unknown;

const DATA_HANDLERS = ["handleRowDescription", "handleDataRow", "handlePortalSuspended", "handleCommandComplete", "handleCopyInResponse", "handleCopyData"];

export function isSubmittable(query: unknown): query is Submittable {
  return typeof (query as Partial<Submittable>).submit === "function";
}

export function cursorOf(query: Submittable): Cursor | undefined {
  const candidate = (query.cursor ?? query) as Partial<Cursor>;
  return typeof candidate.close === "function" && typeof candidate.state === "string" ? (candidate as Cursor) : undefined;
}

/** The properties that are needed before a query is sent. */
export function configOf(query: string | QueryConfig): QueryConfig {
  if (typeof query === "string") return { text: query };
  // Template libraries define `text` and `name` as getters, which a spread would leave out.
  return { text: ((query as Partial<Submittable>).cursor ?? query).text, name: query.name, query_timeout: query.query_timeout };
}

/** The caller may reuse its query object, or change its array of values before the query is sent. */
export function copyOf(query: string | QueryConfig, values: unknown): QueryConfig {
  const given = typeof query === "string" ? {} : query;
  values ||= given.values;
  return { ...given, ...configOf(query), values: Array.isArray(values) ? [...(values as unknown[])] : values, callback: undefined };
}

/** A query with a result. */
export function plainRequest(client: Client, query: QueryConfig, callback: Callback, send: Send): Request {
  // With `rows`, the result has the same rows, but after an error node-postgres would never send the rollback.
  const config = { ...query, rows: undefined };
  let result: unknown;
  const sendAfter = async (first: string) => {
    result = await new Promise((resolve, reject) => send(pipelined(client, first, config, (error, answer) => (error ? reject(error) : resolve(answer)))));
  };
  return {
    config,
    sendAfter: canPipeline(client, config) ? sendAfter : undefined,
    send: async () => void (result = await send(config)),
    succeed: () => callback(null, result),
    fail: (error) => callback(error as Error),
  };
}

/** Delays the end of a cursor or stream until its transaction has committed, and reports a failed commit as its error. */
export class SubmittedRequest implements Request {
  readonly config: QueryConfig;
  private readonly cursor: Cursor | undefined;
  private readonly reportEnd: (connection: unknown) => void;
  private readonly reportError: (error: unknown, connection: unknown) => void;
  private readonly started = Promise.withResolvers<void>();
  private readonly finished = Promise.withResolvers<void>();
  private answered = false;
  private failure?: { error: unknown };

  constructor(
    private readonly query: Submittable,
    private readonly connection: unknown,
    private readonly submit: Send,
  ) {
    this.cursor = cursorOf(query);
    this.config = configOf(query);
    this.reportEnd = bind(query.handleReadyForQuery.bind(query));
    this.reportError = bind(query.handleError.bind(query));
    const handlers = query as unknown as Record<string, (() => void) | undefined>;
    for (const name of DATA_HANDLERS) {
      if (handlers[name]) handlers[name] = bind(handlers[name]);
    }
    if (this.cursor) this.delayClose(this.cursor);
  }

  send(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.query.handleReadyForQuery = () => {
        this.answered = true;
        resolve();
      };
      this.query.handleError = (error: Error) => {
        if (this.answered) return;
        // This cannot wait for the rollback: the server answers nothing until a cursor has handled its error.
        this.report(translate(error));
        reject(error);
      };
      this.submit(this.query);
      this.started.resolve();
    });
  }

  succeed(): void {
    this.finished.resolve();
    this.reportEnd(this.connection);
  }

  fail(error: unknown): void {
    this.started.resolve();
    this.finished.resolve();
    if (!this.failure) this.report(error);
  }

  private report(error: unknown): void {
    this.answered = true;
    this.failure = { error };
    // A cursor that has read all rows ignores errors. One that was never sent reports them, and leaves the connection alone.
    if (this.cursor?.state === "done") Object.assign(this.cursor, { state: "initialized", connection: null });
    this.reportError(error, this.connection);
  }

  /** Otherwise close() would do nothing before the cursor is sent, and would return before the commit. */
  private delayClose(cursor: Cursor): void {
    const close = cursor.close.bind(cursor);
    const closeAndCommit = async () => {
      const reported = this.failure;
      await this.started.promise;
      if (!this.answered) close(() => {});
      await this.finished.promise;
      if (this.failure !== reported) throw this.failure?.error;
    };
    cursor.close = (callback) => (callback ? void closeAndCommit().then(() => callback(), callback) : closeAndCommit());
  }
}
