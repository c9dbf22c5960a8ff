"""The lock with an external ordered coordinator: a key in etcd, whose owners take the fence of a table that a web tier writes too."""

from campaign import etcd
from campaign.kube import Object
from campaign.schedule import ORDERED_LOCK

KEY = etcd.key("/campaign/lock")
WORKER_ROLE = "ordered_worker"
WEB_ROLE = "ordered_web"
TABLE = f"writes_{ORDERED_LOCK}"

SETUP = f"""
create role {WORKER_ROLE} login; create role {WEB_ROLE} login;
grant {WORKER_ROLE}, {WEB_ROLE} to fencedlock;
grant select, insert on {TABLE} to {WORKER_ROLE}, {WEB_ROLE};
grant select, update on head_{ORDERED_LOCK} to {WORKER_ROLE};
create sequence web_rows increment -1;
grant usage on web_rows to {WEB_ROLE};
"""

WEB_WRITE = f"insert into {TABLE} (n, claim) values (nextval('web_rows'), '')"
"""The web tier's rows have negative numbers, which the checker does not read."""

LOCK_SPEC: Object = {"coordinator": {"external": {"system": "etcd", "token": "Ordered"}}}


def token(url: str) -> int | None:
    """The fencing token of the worker that holds the lock in etcd, if any does."""
    return next((int(key["create_revision"]) for key in etcd.call(url, "kv/range", key=KEY).get("kvs", [])), None)


def boundary_spec(connection: Object) -> Object:
    """The boundary's own fields."""
    roles = {"writerRoles": [WORKER_ROLE], "sharedWith": [WEB_ROLE]}
    return {
        "type": "Postgres",
        "postgres": {"connection": connection, "sharedTables": [{"schema": "public", "name": TABLE}], "patience": "2s", **roles},
        "harmlessWrites": [{"target": f"public.head_{ORDERED_LOCK}", "reason": "written only together with a guarded table"}],
    }
