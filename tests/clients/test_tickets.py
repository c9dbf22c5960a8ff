"""A ticket is an opaque number below 2^53. A library must return it unchanged, and compare it with nothing."""

from collections.abc import Iterator
from contextlib import contextmanager

import fixtures
import pytest
from session import REPORT, MySqlRun, Run, Session, newer

# A ticket from before a restart, and a lower one from after it. Rounding would change both.
FOREIGN, CURRENT = 2**53 - 1, 2**52 + 1

access = fixtures.every_server


@contextmanager
def restart_before_the_take(run: Run, claim: str) -> Iterator[None]:
    """Replaces the guard's routines. The first take is refused as after a restart. With the ticket of that refusal, it returns the claim."""
    refused, taken = f"'refused {CURRENT}'", f"'taken enforced optional {claim}'"
    with run.without_routines(run.TICKET_ROUTINE, run.BEGIN_ROUTINE):
        # The primary key fails a second call for a ticket.
        if isinstance(run, MySqlRun):
            run.server.query(f"""create procedure fencedlock.ticket(of_lock blob) begin
                insert into shop.counters values ('{run.key}', 0); commit; select {FOREIGN}; end""")
            run.server.query(f"""create procedure fencedlock.begin_hold(of_lock blob, of_key text, ticket bigint, is_waiting_lock boolean, pairs text)
                case ticket when {CURRENT} then select {taken}; when {FOREIGN} then select {refused}; end case""")
        else:
            with run.connect("postgres") as admin:
                admin.execute(f"""
                    create function fencedlock."{run.TICKET_ROUTINE}"() returns bigint language plpgsql as $$
                    begin insert into public.counters values ('{run.key}', 0); return {FOREIGN}; end $$;
                    create function fencedlock."{run.BEGIN_ROUTINE}"(key text, ticket bigint, is_waiting_lock boolean, may_block boolean, pairs text)
                    returns text language plpgsql as $$
                    begin case ticket when {CURRENT} then return {taken}; when {FOREIGN} then return {refused}; end case; end $$""")
        yield


@newer("do not call begin_hold")
@pytest.mark.core
@pytest.mark.parametrize("route", ["direct"])
def test_a_hold_takes_again_with_a_lower_ticket_after_a_restart(worker: Session, run: Run) -> None:
    claim = run.take()
    with restart_before_the_take(run, claim):
        assert worker.ok("hold", "redis", REPORT, run.key) == claim

    worker.ok("exec", run.insert("owner"))
    assert (run.rows(), run.is_locked()) == ([("owner", claim)], True)
