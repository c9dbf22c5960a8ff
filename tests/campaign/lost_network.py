"""Requests that outlive their leader: the API server is still working on one, or a proxy has not delivered it yet."""

import base64
import json
import signal
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, nullcontext, suppress
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import TYPE_CHECKING

from campaign.checker import PATIENCE
from campaign.kube import NAMESPACE, path_of
from campaign.manifests import SLOW_OBJECT
from campaign.process import Process, Timeout, until
from campaign.schedule import CONTROLLER_LOCK
from campaign.takeovers import await_leader, grant_of, holder_of, lease_for

if TYPE_CHECKING:
    from campaign.world import World

HOLD_SECONDS = 25.0
"""The longest time for which a request is held. The API server waits 30 s for a webhook, and the full drain takes 35 s."""

RENEW_DEADLINE_SECONDS = 6.0
"""How long a leader runs without a network before it exits."""

ATTEMPTS = 3
"""On a busy machine, a leader may lose its Lease before it has sent the request."""


class SlowWebhook:
    """A validating webhook that holds writes to one ConfigMap. They have passed the guard by then."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.holds, self.released = threading.Event(), threading.Event()
        is_called = threading.Event()
        webhook = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                request = review.pop("request")
                is_called.set()
                if not request["dryRun"]:
                    webhook.holds.set()
                    webhook.released.wait()
                body = json.dumps(review | {"response": {"uid": request["uid"], "allowed": True}}).encode()
                # The API server may have given up.
                with suppress(OSError):
                    self.send_response(200)
                    self.send_header("Content-Type", "application/json")
                    self.send_header("Content-Length", str(len(body)))
                    self.end_headers()
                    self.wfile.write(body)

            def log_message(self, *_: object) -> None:
                """The history has what matters."""

        # The API server's own certificate is valid for the loopback address.
        certificate = world.plane.folder / "certs/apiserver.crt"
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, certificate.with_suffix(".key"))
        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        threading.Thread(target=self._server.serve_forever, daemon=True).start()

        hook = {
            "name": "slow.example.com",
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
            "timeoutSeconds": 30,
            "objectSelector": {"matchLabels": {SLOW_OBJECT: "true"}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["configmaps"]}],
            "clientConfig": {"url": f"https://127.0.0.1:{self._server.server_port}/", "caBundle": base64.b64encode(certificate.read_bytes()).decode()},
        }
        kind = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration"}
        world.apply({**kind, "metadata": {"name": SLOW_OBJECT}, "webhooks": [hook]})

        def is_active() -> bool:
            world.kubectl("annotate", "--dry-run=server", "--namespace", NAMESPACE, "configmap", SLOW_OBJECT, "probe=true")
            return is_called.is_set()

        until("the webhook to be called", is_active)

    def hold_request_of(self, leader: Process) -> bool:
        """Makes the leader send its slow request, and returns whether that has arrived."""
        leader.tell(signal.SIGURG)
        return self.holds.wait(10)

    def close(self) -> None:
        """Answers the held requests, and removes the webhook."""
        self.released.set()
        self._world.kubectl("delete", "validatingwebhookconfiguration", SLOW_OBJECT)
        self._server.shutdown()
        self._server.server_close()


def _await_enforcement(world: World) -> None:
    """Ends all faults, and waits for the first proof. A lock that stays unproven is a finding at the end of the run."""
    world.faults.end()
    with suppress(Timeout):
        until("the lock to be enforced", partial(world.is_enforced, [CONTROLLER_LOCK]), PATIENCE)


def _epoch_of(world: World, leader: Process) -> int:
    return next(epoch for epoch, holder in reversed(world.observer.granted[CONTROLLER_LOCK]) if holder == leader.name)


def _has_successor(world: World, epoch: int) -> bool:
    world.controller.reconcile()
    grant = grant_of(world)
    return grant.get("state") == "Active" and bool(grant["epoch"] > epoch)


def _lead(world: World, is_ready: Callable[[Process], bool]) -> Process:
    """Makes a replica with a network of its own the leader, and returns it if it `is_ready` then."""

    def holds_lease(replica: Process) -> bool:
        return holder_of(world) == replica.name

    for _ in range(ATTEMPTS):
        world.controller.stop()
        leader = world.controller.start_with_own_network()
        with suppress(Timeout):
            until("the replica to take the Lease", partial(holds_lease, leader), PATIENCE)
        if await_leader(world) is leader and is_ready(leader):
            return leader
    raise Timeout("no leader has sent its request")


@contextmanager
def _without_drain(world: World) -> Iterator[None]:
    boundary = path_of("writeboundaries", world.boundaries[CONTROLLER_LOCK][0])
    world.kube.merge(boundary, {"spec": {"serviceAccount": {"inFlight": "Ignore"}}})
    yield
    world.kube.merge(boundary, {"spec": {"serviceAccount": {"inFlight": "Drain"}}})


def lose_network(world: World, is_deleted: bool) -> None:
    """The leader exits without a network, so the API server keeps its request. Its container crashes later, or its pod is deleted and ends at once."""
    _await_enforcement(world)
    with closing(SlowWebhook(world)) as webhook, _without_drain(world) if world.defect == "drain-skipped" else nullcontext():
        leader = _lead(world, webhook.hold_request_of)
        deadline = time.monotonic() + HOLD_SECONDS
        epoch = _epoch_of(world, leader)
        network = world.ways[leader.name]
        network.cut()
        world.history.add("network-lost", lock=CONTROLLER_LOCK, holder=leader.name)
        if not is_deleted:
            time.sleep(RENEW_DEADLINE_SECONDS)
        world.controller.end_unnoticed(leader, is_deleted)

        def is_stored() -> bool:
            return bool(world.kube.call("GET", path_of("configmaps", SLOW_OBJECT)).get("data", {}).get("writer") == leader.name)

        with suppress(Timeout):
            until("the successor's grant", partial(_has_successor, world, epoch), deadline - time.monotonic())
        released = round(time.monotonic(), 3)
        webhook.released.set()
        with suppress(Timeout):
            until("the slow write to be stored", is_stored, 10)
        world.history.add("slow-write", lock=CONTROLLER_LOCK, epoch=epoch, holder=leader.name, released=released, is_stored=is_stored())
        network.join()


def _deliver_after_restart(world: World, leader: Process, has_interim_leader: bool) -> Process:
    """Restarts the leader's container, and gives it the Lease. The former process's request arrives once the new one has written, or after the hold time."""
    epoch = _epoch_of(world, leader)
    leader.send(signal.SIGSTOP)
    world.history.add("request-kept", lock=CONTROLLER_LOCK, epoch=epoch, holder=leader.name)
    if has_interim_leader:
        until("the standby's grant", partial(_has_successor, world, epoch), PATIENCE)

    deadline = time.monotonic() + (PATIENCE if world.defect == "request-kept-too-long" else HOLD_SECONDS)
    restarted = world.controller.restart_with_new_identity(leader)

    def has_written() -> bool:
        if restarted.runs() and holder_of(world) != restarted.name:
            lease_for(world, restarted.name)()
        return world.last(world.boundaries[CONTROLLER_LOCK][0])[2] == restarted.name

    with suppress(Timeout):
        until("the new process to write", has_written, deadline - time.monotonic())
    world.faults.try_former(CONTROLLER_LOCK, [(epoch, leader.name)])
    return restarted


def keep_request(world: World) -> None:
    """A proxy keeps a write of the leader until its pod leads again: first after another pod, and then directly. The harness plays the proxy."""
    _await_enforcement(world)
    restarted = _deliver_after_restart(world, _lead(world, lambda _: True), has_interim_leader=True)
    # On a busy machine, it may have lost the Lease during its drain.
    if await_leader(world) is restarted:
        _deliver_after_restart(world, restarted, has_interim_leader=False)
