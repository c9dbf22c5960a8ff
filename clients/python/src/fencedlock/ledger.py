"""The operation ledger on PostgreSQL, which records each request to a service that cannot refuse a former owner.

    with fences.hold("prod/payments", invoice, lock):
        result = fences.ledger("public", "payment_operations").perform(invoice, charge, key=f"charge-{invoice}")
"""

import asyncio
import json
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

from . import _claims, _losses, _sql
from ._coroutines import finish, resolve
from ._errors import FencingError, LostOwnership

__all__ = ["Attempt", "Before", "Confirmed", "Failed", "Ledger", "Now", "Outcome", "Performed", "Unknown", "Unsettled"]

_NO_CLAIM = "FL001"
_NOT_NOW = "FL003"
# After a restart of the server, the owner of a Lease gets this until the operator has readmitted it. The step has then recorded nothing.
_NOT_READMITTED = "40001"
_RETRIES, _RETRY_SECONDS = 30, 0.5
# The first argument of each function. Evaluating it gives the transaction its claims.
_ITEM = "(select %s::text from pg_catalog.set_config('fencedlock.claim', %s, true))"
_BEGIN = """select json_build_array(verdict, attempt, idempotency_key, answer)::text
  from {}({}, %s::text, make_interval(secs => %s::text::float8), %s::text::jsonb)"""
_SENT = "select {}({}, %s::text::int)::text"
_ENDED = "select {}({}, %s::text::int, %s::text, %s::text)::text"


@dataclass(frozen=True)
class Attempt:
    """One attempt at a work item. Send its `key` with the request: for a retry, it is that of the first request."""

    work_item: str
    number: int
    key: str | None


@dataclass(frozen=True)
class Confirmed:
    """The request took effect."""

    answer: str


@dataclass(frozen=True)
class Failed:
    """The receiver reported that the request did not take effect."""

    answer: str


@dataclass(frozen=True)
class Unknown:
    """There was no conclusive response, as after a timeout, a broken connection or HTTP 500."""

    answer: str


Outcome = Confirmed | Failed | Unknown


@dataclass(frozen=True)
class Now:
    """This call sent the request."""

    outcome: Outcome


@dataclass(frozen=True)
class Before:
    """The work item had already taken effect. `answer` is None if that was established afterwards."""

    answer: str | None


@dataclass(frozen=True)
class Unsettled:
    """Nothing was sent: this earlier attempt has an unknown outcome, and cannot be retried safely."""

    attempt: Attempt


Performed = Now | Before | Unsettled


class Ledger:
    """The ledger in one table. `Fences.ledger` returns one."""

    def __init__(self, query: Callable[[str, Sequence[object]], Any], schema: str, table: str, sleep: Callable[[float], object] = asyncio.sleep) -> None:
        self._query, self._schema, self._table, self._sleep = query, schema, table, sleep

    def perform(
        self, item: str, call: Callable[[Attempt], Outcome], *, key: str | None = None, key_ttl: timedelta | None = None, request: object = None
    ) -> Performed:
        """Runs `call` under the current claims, unless the work item is done. Each step commits at once, apart from any open transaction.

        Derive the idempotency `key` from the work item. An attempt of unknown outcome is retried only with its key, and only for `key_ttl`, which
        the boundary's ttl limits. `request` is stored as JSON, and must not contain secrets.
        If `call` raises an error, the outcome is recorded as unknown, and the error passes through.
        Raises LostOwnership for a former owner. If that or another error comes from the last step, `call` has run, and its outcome stays unknown.
        A step that fails with SQLSTATE 40001 is retried for 15 seconds.
        """
        blocking = Ledger(self._query, self._schema, self._table, time.sleep)
        return finish(blocking.aperform(item, call, key=key, key_ttl=key_ttl, request=request))

    async def aperform(
        self,
        item: str,
        call: Callable[[Attempt], Outcome | Awaitable[Outcome]],
        *,
        key: str | None = None,
        key_ttl: timedelta | None = None,
        request: object = None,
    ) -> Performed:
        """`perform` for an asynchronous database or `call`."""
        if _claims.unfenced() and not _claims.current():
            raise FencingError("the ledger needs a claim, and fencing is off: remove FENCEDLOCK_FENCING=off or the framework's setting")
        seconds = None if key_ttl is None else str(key_ttl.total_seconds())
        begun = await self._step(_BEGIN, "begin", item, key, seconds, None if request is None else json.dumps(request))
        verdict, number, recorded_key, answer = json.loads(begun)
        if verdict == "done":
            return Before(answer)

        attempt, is_first = Attempt(item, number, recorded_key), verdict == "send"
        try:
            await self._step(_SENT, "sent" if is_first else "resent", item, str(number))
        except Exception as error:
            if not is_first and _sql.sqlstate(error) == _NOT_NOW:
                return Unsettled(attempt)
            raise

        outcome = await self._call(call, attempt)
        # A failed retry does not show whether the first request took effect.
        if isinstance(outcome, Failed) and not is_first:
            outcome = Unknown(outcome.answer)
        await self._end(attempt, outcome)
        return Now(outcome)

    async def _call(self, call: Callable[[Attempt], Outcome | Awaitable[Outcome]], attempt: Attempt) -> Outcome:
        try:
            outcome: object = await resolve(call(attempt))
            if not isinstance(outcome, Outcome):
                raise TypeError(f"the function that is passed to perform() must return Confirmed, Failed or Unknown, not {type(outcome).__name__}")
            return outcome
        except Exception as error:
            # The error's message may contain secrets. If this fails, the attempt stays sent, which is unsettled too.
            with suppress(Exception):
                await self._end(attempt, Unknown(type(error).__name__))
            raise

    async def _end(self, attempt: Attempt, outcome: Outcome) -> None:
        state = "confirmed" if isinstance(outcome, Confirmed) else "failed" if isinstance(outcome, Failed) else "unknown"
        # PostgreSQL cannot store NUL.
        await self._step(_ENDED, "ended", attempt.work_item, str(attempt.number), state, str(outcome.answer).replace("\0", "\ufffd"))

    async def _step(self, template: str, function: str, item: str, *arguments: str | None) -> Any:  # noqa: ANN401
        _losses.refuse()
        statement = template.format(f"{_quote(self._schema)}.{_quote(f'{self._table}_{function}')}", _ITEM)
        parameters = (item, _claims.carry(), *arguments)
        try:
            with _claims.using(()), _sql.refusals():
                return await self._query_when_readmitted(statement, parameters)
        except Exception as error:
            if _sql.sqlstate(error) == _NO_CLAIM:
                raise LostOwnership(str(error)) from error
            if _sql.sqlstate(error) in _sql.NO_GUARD:
                raise FencingError(f"this database has no ledger {self._schema}.{self._table}: apply the output of `fencedlock ledger print`") from error
            raise

    async def _query_when_readmitted(self, statement: str, parameters: Sequence[object]) -> object:
        for _ in range(_RETRIES):
            try:
                return await resolve(self._query(statement, parameters))
            except Exception as error:
                if _sql.sqlstate(error) != _NOT_READMITTED:
                    raise
            await resolve(self._sleep(_RETRY_SECONDS))
        return await resolve(self._query(statement, parameters))


def _quote(name: str) -> str:
    """A single percent sign would begin a placeholder."""
    return '"' + name.replace('"', '""').replace("%", "%%") + '"'
