"""A ticket is an opaque number below 2^53. A library must return it unchanged, and compare it with nothing."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest
from session import EVERY_SERVER, REPORT, MySqlRun, Run, Session

# A ticket from before a restart, and a lower one from after it. Rounding would change both.
FOREIGN, CURRENT = 2**53 - 1, 2**52 + 1


@pytest.fixture(params=EVERY_SERVER)
def access(request: pytest.FixtureRequest) -> str:
    return request.param


@contextmanager
def restart_before_the_take(run: Run, claim: str) -> Iterator[None]:
    """Replaces the guard's routines. The first take is refused as after a restart. With the next ticket, it returns the claim."""
    ticket = f"case when exists (select 1 from {{schema}}.counters where run = '{run.key}') then {CURRENT} else {FOREIGN} end"
    with run.without_routines("ticket", "take_checked"):
        if isinstance(run, MySqlRun):
            run.server.query(f"""create procedure fencedlock.ticket(of_lock blob) begin
                select {ticket.format(schema="shop")}; insert ignore into shop.counters values ('{run.key}', 0); commit; end""")
            run.server.query(f"""create procedure fencedlock.take_checked(of_lock blob, ticket bigint, of_key text)
                case ticket when {CURRENT} then select '{claim}'; when {FOREIGN} then signal sqlstate 'FL004' set mysql_errno = 30004; end case""")
        else:
            with run.connect("postgres") as admin:
                admin.execute(f"""
                    create function fencedlock.ticket(of_lock text) returns bigint language plpgsql as $$
                    declare ticket bigint := {ticket.format(schema="public")};
                    begin insert into public.counters values ('{run.key}', 0) on conflict do nothing; return ticket; end $$;
                    create function fencedlock.take_checked(of_lock text, ticket bigint, of_key text) returns text language plpgsql as $$
                    begin case ticket when {CURRENT} then return '{claim}'; when {FOREIGN} then raise sqlstate 'FL004'; end case; end $$""")
        yield


@pytest.mark.core
@pytest.mark.parametrize("route", ["direct"])
def test_a_hold_takes_again_with_a_lower_ticket_after_a_restart(worker: Session, run: Run) -> None:
    claim = run.take()
    with restart_before_the_take(run, claim):
        assert worker.ok("hold", "redis", REPORT, run.key) == claim

    worker.ok("exec", run.insert("owner"))
    assert (run.rows(), run.is_locked()) == ([("owner", claim)], True)
