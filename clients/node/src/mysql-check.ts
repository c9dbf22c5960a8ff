// Fences a transaction on MySQL and MariaDB, given only a function that runs SQL in it. Start from `check`.
//
// That function's results differ between drivers, so each test here is a statement that fails.

import { endedEarly, notInTransaction, type Run } from "./access";
import { isChecked } from "./claims";
import { findError, isFenceConflict, isLostOwnership, staleSnapshot } from "./errors";

const NO_SUCH_SAVEPOINT = 1305;
const TOO_MANY_ROWS = 1242;

const KEY_CLAIM = /^([^=]+)=[0-9]{1,16}@[0-9]+-[0-9a-f]{16}(-checked)?$/;

const CLAIMS = "cast(@fencedlock_claim as binary)";
/** The claims that are older than every snapshot that this session has or will have. */
const FRESH_CLAIMS = "cast(@fencedlock_fresh_claim as binary)";
const READS_COMMITTED = "/*M! @@session.tx_isolation */ /*!80000 @@session.transaction_isolation */ like 'READ-%'";
/** A savepoint raises this number only if its transaction has used a table. */
const SAVEPOINTS = `(select variable_value + 0 from /*M! information_schema.session_status */ /*!80000 performance_schema.session_status */
  where variable_name = 'Handler_savepoint')`;

/** A nested check must not replace the savepoint of a surrounding one. */
let checks = 0;

export async function check<T>(run: Run, claims: readonly string[], work: () => T | PromiseLike<T>): Promise<T> {
  const checked = claims.filter(isChecked);
  const savepoint = `fencedlock_${checks++}`;
  // This SET also keeps a multiplexing proxy from lending out the server connection, on which `enter` leaves the claim.
  if (checked.length > 0) await run(`set @fencedlock_savepoints = if(${READS_COMMITTED} or ${checked.map(isFresh).join(" and ")}, null, coalesce(${SAVEPOINTS}, -1))`);
  // Through a pool, the claim would be set on one connection and removed from another.
  await run(`savepoint ${savepoint}`);
  await runOrThrow(run, `${checked.length > 0 ? "rollback to" : "release"} savepoint ${savepoint}`, NO_SUCH_SAVEPOINT, notInTransaction);

  let result: T;
  let hasEntered = false;
  try {
    await (checked.length > 0 ? enterIfFresh(run, claims, checked) : run(`set @fencedlock_claim = ${withClaims(claims)}`));
    hasEntered = true;
    result = await work();
    // Triggers check each write, but the lock of `enter` ends with the transaction.
    if (checked.length > 0) await runOrThrow(run, `release savepoint ${savepoint}`, NO_SUCH_SAVEPOINT, endedEarly);
  } catch (error) {
    // The server has already rolled back after a conflict.
    const conflict = findError(error, isFenceConflict);
    const isOwnTake = conflict !== undefined && (await areCurrent(run, claims));

    // An error does not abort a transaction here, so a read-only one replaces it until the caller ends that.
    if (!hasEntered || isLostOwnership(error)) await tryAll(run, "rollback", "start transaction read only");
    await tryAll(run, removeClaims(claims));
    throw isOwnTake ? staleSnapshot(`its snapshot is older than the claim: ${conflict.message}`, error) : error;
  }
  await run(removeClaims(claims));
  return result;
}

/** False for a Lease's claim, about which the guard answers no question. */
async function areCurrent(run: Run, claims: readonly string[]): Promise<boolean> {
  try {
    for (const claim of claims) {
      const lock = KEY_CLAIM.exec(claim)?.[1];
      if (lock === undefined) return false;
      await run(`call fencedlock.extend_key(${literal(lock)}, ${literal(claim)})`);
    }
    return true;
  } catch {
    return false;
  }
}

async function enterIfFresh(run: Run, claims: readonly string[], checked: readonly string[]): Promise<void> {
  const fresh = `substring_index(concat_ws(x'0a', ${lines(checked)}, ${FRESH_CLAIMS}), x'0a', 256)`;
  const hasUsedTable = `@fencedlock_savepoints is not null and not (@fencedlock_savepoints <=> ${SAVEPOINTS})`;
  // The second row fails the statement.
  const markFresh = `set @fencedlock_fresh_claim = (select if(@fencedlock_savepoints is null, ${FRESH_CLAIMS}, ${fresh}) union all select null from dual where ${hasUsedTable})`;
  await runOrThrow(run, markFresh, TOO_MANY_ROWS, (cause) => staleSnapshot("check() must precede the first statement that uses a table", cause));
  await run(enter(claims));
}

async function runOrThrow(run: Run, sql: string, number: number, explain: (cause: unknown) => Error): Promise<void> {
  try {
    await run(sql);
  } catch (error) {
    throw findError(error, (link) => link.errno === number) ? explain(error) : error;
  }
}

async function tryAll(run: Run, ...statements: string[]): Promise<void> {
  try {
    for (const sql of statements) await run(sql);
  } catch {
    // A broken connection must not hide the first error.
  }
}

/** Unlike an escaped string, it means the same under every sql_mode and character set. */
export function literal(text: string): string {
  return `_utf8mb4 x'${Buffer.from(text).toString("hex")}'`;
}

function lines(claims: readonly string[]): string {
  return `cast(${literal(claims.join("\n"))} as binary)`;
}

function betweenNewlines(text: string): string {
  return `concat(x'0a', ${text}, x'0a')`;
}

function isFresh(claim: string): string {
  return `locate(${betweenNewlines(lines([claim]))}, ${betweenNewlines(FRESH_CLAIMS)}) > 0`;
}

/** The session's claims, such as those of a surrounding check, and these. */
function withClaims(claims: readonly string[]): string {
  return `concat_ws(x'0a', ${CLAIMS}, ${lines(claims)})`;
}

export function enter(claims: readonly string[]): string {
  return `call fencedlock.enter(${withClaims(claims)})`;
}

/** Leaves the session's other claims. */
export function removeClaims(claims: readonly string[]): string {
  const [all, own] = [CLAIMS, lines(claims)].map(betweenNewlines);
  return `set @fencedlock_claim = nullif(trim(x'0a' from insert(${all}, locate(${own}, ${all}), length(${own}), x'0a')), x'')`;
}
