"""MySQL and MariaDB with mysqlclient or PyMySQL. The integrations for Django and SQLAlchemy use this too.

    connection = fencedlock.mysql.install(pymysql.connect(...))    # each connection, where it is created
    fences = fencedlock.mysql.fences(lambda: fencedlock.mysql.install(pymysql.connect(...)))
"""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from typing import Any

from . import _connections, _sql
from ._errors import FencingError
from ._fences import Fences
from ._mysql_session import Session
from ._setting import Fencing

__all__ = ["async_fences", "fences", "install"]

# The errors of the client, from 2000 to 2999, and those with which the server closes a connection or interrupts a procedure.
_BROKEN = {0, *range(2000, 3000), 1053, 1317, 1927, 4031}
_SETTING = "the function that you pass to fences()"


def _is_connection(connection: object) -> bool:
    return any(base.__module__ in ("MySQLdb.connections", "pymysql.connections") for base in type(connection).__mro__)


def install[T](connection: T) -> T:
    """Fences a connection with all its cursors, and returns it."""
    if not _is_connection(connection):
        raise FencingError(f"fencedlock needs a connection of mysqlclient or PyMySQL, and this one is from {type(connection).__module__}")
    if "_fencedlock" not in vars(connection):
        vars(connection)["_fencedlock"] = Session(connection)
    return connection


def _run(connection: object, statement: str, parameters: Sequence[object] | None) -> object:
    session: Session | None = getattr(connection, "_fencedlock", None)
    if session is None:
        raise FencingError("this connection would write without the claim: pass each new connection to fencedlock.mysql.install")
    return session.may_skip_fence(parameters or ()) if statement == _sql.MAY_SKIP_FENCE else session.call(statement, parameters)


_DRIVER = _connections.Driver(
    run=_run,
    is_connection=_is_connection,
    is_broken=lambda _connection, error: any(isinstance(number, int) and number in _BROKEN for number in error.args[:1]),
    close=lambda connection: connection.close(),
    interrupt=lambda connection: _connections.shut_down((connection if hasattr(connection, "fileno") else connection._sock).fileno()),
    adopt=lambda connection: connection.autocommit(True),
)


def fences(connect: Callable[[], AbstractContextManager[Any]], *, fencing: Fencing | None = None) -> Fences:
    """`connect` opens a fenced connection, or lends an idle one without waiting for a pool.

    `fencing` applies unless FENCEDLOCK_FENCING is set.
    """
    connections = _connections.Connections(_DRIVER, connect, setting=_SETTING)
    return Fences(connections.query, lambda: fencing, dialect="mysql", close=connections.close)


def async_fences(connect: Callable[[], AbstractContextManager[Any]], *, fencing: Fencing | None = None) -> Fences:
    """`fences` for `async with`, as with aiomysql and `acheck`.

    Its calls run in threads, because a take may wait for a transaction that only this event loop can end.
    """
    connections = _connections.Connections(_DRIVER, connect, setting=_SETTING)
    return Fences(lambda *call: asyncio.to_thread(connections.query, *call), lambda: fencing, dialect="mysql", close=connections.close)
