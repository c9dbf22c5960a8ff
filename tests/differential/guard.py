"""A guard, set up and changed as the manual tells an administrator to."""

import itertools
from collections.abc import Callable, Mapping
from datetime import UTC, datetime

from campaign.kube import NAMESPACE, Object, path_of
from campaign.process import Timeout, until

from differential.cluster import Cluster
from differential.defects import alter_script
from differential.history import GUARDED_TABLES, TABLES, LoginChange, Mode, Setup
from differential.store import CONSTANT_TABLE, MARKER_TABLE, Failed, Store

API_VERSION = "fencedlock.dev/v1alpha1"
OPERATOR_TIMEOUT = 60

_numbers = itertools.count(1)
"""Makes names unique, so that nothing that the operator remembers applies to a later guard."""


class Guard:
    """A lock, its boundary, and the operator's login."""

    def __init__(self, cluster: Cluster, store: Store, setup: Setup) -> None:
        self._cluster, self._store, self.setup = cluster, store, setup
        self._kube = cluster.client()
        self._name = f"lock-{next(_numbers)}"
        self.lock = f"{NAMESPACE}/{self._name}"
        self.mode: Mode = "Observe"
        self.declared = {table: table for table in GUARDED_TABLES}
        """The names under which the boundary lists the tables."""
        self.can_log_in = True
        """False while the operator's login is dropped or restricted."""
        self._login = ""
        self._side_effects: tuple[str, ...] = ()
        self._created: list[str] = []

    def install(self) -> None:
        """Installs the guard in mode Observe, and then switches to the setup's mode."""
        self._create("secrets", {"stringData": {"url": self._create_login()}})
        keys = {"external": {"system": "Redis", "token": "RandomOwnerId", "epochs": "Database"}}
        spec: Object = {"class": "CorrectnessCritical", "purpose": "A history writes.", "replay": "Transactional", "writeBoundaries": [self._name]}
        spec["coordinator"] = keys if self.setup.has_keys else {"lease": {"name": self._name, "identity": "Opaque"}}
        if not self.setup.has_keys:
            self._create("leases", {"spec": {}})
        self._create("fencedlocks", {"apiVersion": API_VERSION, "kind": "FencedLock", "spec": spec})
        self._await_boundary(self._create("writeboundaries", self._boundary()))
        if self.setup.mode != self.mode:
            self.switch_mode()

    def delete(self) -> None:
        """Deletes the declarations. The guard stays in the database."""
        for kind in reversed(self._created):
            self._kube.call("DELETE", path_of(kind, self._name))
        self._kube.close()

    def switch_mode(self) -> None:
        """Switches to the other mode."""
        self.mode = "Enforce" if self.mode == "Observe" else "Observe"
        self._update()

    def declare(self, names: Mapping[str, str]) -> None:
        """Lists the tables under these names. In MySQL, the operator's probes need grants for each name."""
        self.declared = {table: names[table] for table in GUARDED_TABLES}
        if self.setup.scope != "schema":
            self._prepare()
        self._update()

    def change_login(self, step: LoginChange, names: Mapping[str, str]) -> None:
        """Changes the operator's login. A replacement also declares the tables under these names, so that it can be granted them."""
        previous, store = self._login, self._store
        self.can_log_in = step.change == "replace"
        if step.change == "replace":
            self.declared = {table: names[table] for table in GUARDED_TABLES}
            url = self._create_login()
            if previous:
                store.hand_over(previous, self._login)
            self._kube.merge(path_of("secrets", self._name), {"stringData": {"url": url}})
            self._update()
            if previous:
                store.drop_login(previous)
        elif previous and step.change == "drop":
            store.drop_login(previous)
            self._login = ""
        elif previous:
            (store.lock_login if step.change == "lock" else store.revoke_privileges)(previous)

    def acquire_lease(self) -> str:
        """Gives the Lease to a new holder, and returns the claim of its grant."""
        number, now = next(_numbers), datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        holder, path = f"holder-{number}", path_of("leases", self._name)
        transitions = self._kube.call("GET", path)["spec"].get("leaseTransitions", 0) + 1
        term = {"holderIdentity": holder, "acquireTime": now, "renewTime": now, "leaseDurationSeconds": 3600, "leaseTransitions": transitions}
        self._kube.merge(path, {"spec": term})

        def is_granted(status: Object) -> bool:
            grant = status.get("grant") or {}
            return (grant.get("holder"), grant.get("state")) == (holder, "Active")

        return f"{self.lock}={self._await('a grant', 'fencedlocks', is_granted)['grant']['epoch']}@{holder}"

    def _create(self, kind: str, item: Object) -> Object:
        created = self._kube.call("POST", path_of(kind), item | {"metadata": {"name": self._name}})
        self._created.append(kind)
        return created

    def _create_login(self) -> str:
        self._login = f"operator{next(_numbers)}"
        url = self._store.create_login(self._login)
        self._prepare()
        return url

    def _prepare(self) -> None:
        """Like a user, this prepares the replicas and accepts a side effect only once the script has refused to run."""
        try:
            self._store.prepare_guard(self._script)
        except Failed:
            if self._side_effects:
                raise
            if self._cluster.defect != "replicas-not-prepared":
                self._store.prepare_replicas()
            self._side_effects = self._store.side_effects
            self._store.prepare_guard(self._script)

    def _script(self) -> str:
        script = self._cluster.guard_script(self._boundary(), self._login, self.setup.has_keys)
        return alter_script(script, self._cluster.defect, self._login, self.declared.values())

    def _boundary(self) -> Object:
        schema = self._store.schema
        tables: list[Object] = [{"schema": schema, "name": name} for name in self.declared.values()]
        if self.setup.scope == "schema":
            tables = [{"schema": schema, "name": "*", "except": [*(table for table in TABLES if table not in GUARDED_TABLES), MARKER_TABLE, CONSTANT_TABLE]}]
        fields: Object = {"tables": tables} if self.setup.scope == "tables" else {"sharedTables": tables, "sharedWith": ["web"]}
        fields = ({} if self.setup.scope == "none" else fields) | ({"transactions": {}} if self.setup.is_checked else {})
        fields["connection"] = {"secretKeyRef": {"name": self._name, "key": "url"}}
        # The interval differs each time, so each update is a new generation, which the operator examines at once.
        spec: Object = {"lockRef": {"name": self._name}, "mode": self.mode, "proof": {"interval": f"{3600 + next(_numbers)}s"}}
        spec |= {"acceptSideEffects": self._side_effects} if self._side_effects else {}
        return {"apiVersion": API_VERSION, "kind": "WriteBoundary", "metadata": {"name": self._name}, "spec": spec | self._store.boundary_spec(fields)}

    def _update(self) -> None:
        self._await_boundary(self._kube.merge(path_of("writeboundaries", self._name), {"spec": self._boundary()["spec"]}))

    def _await_boundary(self, boundary: Object) -> None:
        generation = boundary["metadata"]["generation"]

        def is_ready(status: Object) -> bool:
            conditions = {(condition["type"], condition["status"], condition.get("observedGeneration")) for condition in status.get("conditions", [])}
            is_proven = (status.get("proof") or {}).get("generation") == generation
            # A replaced login is a bypass until it is dropped, and prevents the proof.
            is_examined = self.mode == "Observe" or is_proven or ("BypassFree", "False", generation) in conditions
            return ("GuardInstalled", "True", generation) in conditions and is_examined

        self._await(f"the guard in mode {self.mode}", "writeboundaries", is_ready)

    def _await(self, what: str, kind: str, is_ready: Callable[[Object], bool]) -> Object:
        status: Object = {}

        def check() -> bool:
            nonlocal status
            status = self._kube.call("GET", path_of(kind, self._name)).get("status", {})
            return is_ready(status)

        try:
            until(what, check, OPERATOR_TIMEOUT)
        except Timeout as timeout:
            unmet = [f"{one['type']}: {one['reason']}: {one['message']}" for one in status.get("conditions", []) if one["status"] != "True"]
            raise Timeout("\n".join([str(timeout), *unmet])) from timeout
        return status
