"""The round trips and connections that a hold adds on warm pools, counted by a relay. With `-n 0 -s`, the counts are printed."""

from collections.abc import Callable
from dataclasses import asdict, replace

import fixtures
import pytest
from costs import AddedCost, added_cost
from session import MYSQL_LANGUAGES, WORKER_OF, Run, newer

# A ticket, the take, one `enter` and the end. A statement in autocommit mode travels with its `enter`.
ON_POSTGRES = AddedCost(4, 4, 4, each_autocommit_write=0, each_autocommit_read=0, new_connections=0)
# The claim is also cleared afterwards, and a statement in autocommit mode runs between `begin_checked` and a commit.
ON_MYSQL = AddedCost(6, 6, 6, each_autocommit_write=2, each_autocommit_read=2, new_connections=0)
# The integrations with other limits than their server's.
LIMITS = {
    # database/sql cannot join a COMMIT to a query.
    "sql": replace(ON_POSTGRES, each_autocommit_read=2),
}

guard = fixtures.checked_guard
access = fixtures.every_server


@newer("send each call in a transaction with round trips of its own")
@pytest.mark.core
def test_a_hold_adds_few_round_trips_and_no_connection(worker_port: Callable[[str], int], run: Run, access: str) -> None:
    cost = asdict(added_cost(worker_port(WORKER_OF[access]), access, run))
    print(f"\n{access}: {cost}")

    limit = asdict(LIMITS.get(access.removesuffix("-oldest"), ON_MYSQL if access in MYSQL_LANGUAGES else ON_POSTGRES))
    assert {name: count for name, count in cost.items() if count > limit[name]} == {}
    assert cost["transaction_of_one_write"] >= 3, "the relay must see the ticket, the take and the end"
