// The parts of node-postgres and mysql2 that this package uses. They are declared here so that users need no @types/pg.

import type { EventEmitter } from "node:events";

export type Callback = (error: Error | null | undefined, result?: unknown) => void;

export interface QueryConfig {
  text?: string;
  name?: string;
  values?: unknown;
  callback?: unknown;
  rows?: number;
  query_timeout?: number;
  rowMode?: string;
  types?: { getTypeParser?: unknown };
}

export interface Client extends EventEmitter {
  constructor: { Query?: new (config: QueryConfig) => Query };
  /** pg-native has none. */
  connection?: EventEmitter & { parsedStatements: Record<string, string | undefined> };
  /** True while the server has answered everything that was sent. */
  readyForQuery?: boolean;
  /** From the answer to its login. */
  processID?: number | null;
  pipeline?: boolean;
  binary?: boolean;
  /** False after its socket has failed. */
  _queryable?: boolean;
  query(...args: unknown[]): unknown;
  connect(...args: unknown[]): unknown;
  end(callback?: () => void): unknown;
}

export interface Pool {
  query(...args: unknown[]): unknown;
  connect(...args: unknown[]): unknown;
  newClient(...args: unknown[]): unknown;
}

/** pg.Query. */
export interface Query extends QueryConfig {
  requiresPreparation: () => boolean;
  prepare: (connection: Record<"parse" | "bind" | "execute", (message: object) => void>) => void;
  handleDataRow: (message: unknown) => void;
  handleCommandComplete: (message: unknown, connection: unknown) => void;
}

/** A query that speaks the protocol itself: pg.Query, pg-cursor, pg-query-stream or pg-copy-streams. */
export interface Submittable extends QueryConfig {
  /** pg-query-stream delegates to a cursor. */
  cursor?: Cursor;
  submit(connection: unknown): unknown;
  handleError(error: unknown, connection: unknown): void;
  handleReadyForQuery(connection: unknown): void;
}

export interface Cursor extends Submittable {
  state: string;
  connection: unknown;
  read(...args: unknown[]): unknown;
  close(callback?: (error?: unknown) => void): unknown;
}

/** A connection of mysql2, with the callback API. */
export interface MySqlConnection {
  stream: { destroyed: boolean };
  destroy(): void;
  query(options: object, callback: (error: Error | null, result: unknown) => void): unknown;
}
