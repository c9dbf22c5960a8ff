"""What a statement returns, and when two results differ. Nothing here does I/O."""

from collections.abc import Collection
from dataclasses import dataclass, replace
from enum import StrEnum

Rows = tuple[tuple[object, ...], ...]


@dataclass(frozen=True)
class Outcome:
    """Everything that a client learns from a statement."""

    rows: Rows | None = None
    count: int = 0
    """The number of rows that it returned or matched."""
    generated_id: int = 0
    warnings: tuple[str, ...] = ()
    sqlstate: str = ""
    """Empty unless it failed."""
    message: str = ""
    """The error's text, or PostgreSQL's command tag."""
    waited_for: tuple[tuple[str, Outcome], ...] = ()
    """The sessions whose transactions were ended while it waited for a lock, each with the outcome of that."""

    def __str__(self) -> str:
        if self.sqlstate:
            text = f"ERROR {self.sqlstate}: {self.message}"
        elif self.rows is not None:
            text = " ".join(f"({', '.join(map(str, row))})" for row in self.rows) or "no rows"
        else:
            text = self.message or (f"ok, {self.count} matched" if self.count else "ok")
        details = [f"new id {self.generated_id}"] if self.generated_id else []
        details += [f"warning: {warning}" for warning in self.warnings]
        details += [f"waited until {session} ended ({outcome})" for session, outcome in self.waited_for]
        return "; ".join([text, *details])


class Effect(StrEnum):
    """How the guard changed what the application sees."""

    FAILURE = "failure"
    """Something fails only with the guard."""
    WRONG_RESULT = "wrong-result"
    """A statement has another result or error."""
    OTHER_WAIT = "other-wait"
    """A statement waits for other transactions."""
    NOT_REFUSED = "not-refused"
    """A documented refusal did not happen."""
    WRONG_ROWS = "wrong-rows"
    """The tables end with different rows."""
    REPLICA_STOPS = "replica-stops"
    REPLICA_DIFFERS = "replica-differs"
    OPERATOR_STUCK = "operator-stuck"
    """The operator does not install or update the guard, or grants no epoch."""


@dataclass(frozen=True)
class Difference:
    """An effect, with the lines that show it."""

    effect: Effect
    details: tuple[str, ...]


def compare(unguarded: Outcome, guarded: Outcome, refusal: Collection[str] = ()) -> Difference | None:
    """Compares the outcomes of a statement. `refusal` has the SQLSTATEs of a refusal that was required, but did not happen.

    That is no difference if nothing was written: MySQL's triggers run for each row, and another error may come first.
    """
    details = (f"without the guard: {unguarded}", f"with the guard:    {guarded}")
    if refusal and not guarded.sqlstate and guarded.count:
        return Difference(Effect.NOT_REFUSED, (f"the manual promises {' or '.join(sorted(refusal))}", details[1]))
    if guarded == unguarded:
        return None
    if guarded.sqlstate and not unguarded.sqlstate:
        return Difference(Effect.FAILURE, details)
    if guarded.waited_for != unguarded.waited_for:
        return Difference(Effect.OTHER_WAIT, details)
    return Difference(Effect.WRONG_RESULT, details)


def compare_rows(effect: Effect, expected: tuple[str, dict[str, Outcome]], actual: tuple[str, dict[str, Outcome]]) -> Difference | None:
    """Compares the tables of two databases, each given with its name."""
    (expected_name, expected_tables), (actual_name, actual_tables) = expected, actual
    for table, rows in expected_tables.items():
        if rows != actual_tables[table]:
            return Difference(effect, (f"{table} in {expected_name}: {rows}", f"{table} in {actual_name}: {actual_tables[table]}"))
    return None


def without_name(outcome: Outcome, database: str) -> Outcome:
    """Removes the database's name from messages, because the two databases have different names."""
    warnings = tuple(warning.replace(database, "app") for warning in outcome.warnings)
    return replace(outcome, message=outcome.message.replace(database, "app"), warnings=warnings)
