"""Django with psycopg 3, mysqlclient or PyMySQL. Add "fencedlock.django.Config" to INSTALLED_APPS, then call `fences()`."""

from collections.abc import Iterator
from contextlib import closing, contextmanager, nullcontext
from typing import Any

from django.apps import AppConfig, apps
from django.db import DEFAULT_DB_ALIAS, connections
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.backends.signals import connection_created

from . import mysql
from ._errors import FencingError, LostOwnership
from ._fences import Fences

__all__ = ["Config", "fences"]


class Config(AppConfig):
    """Fences every PostgreSQL and MySQL connection, from before any thread has opened one."""

    name = "fencedlock"

    def ready(self) -> None:
        connection_created.connect(_install)
        for connection in connections.all(initialized_only=True):
            _install(connection)


def _install(connection: BaseDatabaseWrapper, **_: object) -> None:
    if connection.connection is None:
        return
    if connection.vendor == "mysql":
        _install_mysql(connection)
    elif connection.vendor == "postgresql":
        from . import psycopg

        psycopg.install(connection.connection)


def _install_mysql(connection: BaseDatabaseWrapper) -> None:
    commit = mysql.install(connection.connection).commit

    def commit_or_roll_back() -> None:
        try:
            commit()
        except LostOwnership:
            # Django does this only for its own errors. The transaction's on_commit hooks would run after the next one.
            connection.rollback()
            raise

    connection.connection.commit = commit_or_roll_back


def fences(using: str = DEFAULT_DB_ALIAS) -> Fences:
    """The fences of a database in `settings.DATABASES`. In an asynchronous view, hold the lock inside `sync_to_async`."""

    @contextmanager
    def connect() -> Iterator[Any]:
        if not apps.is_installed(Config.name):
            raise FencingError('writes would not carry the claim: add "fencedlock.django.Config" to INSTALLED_APPS')
        current = connections[using]
        # A take has to commit, so inside atomic() it needs a second connection.
        with nullcontext(current) if current.get_autocommit() else closing(current.copy()) as database, database.wrap_database_errors:
            database.ensure_connection()
            yield database.connection

    if connections[using].vendor == "mysql":
        return mysql.fences(connect)
    from . import psycopg

    return psycopg.fences(connect)
