"""Databases and drivers that cannot be fenced. They fail only under a lock, so that the rest of the application works."""

from . import _claims, _losses, _setting, _sql, _warnings
from ._connections import Query
from ._errors import FencingError


def other_database(name: str) -> Query:
    """A database such as SQLite has no guard, so it works with fencing off."""

    def query(statement: str, *_: object) -> bool:
        if statement != _sql.MAY_SKIP_FENCE:
            raise FencingError(f"{name} cannot be fenced: use PostgreSQL, MySQL or MariaDB. {_setting.HINT}")
        return True

    return query


def other_driver(problem: str) -> Query:
    """The database may have a guard, so fencing cannot be switched off either."""

    def query(_statement: str, *_: object) -> None:
        raise FencingError(problem)

    return query


def no_guard(name: str, is_mysql: bool) -> FencingError:
    install = "apply its WriteBoundary, and give this user EXECUTE on fencedlock.*" if is_mysql else "install it with fences.install() or a migration"
    return FencingError(f"this database has no guard for {name}, or an outdated one: {install}. {_setting.HINT}")


def warn_of_missing_guard() -> None:
    """A hold's statements may go to several databases, of which only its own must have a guard."""
    _warnings.once("fencedlock: a hold has used a database in which its user finds no guard. Its writes there are not fenced.")


def warn_of_procedure() -> None:
    """Its work is committed, so an error could make the application repeat it."""
    _warnings.once(
        "fencedlock: a procedure has ended the transaction that checked its hold, so only triggers can fence its later writes: "
        "remove COMMIT, START TRANSACTION and DDL from it"
    )


def check(statement: str, problem: str | None) -> None:
    """Runs before each statement. `problem` is that of `other_driver`, or None for `other_database`."""
    _losses.refuse_write(lambda: statement)
    if problem and _claims.current():
        raise FencingError(problem)
