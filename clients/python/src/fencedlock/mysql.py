"""MySQL and MariaDB with mysqlclient or PyMySQL. The integrations for Django and SQLAlchemy use this too.

    connection = fencedlock.mysql.install(pymysql.connect(...))    # each connection, where it is created
    fences = fencedlock.mysql.fences(lambda: fencedlock.mysql.install(pymysql.connect(...)))
"""

# The two drivers have no common type, and the hooks pass their arguments on unchanged.
# ruff: noqa: ANN401

import functools
import re
import weakref
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from typing import Any, TypeVar

from . import _claims, _losses, _sql, _transactions
from ._errors import FencingError, LostOwnership
from ._fences import Fences, Query
from ._setting import Fencing

__all__ = ["fences", "install"]

T = TypeVar("T")

_IN_TRANSACTION = 1568
_NOT_SETTABLE_IN_TRANSACTION = 1766
# Only the start of a statement is inspected, because the drivers have already inserted its parameters.
_TRANSACTION_CONTROL = re.compile(r"\s*((?P<begin>begin(?!\s+not\b)|start\s+transaction)|commit|(?P<rollback>rollback(?!(\s+work)?\s+to\b)))\b", re.IGNORECASE)
_PLAIN_BEGIN = re.compile(r"\s*(begin(\s+work)?|start\s+transaction)[\s;]*", re.IGNORECASE)
_WITHOUT_SNAPSHOT = re.compile(r"\s*(savepoint\s+[^\s;]+|set\s+[^\s(;=]+(\s+[^\s(;=]+)?\s*=\s*[^\s(;]+)[\s;]*", re.IGNORECASE)
# A claim is fresh if the session has no snapshot that is older. The guard must check any other claim with a read, which starts the snapshot.
_MARK_FRESH = ", @fencedlock_fresh_claim = {}"
# MariaDB tells whether a transaction is open. In an open one, MySQL rejects the whole statement because of its last assignment, which changes nothing.
_MARK_FRESH_IF_IDLE = (
    ", @fencedlock_fresh_claim = if(false /*M! or not @@in_transaction */ /*!80000 or true */, {}, @fencedlock_fresh_claim)"
    " /*!80000 , session_track_gtids = @@session.session_track_gtids */"
)


class _Session:
    """Makes the claim and a refusal last as long as the transaction. In MySQL the claim outlives it, and a refusal undoes only the statement.

    Every cursor class sends its statements through the connection's `query`, so the next user of the connection passes here too.
    """

    def __init__(self, connection: Any) -> None:
        # A reference cycle would keep a connection open, with its transaction, after the application has dropped it.
        self._reference = weakref.ref(connection)
        self._query, self._commit, self._rollback, self._autocommit = (_method(connection, name) for name in ("query", "commit", "rollback", "autocommit"))
        self._may_have_claim = False
        self._is_calling = False
        # These describe the open transaction.
        self._has_only_begun = False
        self._marked_claims = ""
        self._has_begun = False
        self._has_run = False
        self._claims = ""
        self._refusal: Exception | None = None
        for hook in (self.query, self.begin, self.commit, self.rollback, self.autocommit):
            setattr(connection, hook.__name__, hook)
        # A refusal can arrive after the statement's first result.
        for name in ("next_result", "store_result", "discard_result"):
            if hasattr(connection, name):
                setattr(connection, name, functools.partial(self._checked, _method(connection, name)))

    @property
    def _connection(self) -> Any:
        return self._reference()

    def query(self, *args: Any, **kwargs: Any) -> Any:
        # The drivers have different names for the first parameter.
        return self._run(*(args or [kwargs.pop("sql" if "sql" in kwargs else "query")]), **kwargs)

    def _run(self, statement: str | bytes, *args: Any, **kwargs: Any) -> Any:
        if self._is_calling:
            return self._query(statement, *args, **kwargs)
        _losses.refuse_write(lambda: statement if isinstance(statement, str) else statement.decode("latin-1"))
        control = _TRANSACTION_CONTROL.match(statement if isinstance(statement, str) else statement[:100].decode("latin-1"))
        if not (control and control["rollback"]):
            _raise_if_aborted(self._refusal)
        claims = self._claims_of_statement()
        if self._is_in_transaction():
            self._has_run, self._claims = True, _claims.union(self._claims, claims)
        _transactions.use(self, lambda session: session._has_run)
        # Repeated each time, because the driver may have reconnected.
        if claims or self._may_have_claim:
            self._may_have_claim = True
            self._send(claims)
            self._may_have_claim = bool(claims)
        self._has_only_begun = self._has_only_begun and _matches(_WITHOUT_SNAPSHOT, statement)
        result = self._checked(self._query, statement, *args, **kwargs)
        if control:
            self._forget_transaction()
            self._has_begun, self._has_only_begun = bool(control["begin"]), _matches(_PLAIN_BEGIN, statement)
            self._claims = _claims.current() if self._has_begun else ""
        return result

    def _claims_of_statement(self) -> str:
        """In a hold, they are its own and those of the transaction's holds that have not ended. Elsewhere they are all of the transaction's."""
        own = _claims.carry(*_transactions.begun_in(self._connection))
        if own == self._claims:
            return own
        return _claims.union(own, _claims.still_held(self._claims) if _claims.current() else self._claims)

    def begin(self) -> None:
        _raise_if_aborted(self._refusal)
        self._end(lambda: self._query("begin"))
        self._has_begun = self._has_only_begun = True
        self._claims = _claims.carry()

    def commit(self) -> None:
        refusal = self._refusal
        self._end(self._rollback if refusal else self._commit)
        _raise_if_aborted(refusal)

    def rollback(self) -> None:
        self._end(self._rollback)

    def autocommit(self, *args: Any, **kwargs: Any) -> None:
        (value,) = (*args, *kwargs.values())
        if not value or self._connection.get_autocommit():
            self._autocommit(value)
            return
        # Turning it on commits.
        try:
            if self._refusal:
                self.commit()
        finally:
            self._end(lambda: self._autocommit(value))

    def call(self, statement: str, parameters: Sequence[object]) -> object:
        """Runs a query, or a procedure of the guard, which commits itself. It needs no claim, and must not leave one for the next transaction."""
        self._is_calling, self._has_only_begun = True, False
        try:
            with self._connection.cursor() as cursor:
                cursor.execute(statement, parameters)
                row = cursor.fetchone() if cursor.description else [None]
        except Exception as error:
            if error.args[:1] == (_IN_TRANSACTION,):
                raise FencingError(_sql.NOT_IDLE) from error
            raise
        finally:
            self._is_calling = False
        return next(iter(row.values() if isinstance(row, Mapping) else row))

    def may_skip_fence(self, parameters: Sequence[object]) -> bool:
        # Most users may not read the guard's tables, or there are none.
        with suppress(self._connection.DatabaseError):
            if self.call(_sql.MYSQL_HAS_NO_CLOSED_GUARD, parameters):
                return True
        return bool(self.call(_sql.MYSQL_SEES_NO_ENFORCING_GUARD, parameters))

    def _send(self, claims: str) -> None:
        """Sets the claims. Marks them as fresh once in each transaction, if it cannot have a snapshot yet."""
        value = _sql.mysql_literal(claims)
        statement = f"set @fencedlock_claim = {value}"
        if claims and claims != self._marked_claims:
            self._marked_claims = claims if self._is_in_transaction() else ""
            try:
                self._query(statement + (_MARK_FRESH if self._has_only_begun else _MARK_FRESH_IF_IDLE).format(value))
            except Exception as error:
                if error.args[:1] != (_NOT_SETTABLE_IN_TRANSACTION,):
                    raise
            else:
                return
        self._query(statement)

    def _is_in_transaction(self) -> bool:
        return self._has_begun or not self._connection.get_autocommit()

    def _end(self, end: Callable[[], object]) -> None:
        try:
            end()
        finally:
            self._forget_transaction()

    def _forget_transaction(self) -> None:
        self._has_begun = self._has_only_begun = self._has_run = False
        self._claims, self._marked_claims, self._refusal = "", "", None

    def _checked(self, function: Callable[..., T], *args: Any, **kwargs: Any) -> T:
        try:
            return function(*args, **kwargs)
        except Exception as error:
            if isinstance(error, LostOwnership) or _sql.sqlstate(error) != _sql.NOT_OWNER:
                raise
            if self._is_in_transaction():
                self._refusal = error
            # At once, so that nothing can commit the earlier writes. It fails only with the connection, which rolls back too.
            with suppress(Exception):
                self._rollback()
            raise _sql.lost_ownership(error) from error


