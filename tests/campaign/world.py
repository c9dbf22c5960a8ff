"""The world: a control plane, the servers that receive writes, two operators, and the workers of each lock."""

import json
import os
import secrets
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import closing, suppress
from dataclasses import asdict, dataclass
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import Any

from campaign import conditional, ledger, ordered, web
from campaign.alerts import Prometheus, fetch
from campaign.checked import CheckedLock
from campaign.checker import PATIENCE, RESTLESS, patience
from campaign.controller import Controller
from campaign.credentials import Credentials
from campaign.database import Database, url
from campaign.defects import PROGRAM, spoil
from campaign.faults import Faults
from campaign.history import History
from campaign.keyed import KeyedLock
from campaign.kube import NAMESPACE, Kube, Object, Refused, Unreachable, path_of
from campaign.manifests import CONTROLLER_ACCOUNT, boundary, lock, rights
from campaign.mysql import MariaDb
from campaign.observer import Observer
from campaign.patroni import Patroni
from campaign.plane import Plane
from campaign.process import Process, Timeout, port, until
from campaign.redis_server import RedisServer
from campaign.replicated import ReplicatedLock
from campaign.scaffold import Scaffold
from campaign.schedule import (
    CHECKED_LOCKS,
    CHECKED_MYSQL_LOCK,
    CONDITIONAL_LOCK,
    CONTROLLER_LOCK,
    KEYED_LOCK,
    LOCKS,
    MYSQL_LOCK,
    OPERATES,
    OPERATORS,
    ORDERED_LOCK,
    REPLICATED_LOCK,
    WORKERS,
)
from campaign.way import Way
from campaign.writers import BOUNDARIES, Failed, Postgres, Servers, Stale, connect, tables

ROOT = Path(__file__).resolve().parents[2]

MEASUREMENT_INTERVAL = 0.5
"""The seconds between two measurements of an operator's memory and connections."""

QUIET_PERIOD = 10.0
"""The seconds over which the writes of statuses are counted at the end of a run."""

FAKETIME = next((str(path) for path in Path("/usr/lib").glob("*/faketime/libfaketime.so.1")), "")


@dataclass(frozen=True)
class Release:
    """What users install."""

    program: Path
    chart: Path

    @classmethod
    def of(cls, folder: Path) -> Release:
        """The release in a folder that hack/setup/older-release.sh prints."""
        return cls(folder / "fencedlock", folder / "chart")


