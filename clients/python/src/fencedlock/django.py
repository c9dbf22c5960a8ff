"""Django with psycopg 3, psycopg2, mysqlclient or PyMySQL. Add "fencedlock.django.Config" to INSTALLED_APPS, then call `fences()`.

With the setting FENCEDLOCK_FENCING = "off", holds also work on SQLite and on a database without a guard.
"""

import functools
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from typing import Any

from django.apps import AppConfig, apps
from django.conf import settings
from django.db import DEFAULT_DB_ALIAS, connections
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.backends.signals import connection_created

from . import _claims, _must_change, _postgres, _setting, _sql, _transactions, _unfenced, mysql
from ._errors import FencingError, LostOwnership
from ._fences import Fences, Query

__all__ = ["Config", "fences"]

_DRIVERS = {"postgresql": ("psycopg", "psycopg2"), "mysql": ("MySQLdb", "pymysql")}


class Config(AppConfig):
    """Fences every PostgreSQL and MySQL connection, from before any thread has opened one."""

    name = "fencedlock"

    def ready(self) -> None:
        connection_created.connect(_install)
        _must_change.test_transactions.append(_is_in_test_case)
        for connection in connections.all(initialized_only=True):
            _install(connection)


def _is_in_test_case() -> bool:
    """Django's TestCase marks the blocks that it puts around each test."""
    return any(getattr(block, "_from_testcase", False) for connection in connections.all(initialized_only=True) for block in connection.atomic_blocks)


def _driver(connection: BaseDatabaseWrapper) -> str:
    return str(getattr(getattr(connection, "Database", None), "__name__", "of this backend"))


def _problem(connection: BaseDatabaseWrapper) -> str | None:
    """Why the connection cannot send claims to a database that could check them."""
    supported = _DRIVERS.get(connection.vendor)
    if supported is None or _driver(connection) in supported:
        return None
    return f"fencedlock cannot fence the driver {_driver(connection)} of database {connection.alias!r}: use {' or '.join(supported)}"


def _check_unfenced(execute: Callable[..., object], sql: str, params: object, many: bool, context: dict[str, Any]) -> object:
    _unfenced.check(sql, _problem(context["connection"]))
    _transactions.use(context["connection"], lambda connection: not connection.autocommit)
    return execute(sql, params, many, context)


def _install(connection: BaseDatabaseWrapper, **_: object) -> None:
    if connection.connection is None:
        return
    vars(connection)["on_commit"] = functools.partial(_on_commit, connection)
    if connection.vendor not in _DRIVERS or _problem(connection):
        if _check_unfenced not in connection.execute_wrappers:
            # At the start, because an open `execute_wrapper` block removes the last one.
            connection.execute_wrappers.insert(0, _check_unfenced)
        return
    vars(connection)["commit"] = functools.partial(_commit, connection)
    if connection.vendor == "mysql":
        mysql.install(connection.connection)
    elif _driver(connection) == "psycopg2":
        from . import psycopg2

        psycopg2.install(connection.connection)
        _postgres.watch_commits(connection.connection)
    else:
        from . import psycopg

        psycopg.install(connection.connection)


def _commit(connection: BaseDatabaseWrapper) -> None:
    """The commit may come after the hold, as with ATOMIC_REQUESTS."""
    try:
        with _sql.refusals():
            if _driver(connection) == "psycopg2" and connection.connection and not connection.in_atomic_block:
                from . import psycopg2

                with connection.wrap_database_errors:
                    psycopg2._check_reads(connection.connection)
            type(connection).commit(connection)
    except LostOwnership:
        # Django does this only for its own errors. The transaction's on_commit hooks would run after the next one.
        connection.rollback()
        raise


def _on_commit(connection: BaseDatabaseWrapper, func: Callable[[], object], *args: Any, **kwargs: Any) -> None:  # noqa: ANN401
    """A callback inherits the holds in which it was registered, because the commit may come after them."""
    type(connection).on_commit(connection, _claims.bind(func) if callable(func) and _claims.current() else func, *args, **kwargs)


def fences(using: str = DEFAULT_DB_ALIAS) -> Fences:
    """The fences of a database in `settings.DATABASES`. In an asynchronous view, hold the lock inside `sync_to_async`."""

    @contextmanager
    def connect() -> Iterator[Any]:
        if not apps.is_installed(Config.name):
            raise FencingError('writes would not carry the claim: add "fencedlock.django.Config" to INSTALLED_APPS')
        current = connections[using]
        with current.wrap_database_errors, _idle_connection(current) as connection:
            yield connection

    return Fences(_queries(connections[using], connect), lambda: getattr(settings, _setting.NAME, None), is_mysql=connections[using].vendor == "mysql")


@contextmanager
def _idle_connection(current: BaseDatabaseWrapper) -> Iterator[Any]:
    """A take has to commit, so inside atomic() it needs a second connection. It never waits for Django's pool."""
    pool = getattr(current, "pool", None) if current.settings_dict["OPTIONS"].get("pool") else None
    if pool is not None and (current.connection is None or not current.autocommit):
        from . import _psycopg_pool, psycopg

        pool.open()
        with _psycopg_pool.lend(pool.connection) as connection:
            psycopg.install(connection)
            yield connection
    else:
        with nullcontext(current) if current.get_autocommit() else closing(current.copy()) as database:
            database.ensure_connection()
            yield database.connection


def _queries(connection: BaseDatabaseWrapper, connect: Callable[[], AbstractContextManager[Any]]) -> Query:
    if connection.vendor not in _DRIVERS:
        return _unfenced.other_database(connection.vendor)
    if problem := _problem(connection):
        return _unfenced.other_driver(problem)
    if connection.vendor == "mysql":
        return mysql._queries(connect)
    if _driver(connection) == "psycopg2":
        from . import psycopg2

        return psycopg2._queries(connect)
    from . import psycopg

    return psycopg._queries(connect)
