// The SQL that installs, finds and calls a lock's guard on PostgreSQL. Everything here is pure.

import { createHash } from "node:crypto";
import type { Value } from "./access";
import { claimsOf, isChecked, lockOf, originOf, type Scope } from "./claims";

/**
 * The statement that installs or upgrades the guard of the FencedLock `name` (namespace/name) on PostgreSQL, for a migration.
 * The role that runs it may take keys, and so may `workerRole`. Repeating it does nothing.
 */
export function guardSql(name: string, workerRole = ""): string {
  // eslint-disable-next-line @typescript-eslint/no-require-imports -- the build makes it from guard.sql, so that a bundler includes it
  const template = require("./guard.json") as string;
  return template.replaceAll("@lock@", Buffer.from(name).toString("hex")).replaceAll("@worker_role@", Buffer.from(workerRole).toString("hex"));
}

export function noGuardForClaim(name: string): string {
  return `this database has no guard for ${name}, so the forwarded claim cannot be checked: install the guard here, or write to the sender's database`;
}

/** For the library's own connections. A NUL would end the message, so it is left to the server to reject. */
export function literal(value: Value): string {
  return typeof value === "string" ? `E'${value.replace(/['\\]/g, "$&$&").replaceAll("\0", "\\u0000")}'` : String(value);
}

/** A literal with one claim per line. It has no character that a driver or framework takes for a placeholder. */
export function claimsLiteral(claims: readonly string[]): string {
  return `E'${claims.join("\n").replace(/[^\w./=@-]/gu, (character) => `\\U${character.codePointAt(0)!.toString(16).padStart(8, "0")}`)}'`;
}

export function lockFunction(name: string, routine: string): string {
  return `fencedlock."lock:${createHash("sha256").update(name).digest("hex").slice(0, 16)}:${routine}"`;
}

/** Unlike set_config, SET LOCAL takes no snapshot, so SET TRANSACTION and LOCK may follow it. */
export function setClaims(claims: readonly string[]): string {
  return `set local fencedlock.claim = ${claimsLiteral(claims)}`;
}

/** Sets the claims, and locks the keys of those in `entered` until the transaction ends. It fails unless they are current. */
export function setAndEnter(claims: readonly string[], entered: readonly string[]): string {
  return `select ${[`set_config('fencedlock.claim', ${claimsLiteral(claims)}, true)`, ...entered.map(enterCall)].join(", ")}`;
}

function enterCall(claim: string): string {
  return `${lockFunction(lockOf(claim), "enter")}(${claimsLiteral([claim])}::text, false)`;
}

/** The condition that the claim's lock has keys in this database. A role that only triggers check may have no privilege on the schema. */
export function hasKeys(claim: string): string {
  const exists = `to_regprocedure('${lockFunction(lockOf(claim), "enter")}(text,boolean)') is not null`;
  return isChecked(claim) ? exists : `(case when has_schema_privilege(to_regnamespace('fencedlock')::oid, 'usage') then ${exists} else false end)`;
}

/** The condition that triggers in this database check the claim's lock. */
export function hasTriggers(claim: string): string {
  return `exists (select from pg_catalog.pg_proc g
    join pg_catalog.pg_proc j on j.pronamespace = g.pronamespace and j.proname = (left(g.proname, -5) || 'judge')::name
   where g.pronamespace = to_regnamespace('fencedlock') and strpos(g.prosrc || j.prosrc, quote_literal(${claimsLiteral([`${lockOf(claim)}=`])})) > 0
     and exists (select from pg_catalog.pg_trigger t where t.tgfoid = g.oid and t.tgenabled <> 'D'))`;
}

/** Adds the scopes' claims to those of the transaction and checks them, for a driver whose results the library does not read. `first` is PL/pgSQL. */
export function enterBlock(active: readonly Scope[], first = ""): string {
  const claims = claimsOf(active);
  const statements = [first, claims.some(isChecked) ? "perform fencedlock.enter(claims);" : "perform set_config('fencedlock.claim', claims, true);"];

  // The shared function skips a lock without a guard, and a claim that has lost its suffix.
  for (const claim of claims) {
    const origin = originOf(claim, active);
    if (origin !== "hold" && !isChecked(claim)) statements.push(`if ${hasKeys(claim)} then perform ${enterCall(claim)}; end if;`);
    if (origin === "forwarded") {
      const isGuarded = isChecked(claim) ? hasKeys(claim) : `${hasKeys(claim)} or ${hasTriggers(claim)}`;
      statements.push(`if not (${isGuarded}) then raise using errcode = 'FL003', message = ${claimsLiteral([noGuardForClaim(lockOf(claim))])}; end if;`);
    }
  }

  return `do $$ declare
    earlier text[] := string_to_array(coalesce(current_setting('fencedlock.claim', true), ''), chr(10));
    claims text := array_to_string(earlier || array(select c from unnest(string_to_array(${claimsLiteral(claims)}, chr(10))) c where c <> all (earlier)), chr(10));
  begin ${statements.join("\n")} end $$`;
}
