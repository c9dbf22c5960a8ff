// Sends the claim and the statement that it guards in one round trip of node-postgres.
//
// Both precede one Sync message, so they share a transaction, and the server skips the statement if the guard refuses the claim.

import type { Callback, Client, Query, QueryConfig } from "./driver";

/** False where the extended protocol would change the statement's result, or node-postgres would take the claim's Parse for the statement's. */
export function canPipeline(client: Client, { name, text, values }: QueryConfig): boolean {
  // After the claim's Parse, node-postgres records the query's text under its name again. Without a text, it would forget the statement.
  const isPrepared = !name || (Boolean(text) && client.connection?.parsedStatements[name] !== undefined);
  return isPrepared && !client.binary && (values === undefined || values === null || Array.isArray(values)) && client.constructor.Query !== undefined;
}

/** A query that runs `first`, ignores its result, and then behaves like `config`. */
export function pipelined(client: Client, first: string, config: QueryConfig, callback: Callback): Query {
  const query = new client.constructor.Query!({ ...config, callback });
  const original = Object.getPrototypeOf(query) as Query;
  let isFirstComplete = false;

  // The client reads this from the object that it is given, and the constructor does not copy it.
  query.query_timeout = config.query_timeout;
  query.requiresPreparation = () => true;
  query.prepare = (connection) => {
    connection.parse({ text: first });
    connection.bind({});
    connection.execute({});
    original.prepare.call(query, connection);
  };
  query.handleDataRow = (message) => {
    if (isFirstComplete) original.handleDataRow.call(query, message);
  };
  query.handleCommandComplete = (message, connection) => {
    if (isFirstComplete) original.handleCommandComplete.call(query, message, connection);
    isFirstComplete = true;
  };
  return query;
}
