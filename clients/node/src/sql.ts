// What a string of SQL does to the transaction that carries the claim. Everything here is pure.

import { FencingError } from "./errors";
import { isReadingCode } from "./reads";

/** How a string of SQL must be sent. */
export interface Plan {
  /** It may write rows, so without an open transaction it needs one for the claim. */
  readonly writes: boolean;
  /** Its last statement commits or rolls back, possibly to a savepoint. */
  readonly ends: boolean;
  /** Its last statement commits. */
  readonly commits: boolean;
  /** With a checked claim, `enter` must precede it. */
  readonly needsEnter: boolean;
  /** It is one statement that cannot end its transaction, as a procedure could. So it needs no BEGIN to share one with its claim. */
  readonly isPlain?: boolean;
  /** The isolation level that its first statements set. It must be set before `enter`, which takes the snapshot. */
  readonly isolation?: string | undefined;
}

/** For a query whose text is unknown. */
export const ANY_STATEMENT: Plan = { writes: true, ends: false, commits: false, needsEnter: true };

const BEGIN = /^(begin|start\s+transaction)\b/i;
const END = /^(commit|end|rollback|abort|prepare\s+transaction)\b/i;
const TRANSACTION_SETTING = /^(savepoint|release|set\s+(transaction|constraints|local))\b/i;
const COMMIT = /^(commit|end|prepare)\b/i;
// These neither read nor write rows. Some must precede the transaction's snapshot, and a former owner must be able to roll back.
const WITHOUT_ENTER = /^(begin|start|set(?!\s+constraints)|show|lock|savepoint|release|rollback|abort)\b/i;
const ISOLATION = /^(?:(?:begin|start|set)\b[^;]*;)*?(?:begin|start|set\s+transaction)\b[^;]*\bisolation\s+level\s+(serializable|(?:repeatable|read)\s+\w+)/i;
// These write no rows, and may be unable to run in a transaction.
const MAINTENANCE = /^(vacuum|reindex|discard|alter\s+system|(create|drop)\s+((unique\s+)?index|database|tablespace))\b|^alter\s+table\b.*\bdetach\s+partition\b.*\bconcurrently$/is;
const PLAIN = /^[\s(]*(select|insert|update|delete|merge|with|values|table)\b/i;
// The END of such a function's body looks like a statement.
const ATOMIC_BODY = /^create\s+(or\s+replace\s+)?(function|procedure)\b.*\bbegin\s+atomic\b(?!\s+end$)/is;
const WRITE = /(^|;)\s*(insert|update|delete|merge|replace|truncate|call|copy)\b|[()]\s*(insert|update|delete|merge)\s/i;

const QUOTE_START = /--|\/\*|['"]|(?<![\w$\x80-\uffff])(?:[eE]'|\$(?:[A-Za-z_\x80-\uffff][\w\x80-\uffff]*)?\$)/g;

function* matchesFrom(pattern: RegExp, sql: string, start: number): Generator<[text: string, end: number]> {
  pattern.lastIndex = start;
  for (let match; (match = pattern.exec(sql)); ) yield [match[0], pattern.lastIndex];
}

/** The position after the literal, quoted name or comment whose `opening` ends at `start`. Undefined if it has no certain end. */
function endOfQuote(sql: string, opening: string, start: number): number | undefined {
  if (opening === "--") {
    const [lineBreak] = matchesFrom(/[\n\r]/g, sql, start);
    return lineBreak?.[1] ?? sql.length;
  }
  if (opening === "/*") {
    let depth = 1;
    for (const [mark, end] of matchesFrom(/\/\*|\*\//g, sql, start)) {
      depth += mark === "/*" ? 1 : -1;
      if (depth === 0) return end;
    }
    return undefined;
  }
  if (opening.toLowerCase() === "e'") {
    for (const [mark, end] of matchesFrom(/\\.|''|'/gs, sql, start)) {
      if (mark === "'") return end;
    }
    return undefined;
  }
  const closing = sql.indexOf(opening, start);
  // Whether a backslash escapes the quote depends on standard_conforming_strings.
  return closing < 0 || (opening === "'" && sql[closing - 1] === "\\") ? undefined : closing + opening.length;
}

/** Splits `sql`, with literals and quoted names emptied and comments removed. From one without a certain end, everything counts as code. */
function statementsOf(sql: string): string[] {
  let code = "";
  let position = 0;
  for (;;) {
    const [opening] = matchesFrom(QUOTE_START, sql, position);
    const end = opening && endOfQuote(sql, ...opening);
    if (opening === undefined || end === undefined) break;
    const [mark, start] = opening;
    code += sql.slice(position, start - mark.length) + (mark === "--" || mark === "/*" ? " " : "''");
    position = end;
  }
  const later = [...matchesFrom(/;/g, sql, position)].map(([, start]) => statementAt(sql, start));
  return [...(code + untilSemicolon(sql, position)).split(";"), ...later].map((statement) => statement.trim()).filter(Boolean);
}

/** The statement that would start at `position`, without its leading comments. */
function statementAt(sql: string, position: number): string {
  for (;;) {
    const [comment] = matchesFrom(/\s*(--|\/\*)/y, sql, position);
    if (comment === undefined) return untilSemicolon(sql, position);
    const [mark, start] = comment;
    position = endOfQuote(sql, mark.trim(), start) ?? start;
  }
}

function untilSemicolon(sql: string, start: number): string {
  const end = sql.indexOf(";", start);
  return sql.slice(start, end < 0 ? undefined : end);
}

/** For each statement, whether it commits or rolls back. */
function endingsOf(statements: string[]): boolean[] {
  let inBody = false;
  return statements.map((statement) => {
    const closesBody = inBody && /^end$/i.test(statement);
    inBody = !closesBody && (inBody || ATOMIC_BODY.test(statement));
    return !closesBody && END.test(statement);
  });
}

/** What the statements of a string do to the session's transaction. */
export interface Boundaries {
  readonly begins: boolean;
  /** One of them commits or rolls back, possibly to a savepoint. */
  readonly ends: boolean;
  /** Whether a transaction is open afterwards. Undefined if they neither begin nor end one. */
  readonly leavesOpen: boolean | undefined;
}

export function boundariesOf(sql: string): Boundaries {
  const statements = statementsOf(sql);
  const endings = endingsOf(statements);
  const last = statements.filter((statement, index) => endings[index] || BEGIN.test(statement)).at(-1);
  return {
    begins: statements.some((statement) => BEGIN.test(statement)),
    ends: endings.includes(true),
    leavesOpen: last === undefined ? undefined : BEGIN.test(last) || /\b(to|and\s+chain)\b/i.test(last),
  };
}

/** An estimate for the test helper. It misses the writes inside a function. */
export function looksLikeWrite(sql: string): boolean {
  return WRITE.test(statementsOf(sql).join(";"));
}

export function isRead(sql: string): boolean {
  return isReadingCode(statementsOf(sql).join(";"));
}

/** True if `sql` does nothing but begin a transaction. */
export function isBegin(sql: string): boolean {
  const statements = statementsOf(sql);
  return statements.length === 1 && BEGIN.test(statements[0]!);
}

export function isTransactionControl(sql: string): boolean {
  return statementsOf(sql).every(isControl);
}

function isControl(statement: string): boolean {
  return [BEGIN, END, TRANSACTION_SETTING].some((pattern) => pattern.test(statement));
}

/** Throws if `sql` would drop the claim before its last statement. */
export function plan(sql: string): Plan {
  const statements = statementsOf(sql);
  const ending = endingsOf(statements).indexOf(true);
  if (ending >= 0 && ending < statements.length - 1) {
    throw new FencingError(
      "the statements after COMMIT or ROLLBACK in one SQL string would lose the claim: send each as a query of its own, or use your framework's transaction API",
    );
  }
  const isMaintenance = statements.length === 1 && MAINTENANCE.test(statements[0]!);
  return {
    writes: !isMaintenance && !statements.every(isControl),
    ends: ending >= 0,
    commits: COMMIT.test(statements[ending] ?? ""),
    needsEnter: !statements.every((statement) => WITHOUT_ENTER.test(statement)),
    isPlain: statements.length === 1 && PLAIN.test(statements[0]!),
    isolation: ISOLATION.exec(statements.join(";"))?.[1],
  };
}
