"""Django with psycopg 3, psycopg2, mysqlclient or PyMySQL. Add "fencedlock.django.Config" to INSTALLED_APPS, then call `fences()`.

With the setting FENCEDLOCK_FENCING = "off", holds also work on SQLite and on a database without a guard.
"""

import copy
import functools
import importlib
import sys
from collections.abc import Callable, Sequence
from typing import Any

from django.apps import AppConfig, apps
from django.conf import settings
from django.db import DEFAULT_DB_ALIAS, connections, router
from django.db.backends.base.base import NO_DB_ALIAS, BaseDatabaseWrapper
from django.db.backends.base.schema import BaseDatabaseSchemaEditor
from django.db.backends.signals import connection_created
from django.db.migrations.operations.base import Operation

from . import _claims, _connections, _migration, _must_change, _setting, _sql, _transactions, _unfenced
from ._errors import FencingError, LostOwnership
from ._fences import Fences

__all__ = ["Config", "InstallGuard", "fences"]

_TAKE_SETTING = "FENCEDLOCK_TAKE"
_DRIVERS = {"postgresql": ("psycopg", "psycopg2"), "mysql": ("MySQLdb", "pymysql")}
# The library's own connections, by alias and address. A test runner changes the address.
_spare: dict[tuple[object, ...], _connections.Connections] = {}


class Config(AppConfig):
    """Fences every PostgreSQL and MySQL connection, from before any thread has opened one."""

    name = "fencedlock"

    def ready(self) -> None:
        connection_created.connect(_install)
        _must_change.test_transactions.append(_is_in_test_case)
        for connection in connections.all(initialized_only=True):
            _install(connection)
        # The module must be imported before the connections that it fences are opened.
        if "psycopg2" in sys.modules:
            importlib.import_module("fencedlock.psycopg2")


class InstallGuard(Operation):
    """A migration operation that installs or upgrades the guard of the FencedLock `name` on PostgreSQL. Reversing it does nothing, which keeps the epochs."""

    reversible = True

    def __init__(self, name: str, worker_role: str | None = None) -> None:
        self.name, self.worker_role = name, worker_role

    def state_forwards(self, app_label: str, state: object) -> None:
        """The guard is no model."""

    def database_forwards(self, app_label: str, schema_editor: BaseDatabaseSchemaEditor, from_state: object, to_state: object) -> None:
        connection = schema_editor.connection
        if router.allow_migrate(connection.alias, app_label) and (script := _migration.script(connection.vendor, self.name, self.worker_role)):
            schema_editor.execute(script, params=None)

    def database_backwards(self, app_label: str, schema_editor: BaseDatabaseSchemaEditor, from_state: object, to_state: object) -> None:
        """A new guard would issue the same epochs again."""

    def describe(self) -> str:
        return f"Install the guard of {self.name}"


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
    return execute(sql, params, many, context)


def _install(connection: BaseDatabaseWrapper, **_: object) -> None:
    if connection.connection is None:
        return
    # Django connects without a database to copy or drop a test's, which fails while that has a connection.
    if connection.alias == NO_DB_ALIAS:
        _close(lambda _alias: True)

    vars(connection)["on_commit"] = functools.partial(_on_commit, connection)
    if connection.vendor not in _DRIVERS or _problem(connection):
        if _check_unfenced not in connection.execute_wrappers:
            # At the start, because an open `execute_wrapper` block removes the last one.
            connection.execute_wrappers.insert(0, _check_unfenced)
        return
    vars(connection)["commit"] = functools.partial(_commit, connection)
    _module(connection).install(connection.connection)


def _module(connection: BaseDatabaseWrapper) -> Any:  # noqa: ANN401
    return importlib.import_module(f"fencedlock.{'mysql' if connection.vendor == 'mysql' else _driver(connection)}")


def _commit(connection: BaseDatabaseWrapper) -> None:
    """The commit may come after the hold, as with ATOMIC_REQUESTS."""
    try:
        with _sql.refusals():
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
    connection = connections[using]
    if connection.vendor not in _DRIVERS:
        query = _unfenced.other_database(connection.vendor)
    else:
        query = _unfenced.other_driver(problem) if (problem := _problem(connection)) else functools.partial(_query, using)
    return Fences(query, lambda: getattr(settings, _setting.NAME, None), dialect=connection.vendor, close=lambda: _close(lambda alias: alias == using))


def _query(alias: str, statement: str, parameters: Sequence[object] | None, limit: _connections.Limit) -> object:
    if not apps.is_installed(Config.name):
        raise FencingError('writes would not carry the claim: add "fencedlock.django.Config" to INSTALLED_APPS')

    current = connections[alias]
    with current.wrap_database_errors:
        if _is_available(current, limit):
            return _spare_connections(current).query_on(current.connection, statement, parameters, limit, discard=current.close)
        return _spare_connections(current).query(statement, parameters, limit)


def _is_available(current: BaseDatabaseWrapper, limit: _connections.Limit) -> bool:
    """Whether a call can use the thread's own connection. It has to commit, and must not wait for Django's pool."""
    if _TAKE_SETTING in current.settings_dict or _transactions.may_be_open():
        return False
    if current.connection is None and current.settings_dict["OPTIONS"].get("pool"):
        return False
    # Django's connecting and its health check have no time limit.
    needs_health_check = current.health_check_enabled and not current.health_check_done
    if limit is not _connections.Limit.NONE and (current.connection is None or needs_health_check):
        return False
    current.close_if_health_check_failed()
    return current.get_autocommit()


def _spare_connections(current: BaseDatabaseWrapper) -> _connections.Connections:
    kind, alias, configured = type(current), current.alias, current.settings_dict

    def connect() -> object:
        options = {name: value for name, value in configured["OPTIONS"].items() if name != "pool"}
        database = kind(copy.deepcopy(configured | {"OPTIONS": options, "AUTOCOMMIT": True} | configured.get(_TAKE_SETTING, {})), alias)
        database.ensure_connection()
        return database.connection

    key = (alias, *(configured[name] for name in ("HOST", "PORT", "NAME", "USER")))
    if key not in _spare:
        size = getattr(getattr(current, "pool", None), "max_size", None)
        _spare.setdefault(key, _connections.Connections(_module(current)._DRIVER, connect, size, f"{_TAKE_SETTING} in DATABASES[{alias!r}]"))
    return _spare[key]


def _close(matches: Callable[[object], bool]) -> None:
    for key, spare in list(_spare.items()):
        if matches(key[0]):
            spare.close()
