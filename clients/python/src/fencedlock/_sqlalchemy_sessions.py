"""Keeps the claims of SQLAlchemy's transactions and unflushed changes, which the driver sees only later, and possibly from another context."""

from collections.abc import Sequence
from contextlib import ExitStack
from contextvars import ContextVar
from weakref import WeakKeyDictionary, ref

from sqlalchemy import Connection, Engine, event
from sqlalchemy.orm import Session, SessionTransaction, SessionTransactionOrigin
from sqlalchemy.pool import ConnectionPoolEntry, Pool
from sqlalchemy.util import greenlet_spawn

from . import _claims, _transactions

_Scopes = tuple[_claims.Scope, ...]

# The library's module for each driver that it supports, by the name that SQLAlchemy gives the driver.
MODULES = {"psycopg": "psycopg", "psycopg2": "psycopg2", "asyncpg": "asyncpg", "mysqldb": "mysql", "pymysql": "mysql"}
# The holds in which a session's transaction began, and those in which it got the changes that it has not flushed yet.
_begun_in: WeakKeyDictionary[Session, _Scopes] = WeakKeyDictionary()
_changed_in: WeakKeyDictionary[Session, _Scopes] = WeakKeyDictionary()
_flushes: WeakKeyDictionary[SessionTransaction, ExitStack] = WeakKeyDictionary()
# The transactions that began in this context, each with the hash of its task or thread. A pool's thread serves many contexts, and a child task inherits one.
_open: ContextVar[tuple[tuple[int, ref[SessionTransaction]], ...]] = ContextVar("fencedlock.transactions", default=())


def install() -> None:
    event.listen(Engine, "begin", lambda connection: _begin(connection, _claims.scopes.get()))
    event.listen(Pool, "checkin", _after_checkin)


def _after_checkin(connection: object, entry: ConnectionPoolEntry) -> None:
    if connection is not None:
        _transactions.begin(entry.driver_connection, ())


def _begin(connection: Connection, scopes: _Scopes) -> None:
    if connection.dialect.driver in MODULES and not connection.invalidated:
        _transactions.begin(connection.connection.driver_connection, scopes)


def _own_transactions() -> list[SessionTransaction]:
    own = (reference() for owner, reference in _open.get() if owner == hash(_claims.owner()))
    return [transaction for transaction in own if transaction and transaction.is_active]


def _has_changes(session: Session) -> bool:
    return bool(session.new or session.dirty or session.deleted)


def _keep(session: Session, *scopes: _claims.Scope) -> None:
    if fenced := [scope for scope in scopes if scope.claim]:
        _changed_in[session] = tuple(dict.fromkeys((*_changed_in.get(session, ()), *fenced)))


@event.listens_for(Session, "after_attach")
def _after_attach(session: Session, _instance: object) -> None:
    """A session may send nothing for a new object until it commits, which `async_sessionmaker.begin` does in another task."""
    _claims.note_work()
    _keep(session, *_claims.active())


def _after_hold(scope: _claims.Scope) -> None:
    """No event reports a changed attribute or a deletion."""
    for session in (transaction.session for transaction in _own_transactions()):
        if not _has_changes(session):
            _changed_in.pop(session, None)
        elif scope.claim:
            _keep(session, scope)
        else:
            _transactions.use(session, Session.in_transaction, _transactions.Transaction).keep([scope])


async def _lock_keys_of_changes(scopes: Sequence[_claims.Scope], is_async: bool) -> None:
    """A session's unflushed changes stay checked. A successor must wait for them, or it would make their flush fail."""
    for session in (transaction.session for transaction in _own_transactions()):
        if not any(scope in scopes for scope in _changed_in.get(session, ())):
            continue
        for kind in {type(instance) for instance in (*session.new, *session.dirty, *session.deleted)}:
            dialect = session.get_bind(kind).dialect
            if dialect.driver in MODULES and not dialect.is_async:
                _check(session, kind, scopes)
            elif dialect.driver in MODULES and is_async:
                await greenlet_spawn(_check, session, kind, scopes)


def _check(session: Session, kind: type, scopes: Sequence[_claims.Scope]) -> None:
    # After its hold, a claim is checked even for a read.
    with _claims.retaining(scopes):
        session.connection(bind_arguments={"mapper": kind}).exec_driver_sql("select 1").close()


_transactions.end_listeners.append(_after_hold)
_transactions.clean_end_listeners.append(_lock_keys_of_changes)


@event.listens_for(Session, "after_transaction_create")
def _after_transaction_create(session: Session, transaction: SessionTransaction) -> None:
    if transaction.parent is None:
        _open.set(tuple((hash(_claims.owner()), ref(own)) for own in (*_own_transactions(), transaction)))
        _begun_in[session] = _claims.scopes.get()
    # Each flush runs in a subtransaction, which ends before the flush returns.
    elif transaction.origin is SessionTransactionOrigin.SUBTRANSACTION and (scopes := _changed_in.get(session)):
        # What the flush's statements note ends with `retaining`.
        _claims.note_work()
        _flushes[transaction] = stack = ExitStack()
        stack.enter_context(_claims.retaining(scopes))


@event.listens_for(Session, "after_begin")
def _after_begin(session: Session, _transaction: SessionTransaction, connection: Connection) -> None:
    if scopes := _begun_in.get(session):
        _begin(connection, (*scopes, *_claims.scopes.get()))


@event.listens_for(Session, "after_transaction_end")
def _after_transaction_end(session: Session, transaction: SessionTransaction) -> None:
    if stack := _flushes.pop(transaction, None):
        stack.close()
    if transaction.parent is None:
        _begun_in.pop(session, None)
        _transactions.end(session)
    if session in _changed_in and (transaction.parent is None or not _has_changes(session)):
        del _changed_in[session]
