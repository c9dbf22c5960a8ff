"""Runs the replicas behind the ServiceAccount boundary, in place of a Deployment and a kubelet."""

import json
import signal
import uuid
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

from campaign.checker import pod_of
from campaign.kube import NAMESPACE, Kube, Object, Refused, Unreachable, path_of
from campaign.manifests import CONTROLLER_ACCOUNT
from campaign.process import Process
from campaign.schedule import CONTROLLER_LOCK, WORKERS

if TYPE_CHECKING:
    from campaign.world import World

GRACE_SECONDS = 86400
"""The grace period of a deleted pod. Its token stays valid that long, so that only the guard can refuse it."""


def _now() -> str:
    return datetime.now(UTC).isoformat(timespec="seconds")


class Controller:
    """The controller's pods, each with one process and a token that is bound to it."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.replicas: list[Process] = []
        self._lost: list[Process] = []
        """Replicas on lost nodes: still running, but already replaced."""
        self._pods: list[str] = []
        self._containers: dict[str, Object] = {}
        """The status of each pod's current container."""
        self._unreported: list[str] = []
        """Pods whose process has ended, and whose status does not show that yet."""

    def reconcile(self) -> None:
        """Deletes the pods of ended replicas, as a rolling update does, and replaces them. If the API server is unavailable, the next call continues."""
        for replica in [replica for replica in self.replicas if not replica.runs()]:
            self.replicas.remove(replica)
            self._terminate(replica)
        with suppress(Unreachable, Refused):
            self._report_terminations()
            while CONTROLLER_LOCK in self._world.boundaries and len(self.replicas) < WORKERS:
                self.replicas.append(self._start())

    def lose_node(self) -> None:
        """Leaves the leader writing without renewals or status reports."""
        holder = (self._world.observer.locks[CONTROLLER_LOCK]["grant"] or {}).get("holder")
        for leader in [replica for replica in self.replicas if replica.name == holder]:
            self._world.history.add("node-lost", lock=CONTROLLER_LOCK, holder=holder)
            leader.tell(signal.SIGHUP)
            self.replicas.remove(leader)
            self._lost.append(leader)

    def restart_container(self, replica: Process) -> None:
        """Replaces a replica's process within its pod, so the new one has the same identity and token."""
        replica.kill()
        self._world.history.add("container-restarted", lock=CONTROLLER_LOCK, holder=replica.name)

        is_reported = self._world.defect != "restart-not-reported"
        self.replicas[self.replicas.index(replica)] = self._run(self._world.kube, replica.name) if is_reported else self._spawn(replica.name)

    def restart_with_new_identity(self, replica: Process) -> Process:
        """Replaces a replica's process within its pod. The new one has the same token, and an identity that names it."""
        replica.kill()
        self._world.history.add("container-restarted", lock=CONTROLLER_LOCK, holder=replica.name)

        identity = f"{pod_of(replica.name)}_{uuid.uuid4()}"
        shared = Path(self._world.servers.kubeconfig)
        shared.with_stem(identity).write_text(shared.with_stem(replica.name).read_text())
        restarted = self._run(self._world.kube, identity)
        self.replicas[self.replicas.index(replica)] = restarted
        return restarted

    def start_with_own_network(self) -> Process:
        """Starts a replica whose way to the API server has its name. Its identity names its process, as client-go's does."""
        world, pod = self._world, self._next_pod()
        identity = f"{pod}_{uuid.uuid4()}"
        config = json.loads(world.admin.read_text())
        config["users"][0]["user"] = {"token": world.create_pod(world.kube, pod, NAMESPACE, CONTROLLER_ACCOUNT)}
        world.config(identity, config)
        self.replicas.append(self._run(world.kube, identity))
        return self.replicas[-1]

    def end_unnoticed(self, replica: Process, is_deleted: bool) -> None:
        """Ends a replica that has no network. The kubelet reports that its deleted pod has terminated, or that its container has crashed."""
        self.replicas.remove(replica)
        replica.kill()
        if is_deleted:
            self._unreported.append(pod_of(replica.name))
        else:
            self._report(self._world.kube, pod_of(replica.name), "Running", self._exit(pod_of(replica.name)))

    def stop_lost(self) -> None:
        """Stops the replicas on lost nodes."""
        while self._lost:
            self._terminate(self._lost.pop())

    def stop(self) -> None:
        """Stops all replicas."""
        self.stop_lost()
        while self.replicas:
            self._terminate(self.replicas.pop())

    def report_restored_pods(self) -> None:
        """Reports all pods as terminated again, because a restore of etcd brings back their earlier status."""
        self._unreported = list(self._pods)
        with suppress(Unreachable, Refused):
            self._report_terminations()

    def _terminate(self, replica: Process) -> None:
        replica.kill()
        self._world.history.add("terminated", lock=CONTROLLER_LOCK, holder=replica.name)
        self._unreported.append(pod_of(replica.name))

    def _report_terminations(self) -> None:
        while self._unreported:
            pod = self._unreported[-1]
            try:
                self._world.quick.call("DELETE", path_of("pods", pod), {"gracePeriodSeconds": GRACE_SECONDS})
                self._report(self._world.quick, pod, "Failed", self._exit(pod))
            except Refused as error:
                if error.code != 404:
                    raise
            self._unreported.pop()

    def _exit(self, pod: str) -> Object:
        """The status of a pod's container that exits now."""
        started = self._containers.get(pod, {}).get("state", {}).get("running", {})
        return {"state": {"terminated": {"exitCode": 1, "finishedAt": _now(), **started}}}

    def _report(self, kube: Kube, pod: str, phase: str, status: Object) -> None:
        container = {"name": "main", "image": "main", **self._containers.get(pod, {}), **status}
        kube.merge(path_of("pods", pod) + "/status", {"status": {"phase": phase, "containerStatuses": [container]}})

    def _next_pod(self) -> str:
        self._pods.append(f"{CONTROLLER_LOCK}-{len(self._pods) + 1}")
        return self._pods[-1]

    def _start(self) -> Process:
        world, name = self._world, self._next_pod()
        # Replicas share the workers' route to the API server, and therefore its partitions.
        shared = Path(world.servers.kubeconfig)
        config = json.loads(shared.read_text())
        config["users"][0]["user"] = {"token": world.create_pod(world.quick, name, NAMESPACE, CONTROLLER_ACCOUNT)}
        shared.with_stem(name).write_text(json.dumps(config))
        return self._run(world.quick, name)

    def _run(self, kube: Kube, identity: str) -> Process:
        """Starts a pod's container, and reports it."""
        now, pod = _now(), pod_of(identity)
        status: Object = {"restartCount": 0, "state": {"running": {"startedAt": now}}}
        if former := self._containers.get(pod):
            ended = {"exitCode": 1, "containerID": former["containerID"], "finishedAt": now, **former["state"]["running"]}
            status |= {"restartCount": former["restartCount"] + 1, "lastState": {"terminated": ended}}
        status["containerID"] = f"campaign://{pod}.{status['restartCount']}"
        self._containers[pod] = status
        self._report(kube, pod, "Running", status)
        return self._spawn(identity)

    def _spawn(self, identity: str) -> Process:
        world = self._world
        return world.spawn("replica", CONTROLLER_LOCK, identity, "", replace(world.servers, kubeconfig=str(Path(world.servers.kubeconfig).with_stem(identity))))
