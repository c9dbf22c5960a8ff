"""MySQL and MariaDB with mysqlclient or PyMySQL. The integrations for Django and SQLAlchemy use this too.

    connection = fencedlock.mysql.install(pymysql.connect(...))    # each connection, where it is created
    fences = fencedlock.mysql.fences(lambda: fencedlock.mysql.install(pymysql.connect(...)))
"""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from typing import Any, TypeVar

from . import _sql
from ._errors import FencingError
from ._fences import Fences, Query
from ._mysql_session import Session
from ._setting import Fencing

__all__ = ["async_fences", "fences", "install"]

T = TypeVar("T")


def install(connection: T) -> T:
    """Fences a connection with all its cursors, and returns it."""
    if not any(base.__module__ in ("MySQLdb.connections", "pymysql.connections") for base in type(connection).__mro__):
        raise FencingError(f"fencedlock needs a connection of mysqlclient or PyMySQL, and this one is from {type(connection).__module__}")
    if "_fencedlock" not in vars(connection):
        vars(connection)["_fencedlock"] = Session(connection)
    return connection


def _queries(connect: Callable[[], AbstractContextManager[Any]]) -> Query:
    def query(statement: str, parameters: Sequence[object]) -> object:
        if statement not in (*_sql.MYSQL_CALLS, _sql.MAY_SKIP_FENCE, _sql.TAKE_UNLESS_CROSSED):
            raise FencingError("MySQL does not support ordered tokens: use hold() with `epochs: Database`")
        with connect() as connection:
            session: Session | None = getattr(connection, "_fencedlock", None)
            if session is None:
                raise FencingError("this connection would write without the claim: pass each new connection to fencedlock.mysql.install")
            if statement == _sql.MAY_SKIP_FENCE:
                return session.may_skip_fence(parameters)
            if statement == _sql.TAKE_UNLESS_CROSSED:
                return session.take_unless_crossed(parameters[:-1], str(parameters[-1]).split(","))
            return session.call(_sql.MYSQL_CALLS[statement], parameters)

    return query


def fences(connect: Callable[[], AbstractContextManager[Any]], *, fencing: Fencing | None = None) -> Fences:
    """`connect` lends an idle, fenced connection without waiting for a pool. A new connection will do, because `with` closes it.

    `fencing` applies unless FENCEDLOCK_FENCING is set.
    """
    return Fences(_queries(connect), lambda: fencing, is_mysql=True)


def async_fences(connect: Callable[[], AbstractContextManager[Any]], *, fencing: Fencing | None = None) -> Fences:
    """`fences` for `async with`, as with aiomysql and `acheck`.

    Its calls run in threads, because a take may wait for a transaction that only this event loop can end.
    """
    query = _queries(connect)
    return Fences(lambda statement, parameters: asyncio.to_thread(query, statement, parameters), lambda: fencing, is_mysql=True)
