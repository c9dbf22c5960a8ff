"""The lock whose only guard is the application's own UPDATE: docs/conditional-update.md."""

from campaign.kube import Object
from campaign.schedule import CONDITIONAL_LOCK

WORKER_ROLE = "conditional_worker"
TABLE = "totals"
KEY = "report"

STATEMENT = f"UPDATE {TABLE} SET total = $2, last_fence = $3, holder = $4 WHERE id = $1 AND (last_fence < $3 OR last_fence = $3 AND holder = $4) RETURNING id"

SETUP = f"""
create role {WORKER_ROLE} login; grant {WORKER_ROLE} to fencedlock;
create table {TABLE} (id text primary key, total text not null default '0', last_fence bigint not null default 0, holder text not null default '');
insert into {TABLE} (id) values ('{KEY}'), ('canary');
alter table {TABLE} owner to ledger_owner;
grant select, update (total, last_fence, holder) on {TABLE} to {WORKER_ROLE};
grant select, insert on writes_{CONDITIONAL_LOCK} to {WORKER_ROLE};
grant select, update on head_{CONDITIONAL_LOCK} to {WORKER_ROLE};
"""
"""Each write increments the total, and records itself in the unguarded `writes` table in the same transaction."""

COUNTS = f"select total::bigint, (select count(*) from writes_{CONDITIONAL_LOCK}) from {TABLE} where id = '{KEY}'"
"""The total and the number of recorded writes, in one snapshot."""

LOCK_SPEC: Object = {"contract": "AfterAcceptance"}


def boundary_spec(connection: Object) -> Object:
    """The boundary's own fields."""
    update: Object = {"statement": STATEMENT, "parameters": {"key": 1, "payload": 2, "epoch": 3, "holder": 4}}
    update |= {"fenceColumn": "last_fence", "holderColumn": "holder", "canaryKey": "canary"}
    tables = [{"schema": "public", "name": TABLE}]
    return {
        "type": "Postgres",
        "writesPerEpoch": "Many",
        "postgres": {"connection": connection, "tables": tables, "writerRoles": [WORKER_ROLE], "conditionalUpdate": update},
        "harmlessWrites": [{"target": f"public.*_{CONDITIONAL_LOCK}", "reason": "the checker's record"}],
    }
