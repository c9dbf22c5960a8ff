"""What is declared: locks, their boundaries, and the rights of those who take part."""

from datetime import UTC, datetime, timedelta

from campaign import conditional, ordered, web
from campaign.kube import NAMESPACE, Object
from campaign.ledger import TABLE
from campaign.schedule import CONDITIONAL_LOCK, CONTROLLER_LOCK, OPERATES, ORDERED_LOCK
from campaign.writers import MYSQL_TABLES

CONTROLLER_ACCOUNT = "controller"
PATCHES = {"worker": "writes-c", CONTROLLER_ACCOUNT: f"writes-{CONTROLLER_LOCK}", web.NAME: web.NAME}
"""The ConfigMap that each writing account may patch."""

SLOW_OBJECT = "slow"
"""The ConfigMap to which a leader sends the request that outlives it. The API server would check a request again if another client changed its object."""

RIGHTS = {
    # account: what it may do in the campaign's namespace
    "fencedlock": [("", "secrets", "get"), ("", "configmaps", "get,list,watch,patch")],
    "worker": [("", "configmaps", "get"), ("coordination.k8s.io", "leases", "get,update"), ("fencedlock.dev", "fencedlocks", "get")],
    CONTROLLER_ACCOUNT: [("", "configmaps", "get"), ("fencedlock.dev", "fencedlocks", "get")],
    web.NAME: [],
}


def acceptance(limits: list[str], reason: str) -> Object:
    """A boundary's acceptance of limits, which outlasts any run."""
    expires = (datetime.now(UTC) + timedelta(days=30)).isoformat(timespec="seconds")
    return {"covers": limits, "acceptedBy": "campaign", "reason": reason, "expires": expires}


def keyed_lock(name: str, boundary_name: str, fields: Object) -> list[Object]:
    """A lock per key with epochs from the database, and its boundary with these fields."""
    spec: Object = {"class": "CorrectnessCritical", "purpose": "The campaign writes.", "replay": "Transactional", "writeBoundaries": [boundary_name]}
    spec["coordinator"] = {"external": {"system": "Redis", "token": "RandomOwnerId", "epochs": "Database", "key": "report:{id}"}}
    fields = {"lockRef": {"name": name}, "mode": "Enforce", "proof": {"interval": "10s"}, **fields}
    return [
        {"kind": "FencedLock", "apiVersion": "fencedlock.dev/v1alpha1", "metadata": {"name": name}, "spec": spec},
        {"kind": "WriteBoundary", "apiVersion": "fencedlock.dev/v1alpha1", "metadata": {"name": boundary_name}, "spec": fields},
    ]


def boundary(name: str) -> Object:
    """The declaration of a boundary."""
    kind, _, lock = name.partition("-")
    spec: Object = {"lockRef": {"name": lock}, "mode": "Enforce", "proof": {"interval": "10s"}}
    connection = {"secretKeyRef": {"name": "servers", "key": kind if kind in ("redis", "mysql") else "postgres"}}
    match kind:
        case "pg":
            tables = [{"schema": "public", "name": name} for name in (f"writes_{lock}", *([TABLE] if lock == OPERATES else []))]
            spec |= {"type": "Postgres", "postgres": {"connection": connection, "tables": tables, "writerRoles": ["ledger_app"], "patience": "2s"}}
        case "ordered":
            spec |= ordered.boundary_spec(connection)
        case "conditional":
            spec |= conditional.boundary_spec(connection)
            spec["riskAcceptance"] = acceptance(["EpochNotBounded", "NobodyNotRefused"], "epochs are granted")
            del spec["mode"]
        case "redis":
            exempt = [{"user": "adm", "reason": "the campaign reads with it"}]
            spec |= {"type": "Redis", "redis": {"connection": connection, "keys": [f"{lock}:*"], "exemptUsers": exempt}}
        case "mysql":
            tables = [dict(zip(("schema", "name"), table.split("."))) for table in MYSQL_TABLES]
            users = {"writerUsers": ["worker"], "sharedWith": ["web"]}
            spec |= {"type": "MySQL", "mysql": {"connection": connection, "sharedTables": tables, "patience": "2s", **users}}
        case "account":
            spec |= {"type": "ServiceAccount", "serviceAccount": {"name": CONTROLLER_ACCOUNT}}
        case _:
            spec |= {"type": "Kubernetes", "kubernetes": {"claim": "Annotation", "targets": [{"resource": "configmaps", "names": [f"writes-{lock}"]}]}}
    return {"kind": "WriteBoundary", "apiVersion": "fencedlock.dev/v1alpha1", "metadata": {"name": name}, "spec": spec}


def rights() -> list[Object]:
    """The workers' account, and what it and the operators may do."""
    items: list[Object] = [{"kind": "ServiceAccount", "apiVersion": "v1", "metadata": {"name": account}} for account in PATCHES]
    for account, may in RIGHTS.items():
        group = "rbac.authorization.k8s.io"
        rules = [{"apiGroups": [api], "resources": [resource], "verbs": verbs.split(",")} for api, resource, verbs in may]
        if account in PATCHES:
            rules.append({"apiGroups": [""], "resources": ["configmaps"], "resourceNames": [PATCHES[account]], "verbs": ["patch"]})
        if account == CONTROLLER_ACCOUNT:
            rules.append({"apiGroups": [""], "resources": ["configmaps"], "resourceNames": [SLOW_OBJECT], "verbs": ["patch"]})
            # With access to other Leases, the account would count as a worker of their locks.
            rules.append({"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "resourceNames": [CONTROLLER_LOCK], "verbs": ["get", "update"]})
        items.append({"kind": "Role", "apiVersion": f"{group}/v1", "metadata": {"name": account}, "rules": rules})
        subject = {"kind": "ServiceAccount", "name": account, "namespace": "fencedlock" if account == "fencedlock" else NAMESPACE}
        reference = {"apiGroup": group, "kind": "Role", "name": account}
        items.append({"kind": "RoleBinding", "apiVersion": f"{group}/v1", "metadata": {"name": account}, "roleRef": reference, "subjects": [subject]})
    return items


def lock(name: str, boundaries: list[str]) -> list[Object]:
    """A lock with its Lease, its boundaries and what they guard."""
    spec: Object = {"class": "CorrectnessCritical", "purpose": "The campaign writes.", "replay": "Transactional", "writeBoundaries": boundaries}
    spec["coordinator"] = {"lease": {"name": name} | ({} if name == CONTROLLER_LOCK else {"identity": "Opaque"})}
    spec |= {ORDERED_LOCK: ordered.LOCK_SPEC, CONDITIONAL_LOCK: conditional.LOCK_SPEC}.get(name, {})
    items: list[Object] = [{"kind": "FencedLock", "apiVersion": "fencedlock.dev/v1alpha1", "metadata": {"name": name}, "spec": spec}]
    if "lease" in spec["coordinator"]:
        items.insert(0, {"kind": "Lease", "apiVersion": "coordination.k8s.io/v1", "metadata": {"name": name}, "spec": {}})
    if f"writes-{name}" in PATCHES.values():
        items.append({"kind": "ConfigMap", "apiVersion": "v1", "metadata": {"name": f"writes-{name}"}, "data": {"runs": "[]"}})
    if name == CONTROLLER_LOCK:
        items.append({"kind": "ConfigMap", "apiVersion": "v1", "metadata": {"name": SLOW_OBJECT, "labels": {SLOW_OBJECT: "true"}}})
    return items + [boundary(one) for one in boundaries]