class World:
    """Everything that runs. `logs` outlives it."""

    def __init__(self, logs: Path, present: Release, history: History, defect: str, older: Release | None, locks: Iterable[str], is_routine: bool) -> None:
        self.logs, self.history, self.defect = logs, history, defect
        # The databases run as users of their own, who have to reach their files.
        self.folder = Path(tempfile.mkdtemp(prefix="fencedlock-campaign."))
        self.folder.chmod(0o755)
        self.present = Release(spoil(present.program, PROGRAM[defect], self.folder), present.chart) if defect in PROGRAM else present
        self.release = older or self.present
        self.scaffold = Scaffold(self.release.program) if is_routine else None
        """Only a routine run has this. It also has Prometheus, and operators that elect a leader as the chart's do."""
        self.prometheus: Prometheus | None = None
        self.metrics_ports = [port() for _ in range(OPERATORS)]
        self.all_locks = list(locks)
        self.checked_locks = [name for name in CHECKED_LOCKS if name in self.all_locks]
        self.boundaries = {lock: BOUNDARIES[lock] for lock in self.all_locks if lock in BOUNDARIES}
        self.mysql = MariaDb(self.folder / "mariadb", logs) if {MYSQL_LOCK, CHECKED_MYSQL_LOCK} & set(self.all_locks) else None
        self.locks = [lock for lock in self.boundaries if lock != CONTROLLER_LOCK]
        """The locks whose workers compete for one lock, and are not pods."""
        self.tools = ROOT / ".cache/tools/bin"
        self.ways: dict[str, Way] = {}
        self.operators: dict[int, Process] = {}
        self.workers: dict[tuple[str, int], Process] = {}
        self.passwords: dict[str, str] = {}
        self.faults = Faults(self)
        self.controller = Controller(self)
        self.keyed = KeyedLock(self) if KEYED_LOCK in self.all_locks else None
        self.replicated = ReplicatedLock(self) if REPLICATED_LOCK in self.all_locks else None
        self.restorable_locks: dict[str, KeyedLock | CheckedLock] = {KEYED_LOCK: self.keyed} if self.keyed else {}
        """The locks per key whose servers are restored from copies."""
        self.restorable_locks.update({name: CheckedLock(self, name) for name in self.checked_locks})
        self.keyed_locks: dict[str, KeyedLock | CheckedLock | ReplicatedLock] = {**self.restorable_locks}
        if self.replicated:
            self.keyed_locks[REPLICATED_LOCK] = self.replicated
        self.web_tiers: list[web.WebTier] = []

    # --- Its beginning

    def begin(self, has_web: bool, has_patroni: bool) -> None:
        """Starts everything, and waits until every lock is enforced. `has_web` adds web tiers to Redis and the API server."""
        self.plane = Plane(self.tools, self.folder / "plane", self.logs)
        self.admin = self.folder / "admin.json"
        self.admin.write_text(self.kubectl("config", "view", "--raw", "--output=json"))
        self.kube = Kube(self.admin, timeout=30)
        # For faults: the API server may be away because of another one.
        self.quick = Kube(self.admin, timeout=1)
        place = self.folder / "postgres", self.logs, self.relay
        self.database = Patroni(*place, self.plane.etcd) if has_patroni else Database(*place)
        setups = {ORDERED_LOCK: ordered.SETUP, CONDITIONAL_LOCK: conditional.SETUP}
        self.database.begin(tables(lock) + setup for lock, setup in setups.items() if lock in self.locks)
        with self.database.admin() as admin:
            ledger.prepare(admin, self.print("ledger", ledger.declaration(OPERATES), "--namespace", NAMESPACE, "--writer-role", "ledger_app"))
        users = self.print("guard", boundary("redis-b"), "--operator-role", "fencedlock").splitlines()
        web_user = f"fl.{NAMESPACE}.b.1" if self.defect == "web-named-like-owner" else web.NAME
        self.redis = RedisServer(self.folder / "redis", self.logs, users, [f"{web_user} on >{web.NAME} ~{web.NAME} +incr"])
        if self.mysql:
            self.mysql.begin(self.print("guard", boundary(f"mysql-{MYSQL_LOCK}"), "--namespace", NAMESPACE, "--operator-role", "fencedlock"))
        self.declare()
        self.declare_harmless()
        for keyed in self.keyed_locks.values():
            keyed.declare()
        self.configs = [self.account(f"operator-{one}", "fencedlock", "fencedlock") for one in range(OPERATORS)]
        worker = self.account("worker", NAMESPACE, "worker")
        postgres, redis, mysql = self.relay_servers("writes")
        reader, mysql_reader = url("postgres", self.database.ports), self.mysql.port if self.mysql else 0
        writer = url("ledger_app", postgres)
        idle = 0.0 if set(LOCKS) <= set(self.all_locks) and len(self.all_locks) <= len(LOCKS) + 1 else 0.15
        self.servers = Servers(writer, reader, redis, self.redis.port, str(worker), self.boundaries, mysql, mysql_reader, self.plane.etcd, self.defect, idle)
        sessions = {MYSQL_LOCK: partial(web.mysql, mysql), ORDERED_LOCK: partial(web.postgres, writer)}
        if has_web:
            self.apply({"kind": "ConfigMap", "apiVersion": "v1", "metadata": {"name": web.NAME}})
            sessions |= {"b": partial(web.redis, redis, web_user), "c": partial(web.objects, self.account(web.NAME, NAMESPACE, web.NAME))}
        self.web_tiers = [web.WebTier(self.history, lock, session) for lock, session in sessions.items() if lock in self.locks]
        for one in range(OPERATORS):
            self.start_operator(one)
        self.observer = Observer(self.admin, self.history, History(self.logs / "statuses.jsonl", "campaign"), self.servers)
        self.start_workers()
        until("every lock to be enforced", partial(self.is_enforced, self.locks), 120)
        if CONTROLLER_LOCK in self.boundaries:
            # Its guard already enforces. The first proof may overlap with the first faults.
            until("the controller to write", self.has_controller_written)
        for keyed in self.keyed_locks.values():
            keyed.await_progress()
        if self.scaffold:
            self.prometheus = Prometheus(self.folder / "prometheus", self.logs, self.release.chart / "files/rules.yaml", self.metrics_ports, self.history)
        else:
            self.history.add("leaders-overlap")
            self.copy()
        threading.Thread(target=self.measure_operator, daemon=True).start()
        if self.defect in ("active-before-activation", "epoch-forgotten"):
            threading.Thread(target=self.lie, daemon=True).start()

    def has_controller_written(self) -> bool:
        """Whether the API server has accepted a write of the controller."""
        self.controller.reconcile()
        return self.last(self.boundaries[CONTROLLER_LOCK][0])[0] > 0

    def is_enforced(self, locks: Iterable[str]) -> bool:
        """Whether every lock has an owner, and is enforced. A product with a defect may know that it is not."""
        self.controller.reconcile()
        is_known = self.defect in (*PROGRAM, "policy-only-audits", "web-named-like-owner")
        for name in locks:
            status = self.observer.locks.get(name, {})
            best = "RiskAccepted" if name == CONDITIONAL_LOCK else "Enforced"
            if name == ORDERED_LOCK and status.get("verdict") == best:
                # Its status may be from a proof between a restart and the next take.
                continue
            if not status.get("grant") or not is_known and (status["grant"]["state"], status["verdict"]) != ("Active", best):
                return False
        return True

    def print(self, what: str, item: Object, *options: str) -> str:
        """What the program prints for a declaration."""
        command = [str(self.release.program), what, "print", *options, "-"]
        return subprocess.run(command, input=json.dumps(item), check=True, text=True, stdout=subprocess.PIPE).stdout

    def kubectl(self, *arguments: str, given: str | None = None) -> str:
        """Runs kubectl as an admin."""
        env = os.environ | {"KUBECONFIG": str(self.plane.folder / "kubeconfig")}
        return subprocess.run([str(self.tools / "kubectl"), *arguments], env=env, input=given, check=True, text=True, stdout=subprocess.PIPE).stdout

    def apply(self, *items: Object) -> None:
        """Creates or updates objects in the campaign's namespace. In a routine run, boundaries are proven at the default interval."""
        if self.scaffold:
            for item in items:
                item.get("spec", {}).pop("proof", None)
        self.kubectl("apply", "-n", NAMESPACE, "-f", "-", given=json.dumps({"kind": "List", "apiVersion": "v1", "items": items}))

    def relay(self, name: str, *targets: int) -> list[int]:
        """A way to some ports, which can be cut: the ports of its near end."""
        if name in self.ways:
            self.ways[name].kill()
        self.ways[name] = Way(name, targets, self.logs / "relays.log")
        return self.ways[name].ports

    def relay_servers(self, name: str) -> tuple[list[int], int, int]:
        """One way to all stores: its ports for PostgreSQL, Redis and MariaDB. The last is 0 without that server."""
        count = len(self.database.ports)
        ports = self.relay(name, *self.database.ports, self.redis.port, *([self.mysql.port] if self.mysql else []))
        return ports[:count], ports[count], ports[-1] if self.mysql else 0

    def create_pod(self, kube: Kube, name: str, namespace: str, account: str) -> str:
        """Creates a pod, and returns a token that is bound to it."""
        pod: Object = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}}
        volume = {"name": "token", "projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}}
        mount = {"name": "token", "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount"}
        # Only a pod on a node is deleted gracefully.
        pod["spec"] = {"nodeName": "node", "serviceAccountName": account, "containers": [{"name": "main", "image": "main", "volumeMounts": [mount]}], "volumes": [volume]}
        uid = kube.call("POST", path_of("pods", namespace=namespace), pod)["metadata"]["uid"]
        bound = {"spec": {"audiences": [], "expirationSeconds": 86400, "boundObjectRef": {"kind": "Pod", "apiVersion": "v1", "name": name, "uid": uid}}}
        token: str = kube.call("POST", path_of("serviceaccounts", account, namespace) + "/token", bound)["status"]["token"]
        return token

    def account(self, name: str, namespace: str, account: str) -> Path:
        """A kubeconfig in JSON, with a token that is bound to a pod, as the kubelet projects it."""
        config = json.loads(self.admin.read_text())
        config["users"][0]["user"] = {"token": self.create_pod(self.kube, name, namespace, account)}
        return self.config(name, config)

    def config(self, name: str, config: Object) -> Path:
        """A kubeconfig with a way of its own to the API server."""
        cluster = config["clusters"][0]["cluster"]
        cluster["server"] = f"https://127.0.0.1:{self.relay(name, int(cluster['server'].rsplit(':', 1)[1]))[0]}"
        path = self.folder / f"{name}.json"
        path.write_text(json.dumps(config))
        return path

    def declare(self) -> None:
        """The definitions, the rights, the locks and their boundaries."""
        for namespace in ("fencedlock", NAMESPACE):
            self.kubectl("create", "namespace", namespace)
        self.kubectl("label", "namespace", NAMESPACE, "fencedlock.dev/named=true")
        self.install()
        if CONTROLLER_LOCK in self.boundaries:
            self.enrol_controller()
        if self.defect == "epoch-forgotten":
            # The API server refuses such a status by itself.
            path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/fencedlocks.fencedlock.dev"
            found = self.kube.call("GET", path)
            found["spec"]["versions"][0]["schema"]["openAPIV3Schema"].pop("x-kubernetes-validations")
            self.kube.call("PUT", path, found)
        self.credentials = Credentials(self)
        self.credentials.publish()
        self.apply(*rights(), *(item for name, boundaries in self.boundaries.items() for item in lock(name, boundaries)))

    def install(self) -> None:
        """What a chart brings but for the operators."""
        files = self.release.chart / "files"
        self.kubectl("apply", "-f", str(files / "crds"))
        self.kubectl("wait", "--for=condition=Established", "--timeout=60s", "-f", str(files / "crds"))
        self.kubectl("apply", "-f", str(ROOT / "hack/demo/rights.yaml"))
        text = self.render("guard", "--set=guard.named=true,guard.carry=false")
        if self.defect == "policy-only-audits":
            text = text.replace("[Deny]", "[Audit]")
        self.kubectl("apply", "-f", "-", given=text)

    def render(self, template: str, values: str) -> str:
        """Renders one template of the release's chart."""
        command = [str(self.tools / "helm"), "template", "fencedlock", str(self.release.chart), "--namespace=fencedlock"]
        return subprocess.run([*command, f"--show-only=templates/{template}.yaml", values], check=True, text=True, stdout=subprocess.PIPE).stdout

    def enrol_controller(self) -> None:
        """Installs what the chart renders for the controller's entry in `guard.writers`."""
        writers = [{"serviceAccount": f"{NAMESPACE}/{CONTROLLER_ACCOUNT}", "lock": f"{NAMESPACE}/{CONTROLLER_LOCK}"}]
        text = self.render("writers", f"--set-json=guard.writers={json.dumps(writers)}")
        # The operator compares the policy with its own copy, so a defect has to be in both.
        for original, replacement in PROGRAM.get(self.defect, []):
            text = text.replace(original, replacement)
        self.kubectl("apply", "-f", "-", given=text)

    def upgrade(self) -> None:
        """Begins as `helm upgrade` does: with the definitions, and an operator beside the older one, which goes on."""
        self.release = self.present
        self.install()
        self.start_operator(1)

    def declare_harmless(self) -> None:
        """Declares the tables that this run does not guard harmless, in every PostgreSQL boundary."""
        tables = ["head_*", *(f"writes_{lock}" for lock in LOCKS if lock not in self.locks), *([] if OPERATES in self.locks else [ledger.TABLE])]
        harmless = [{"target": f"public.{table}", "reason": "written only together with a guarded table"} for table in tables]
        patch = json.dumps({"spec": {"harmlessWrites": harmless}})
        for name in set(LOCKS) & set(self.locks):
            self.kubectl("patch", "writeboundary", f"pg-{name}", "--namespace", NAMESPACE, "--type=merge", "--patch", patch)

    def end_upgrade(self) -> None:
        """Replaces the older operator, too."""
        self.start_operator(0)

    def start_operator(self, one: int) -> None:
        """Starts an operator, in place of the one that may be running. Without an election, both act as leaders, as a deposed one and its successor do."""
        if one in self.operators:
            self.operators[one].kill()
        env = {"KUBECONFIG": str(self.configs[one]), "RUST_LOG": "info", "LD_PRELOAD": FAKETIME, "FAKETIME_TIMESTAMP_FILE": str(self.clock(one, "+0"))}
        env |= {"FAKETIME_NO_CACHE": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
        command = [str(self.release.program), "operator", "--namespace", NAMESPACE]
        if self.scaffold:
            command += ["--election-namespace=fencedlock", f"--listen=127.0.0.1:{self.metrics_ports[one]}"]
            env = {"KUBECONFIG": env["KUBECONFIG"], "RUST_LOG": "info", "POD_NAME": f"operator-{secrets.token_hex(4)}"}
        self.operators[one] = Process(f"operator-{one}", command, self.logs / f"operator-{one}.log", env=env)

    def roll_out_operators(self) -> None:
        """Replaces the operators one by one, as their Deployment does."""

        def is_ready(one: int) -> bool:
            with suppress(OSError):
                fetch(self.metrics_ports[one], "/readyz")
                return True
            return False

        for one, operator in list(self.operators.items()):
            operator.shut_down()
            self.start_operator(one)
            until("the new operator to be ready", partial(is_ready, one))

    def clock(self, one: int, difference: str) -> Path:
        """Sets an operator's clock, and nobody else's."""
        path = self.folder / f"clock-{one}"
        new = path.with_suffix(".new")
        new.write_text(difference)
        return new.rename(path)

    def start_worker(self, lock: str, one: int) -> None:
        """Starts a worker under a name that none had before."""
        password = secrets.token_hex(32)
        name = f"{lock}{one}-{len(self.passwords) + 1}"
        # What a program does that takes the Lease itself: docs/redis.md.
        name += f"_{sha256(password.encode()).hexdigest()}" if f"redis-{lock}" in self.boundaries[lock] else ""
        self.workers[lock, one] = self.spawn("ordered_worker" if lock == ORDERED_LOCK else "worker", lock, name, password, self.servers)

    def spawn(self, module: str, lock: str, name: str, password: str, servers: Servers) -> Process:
        """Starts the process of a worker or a controller replica."""
        self.passwords[name] = password
        told: dict[str, Any] = {"lock": lock, "name": name, "password": password, "life": self.observer.life, "history": str(self.logs / "history.jsonl")}
        told["servers"] = asdict(servers)
        # With a defect the operator may know that the lock is not enforced, and that is no reason to look away.
        told["knows"] = self.defect in PROGRAM
        # A worker that never pauses yields to the servers. A signal that it does not know yet must not end it.
        command = ["nice", f"-n{0 if servers.idle else 10}", "env", "--ignore-signal=USR1,USR2", sys.executable, "-m", f"campaign.{module}", json.dumps(told)]
        return Process(name, command, self.logs / "workers.log", env={"PYTHONPATH": str(ROOT / "tests")})

    def start_workers(self) -> None:
        """Starts all workers."""
        for lock in self.locks:
            for one in range(WORKERS):
                self.start_worker(lock, one)
        for keyed in self.keyed_locks.values():
            keyed.start()

    def stop_workers(self) -> None:
        """Kills all writers."""
        for worker in self.workers.values():
            worker.kill()
        self.controller.stop()
        for keyed in self.keyed_locks.values():
            keyed.stop()

    def replace_workers(self) -> None:
        """Starts those anew that have ended: one that was told to steal before it could hear."""
        for (lock, one), worker in self.workers.items():
            if not worker.runs():
                self.start_worker(lock, one)
        self.controller.reconcile()

    def lie(self) -> None:
        """Two defects: a status says what is not so."""
        kube = Kube(self.admin)
        while True:
            time.sleep(0.005)
            with suppress(Unreachable, Refused, TypeError, KeyError):
                for lock in LOCKS:
                    found = kube.call("GET", path_of("fencedlocks", lock))
                    status = found["status"]
                    if self.defect == "active-before-activation" and status["grant"]["state"] == "Pending":
                        status["grant"]["state"] = "Active"
                    elif self.defect == "epoch-forgotten" and status["epoch"] % 2 == 0 and status["grant"]["state"] == "Active":
                        status["epoch"] -= 1
                    else:
                        continue
                    kube.call("PUT", path_of("fencedlocks", lock) + "/status", found)

    # --- Copies, and what a team does after a restore

    def copy(self) -> None:
        """Copies every server's data as it stands."""
        self.database.copy()
        self.redis.copy()
        self.plane.copy()
        if self.mysql:
            self.mysql.copy()

    def begin_life(self, what: str, is_unaided: bool = False) -> None:
        """Records that a server is about to go back. With `is_unaided`, nobody will run a command."""
        self.observer.life += 1
        self.history.add("restored", server=what, is_unaided=is_unaided)

    def restore(self, what: str, go_back: Callable[[], None] | None = None) -> None:
        """Stops the writers, restores a server from its copy or by `go_back`, recovers, and starts the writers: docs/recover.md."""
        self.stop_workers()
        with self.observer.looks:
            self.write_down()
            self.begin_life(what)
            if go_back:
                go_back()
            elif what == "restore-postgres":
                self.database.restore()
            elif what == "restore-redis":
                self.redis.restore()
                if self.mysql:
                    self.mysql.restore()
            else:
                self.plane.restore()
                self.controller.report_restored_pods()
                # The restored Lease may name a former leader, which then is the owner again.
                self.observer.granted[CONTROLLER_LOCK].clear()
                for one in self.operators:
                    self.start_operator(one)
            self.faults.repair_logins()
            locks = list(self.boundaries if what == "restore-etcd" else self.locks)
            self.recover([*locks, *self.keyed_locks])
            for restorable in self.restorable_locks.values():
                restorable.try_restored_claims()
            for lock in locks:
                epoch: int = self.kube.call("GET", path_of("fencedlocks", lock))["status"]["epoch"]
                until(f"the epoch of {lock} to be seen", partial(self.observer.has_seen, lock, epoch))
                # Whatever was restored, whoever had an earlier epoch has to be refused from now on.
                self.observer.mark("mark", lock, epoch, None)
                if lock != CONTROLLER_LOCK:
                    self.faults.try_former(lock, [owner for owner in self.owners(lock)[-30:] if owner[0] < epoch])
            self.history.add("recovered")
        self.start_workers()

    def run_for(self, command: list[str], locks: Iterable[str]) -> dict[str, tuple[int, str]]:
        """Runs a command of the program for all these locks at once. Returns each exit code and output."""
        env = os.environ | {"KUBECONFIG": str(self.plane.folder / "kubeconfig")}
        line = [str(self.present.program), *command, "-n", NAMESPACE]
        running = {lock: subprocess.Popen([*line, lock], env=env, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) for lock in locks}
        outputs = {lock: process.communicate()[0] for lock, process in running.items()}
        return {lock: (process.returncode, outputs[lock]) for lock, process in running.items()}

    def recover(self, locks: list[str], is_repeat: bool = False) -> None:
        """Runs `fencedlock recover` for each lock."""
        for lock, (code, output) in self.run_for(["recover", "--yes"], locks).items():
            # The command asks to be run again if the replica that did not finish the drain still withholds its proof.
            if code == 1 and "ProofPending" in output and not is_repeat:
                self.history.add("recover-repeated", lock=lock)
                self.recover([lock], is_repeat=True)
            # With a defect the product may know that it cannot prove its guard. A new guard of a shared table sees no claim until the writers start.
            elif code and self.defect not in PROGRAM and "NoClaimSeen" not in output:
                raise Timeout(f"`fencedlock recover {lock}` ended with {code}: {output}")

    # --- Its calm, and its end

    def calm(self) -> None:
        """Ends all faults, and waits until the owner of each lock writes to each of its boundaries."""
        self.faults.end()
        waits = {(lock, boundary): self.last(boundary)[0] for lock in self.boundaries for boundary in self.boundaries[lock]}
        self.history.add("calm")

        def served() -> bool:
            self.replace_workers()
            for (lock, boundary), before in list(waits.items()):
                last = self.last(boundary)
                if last[0] > before and self.is_owner(lock, *last[1:]):
                    del waits[lock, boundary]
                    self.history.add("served", lock=lock, boundary=boundary)
            return not waits

        with suppress(Timeout):
            until("owners to write", served, max(map(patience, self.boundaries), default=PATIENCE))
        self.faults.try_former_pods()
        self.controller.stop_lost()
        for keyed in self.keyed_locks.values():
            keyed.await_progress()
        for tier in self.web_tiers:
            tier.await_progress()
        self.record_busiest_status()

    def is_owner(self, lock: str, epoch: int, holder: str) -> bool:
        """Whether a claim is that of the lock's present owner. A status shows the ordered lock's owner only as of the last proof, so etcd is asked."""
        if lock != ORDERED_LOCK:
            grant = self.observer.locks[lock].get("grant") or {}
            return (grant.get("state"), grant.get("epoch"), grant.get("holder")) == ("Active", epoch, holder)

        with suppress(Failed, Unreachable), closing(Postgres(self.servers.reader, lock, None)) as database:
            return epoch - database.floor() == ordered.token(self.servers.etcd)
        return False

    def owners(self, lock: str) -> list[tuple[int, str]]:
        """The epoch and the holder of each owner so far, in their order. Those of the ordered lock are known by their writes."""
        if lock != ORDERED_LOCK:
            return list(self.observer.granted[lock])

        with suppress(Failed), closing(connect(self.boundaries[lock][0], self.servers, None)) as reader:
            return sorted({(epoch, holder) for _, _, epoch, holder in reader.runs()})
        return []

    def record_busiest_status(self) -> int:
        """Records and returns the most writes to one status within ten seconds, since the last call."""
        status, count = self.observer.busiest()
        self.history.add("versions", status=status, count=count)
        return count

    def await_quiet(self) -> None:
        """Counts the writes of statuses, period by period, until the operators have stopped overwriting each other."""

        def is_quiet() -> bool:
            self.record_busiest_status()
            self.history.add("quiet-awaited")
            time.sleep(QUIET_PERIOD)
            return self.record_busiest_status() <= RESTLESS

        with suppress(Timeout):
            until("the statuses to be quiet", is_quiet, PATIENCE)

    def measure_operator(self) -> None:
        """Records the size of the long-lived operator at a fixed interval."""
        while True:
            operator = self.operators[0]
            # It may have been killed.
            with suppress(OSError):
                self.history.add("operator", pid=operator.pid, **operator.size())
            time.sleep(MEASUREMENT_INTERVAL)

    def settle(self) -> None:
        """Waits until the verdicts are right again, too."""
        waits: list[str] = []

        def is_settled() -> bool:
            waits[:] = [lock for lock in self.boundaries if not self.is_enforced([lock])]
            return not waits

        if not self.defect:
            with suppress(Timeout):
                until("every lock to be enforced", is_settled, PATIENCE)
            for keyed in self.keyed_locks.values():
                keyed.await_enforced()
        self.history.add("end", waits=waits)

        if not self.scaffold:
            self.await_quiet()

    def last(self, boundary: str) -> tuple[int, int, str]:
        """The last accepted write."""
        found = (0, 0, "")

        def read() -> bool:
            nonlocal found
            with suppress(Failed, Stale):
                reader = connect(boundary, self.servers, None)
                found = reader.last()
                reader.close()
                return True
            return False

        until(f"{boundary} to answer", read)
        return found

    def write_down(self) -> None:
        """Writes down what every server accepted in this life."""
        self.history.add("reads")
        for lock in self.boundaries:
            for boundary in self.boundaries[lock]:
                self.last(boundary)
                reader = connect(boundary, self.servers, None)
                self.history.add("accepted", lock=lock, boundary=boundary, life=self.observer.life, runs=reader.runs())
                reader.close()
        operations = ledger.Ledger(self.servers.reader, OPERATES, None)
        self.history.add("operations", lock=OPERATES, life=self.observer.life, states=operations.states())
        operations.close()
        if CONDITIONAL_LOCK in self.locks:
            with self.database.admin() as admin:
                total, writes = admin.execute(conditional.COUNTS.encode()).fetchall()[0]
            self.history.add("total", lock=CONDITIONAL_LOCK, total=total, writes=writes)
        for keyed in self.keyed_locks.values():
            keyed.write_down()

    def close(self) -> None:
        """Ends the workers, and writes down what the servers had accepted."""
        self.faults.end()
        self.stop_workers()
        with self.observer.looks:
            self.write_down()

    def end(self) -> None:
        """Ends everything that runs, and removes the world's folder."""
        self.stop_workers()
        for process in [*self.operators.values(), *self.ways.values(), *([self.prometheus.process] if self.prometheus else [])]:
            process.kill()
        for part in ("database", "redis", "plane"):
            # One of them may be what could not begin.
            if hasattr(self, part):
                getattr(self, part).end()
        if self.mysql:
            self.mysql.end()
        if self.replicated:
            self.replicated.pair.end()
        shutil.rmtree(self.folder, ignore_errors=True)