def _method(connection: Any, name: str) -> Any:
    """The connection's present method, without a strong reference to the connection."""
    function, reference = getattr(type(connection), name), weakref.ref(connection)
    return vars(connection).get(name) or (lambda *args, **kwargs: function(reference(), *args, **kwargs))


def _matches(pattern: re.Pattern[str], statement: str | bytes) -> bool:
    return bool(pattern.fullmatch(statement if isinstance(statement, str) else statement.decode("latin-1")))


def _raise_if_aborted(refusal: Exception | None) -> None:
    if refusal:
        raise _sql.lost_ownership(refusal, "this transaction was refused, and accepts only rollback(): ") from refusal


def install(connection: T) -> T:
    """Fences a connection with all its cursors, and returns it."""
    if not any(base.__module__ in ("MySQLdb.connections", "pymysql.connections") for base in type(connection).__mro__):
        raise FencingError(f"fencedlock needs a connection of mysqlclient or PyMySQL, and this one is from {type(connection).__module__}")
    if "_fencedlock" not in vars(connection):
        vars(connection)["_fencedlock"] = _Session(connection)
    return connection


def _queries(connect: Callable[[], AbstractContextManager[Any]]) -> Query:
    def query(statement: str, parameters: Sequence[object]) -> object:
        if statement not in (*_sql.MYSQL_CALLS, _sql.MAY_SKIP_FENCE):
            raise FencingError("MySQL does not support ordered tokens: use hold() with `epochs: Database`")
        with connect() as connection:
            session: _Session | None = getattr(connection, "_fencedlock", None)
            if session is None:
                raise FencingError("this connection would write without the claim: pass each new connection to fencedlock.mysql.install")
            if statement == _sql.MAY_SKIP_FENCE:
                return session.may_skip_fence(parameters)
            return session.call(_sql.MYSQL_CALLS[statement], parameters)

    return query


def fences(connect: Callable[[], AbstractContextManager[Any]], *, fencing: Fencing | None = None) -> Fences:
    """`connect` lends an idle, fenced connection without waiting for a pool. A new connection will do, because `with` closes it.

    `fencing` applies unless FENCEDLOCK_FENCING is set.
    """
    return Fences(_queries(connect), lambda: fencing, is_mysql=True)
