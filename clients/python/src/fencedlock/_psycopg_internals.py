"""What psycopg 3 has no public API for: watching transactions, a pipeline with one round trip, and a connection like a pool's."""

# ruff: noqa: ANN401

import dataclasses
import functools
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager
from string.templatelib import Template
from typing import Any

import psycopg
from psycopg import generators
from psycopg.pq import ExecStatus, TransactionStatus
from psycopg.rows import tuple_row
from psycopg.sql import Composable

from . import _connections, _postgres, _sql
from ._coroutines import resolve
from ._postgres_guards import Database
from ._postgres_sql import Statement

AnyConnection = psycopg.Connection | psycopg.AsyncConnection

# Without it, a statement would be sent without its check.
if not hasattr(psycopg.Cursor, "_maybe_prepare_gen"):
    raise ImportError(f"fencedlock does not support psycopg {psycopg.__version__}: upgrade fencedlock")


def text_of(connection: Any, query: object) -> str:
    if isinstance(query, Template):
        return "".join(part if isinstance(part, str) else _text_of_field(connection, part.value) for part in query)
    plain = query.as_string(connection) if isinstance(query, Composable) else query
    return plain.decode(errors="replace") if isinstance(plain, bytes) else str(plain)


def _text_of_field(connection: Any, value: object) -> str:
    """Any other value becomes a parameter, a literal or a quoted name, whose content is no SQL."""
    return text_of(connection, value) if isinstance(value, Template | Composable) else "''"


async def _ask(connection: Any, query: str) -> object:
    cursor: Any = (psycopg.Cursor if isinstance(connection, psycopg.Connection) else psycopg.AsyncCursor)(connection, row_factory=tuple_row)
    await resolve(cursor.execute(query.encode(), prepare=False))
    return (await resolve(cursor.fetchall()))[0][0]


SESSION = _postgres.Session(
    database=lambda connection: Database(
        connection, (connection.pgconn.host, connection.pgconn.port, connection.pgconn.db), functools.partial(_ask, connection)
    ),
    is_in_transaction=lambda connection: connection.pgconn.transaction_status not in (TransactionStatus.IDLE, TransactionStatus.UNKNOWN),
    autocommits=lambda connection: connection.autocommit and connection.pgconn.transaction_status != TransactionStatus.INTRANS,
    has_failed=lambda connection: connection.pgconn.transaction_status == TransactionStatus.INERROR,
)

_send_command = psycopg.BaseConnection._exec_command


def _watch_command(connection: Any, command: Any, *args: Any, **kwargs: Any) -> Generator[Any, Any, Any]:
    """`commit()`, `rollback()`, `transaction()` and two-phase commits all send their statements through this method."""
    text = text_of(connection, command)
    if text.startswith("BEGIN"):
        SESSION.begin(connection)
    elif text.startswith("ROLLBACK TO"):
        SESSION.undo_check(connection)
    elif text.startswith("ROLLBACK"):
        SESSION.end(connection)
    elif text.startswith(("COMMIT", "PREPARE TRANSACTION")) and (check := SESSION.end(connection)):
        try:
            yield from _send_command(connection, check.encode())
        except psycopg.DatabaseError as error:
            # A failed commit ends its transaction.
            if SESSION.has_failed(connection):
                yield from _send_command(connection, b"ROLLBACK")
            _sql.raise_if_refused(error)
            raise
    return (yield from _send_command(connection, command, *args, **kwargs))


psycopg.BaseConnection._exec_command = _watch_command  # type: ignore[assignment, method-assign]


class Pipelining:
    """Sends a cursor's check and statement in one round trip. In autocommit mode, the server runs both as one transaction.

    `Connection.pipeline` follows its Sync with a Flush, after which a pooler may keep the server connection.
    """

    _check = ""

    def _can_pipeline(self: Any, statement: Statement) -> bool:
        """A procedure could commit here."""
        return statement.is_plain and not self.connection.pgconn.pipeline_status and psycopg.Pipeline.is_supported()

    @contextmanager
    def _preceded_by(self, check: str) -> Iterator[None]:
        self._check = check
        try:
            yield
        finally:
            self._check = ""

    def _maybe_prepare_gen(self: Any, pgq: Any, *, prepare: bool | None = None, binary: bool | None = None) -> Generator[Any, Any, Any]:
        if not self._check:
            return (yield from super()._maybe_prepare_gen(pgq, prepare=prepare, binary=binary))  # type: ignore[misc]

        pgconn = self.connection.pgconn
        pgconn.enter_pipeline_mode()
        try:
            pgconn.send_query_params(self._check.encode(), None)
            self._execute_send(pgq, force_extended=True, binary=binary)
        finally:
            results = yield from _finish_pipeline(pgconn, self._check_results)
        self._check_results(results)
        # In psycopg 3.1, the caller stores the results.
        return self._set_results(results[1:]) if hasattr(self, "_set_results") else results[1:]


def _finish_pipeline(pgconn: Any, raise_first_error: Callable[[list[Any]], None]) -> Generator[Any, Any, list[Any]]:
    results: list[Any] = []
    pgconn.pipeline_sync()
    try:
        while not (results and results[-1].status == ExecStatus.PIPELINE_SYNC):
            results += yield from generators.execute(pgconn)
            if pgconn.status != psycopg.pq.ConnStatus.OK:
                raise psycopg.OperationalError("the connection is lost")
    except psycopg.OperationalError:
        # The server may have said why it closed the connection.
        if results:
            raise_first_error(results)
        raise
    pgconn.exit_pipeline_mode()
    return results[:-1]


def opener(pool: Any) -> Any:
    """The function that opens a connection like the pool's, outside it."""
    return pool._connect


def beside(pool: Any, driver: _connections.Driver, url: str | None, connect: Callable[[], Any] | None) -> _connections.Connections:
    """The library's connections for a pool of psycopg_pool. They are opened like the pool's, unless there is `connect`, and are closed with it."""

    def adopt(connection: Any) -> None:
        connection._pool = None

    def close(*args: Any, close_pool: Any = pool.close, **kwargs: Any) -> Any:
        connections.close()
        return close_pool(*args, **kwargs)

    by_url: dict[str | None, _connections.Connections] = vars(pool).setdefault("_fencedlock", {})
    if url not in by_url:
        connections = by_url[url] = _connections.Connections(dataclasses.replace(driver, adopt=adopt), connect or opener(pool), pool.max_size or None)
        pool.close = close
    return by_url[url]
