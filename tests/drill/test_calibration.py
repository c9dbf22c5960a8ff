"""A drill that could not fail is inconclusive. Most tests also run the nearest set-up that does give a result."""

import ssl
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
import servers
from rig import WORKER, RecordService, Rig, outcome


def test_a_worker_that_ignores_the_variable_is_inconclusive(rig: Rig) -> None:
    worker = ["env", f"STORE_URL={rig.environment['STORE_URL']}", *WORKER, "NoComparison"]
    assert outcome(rig.drill(worker)) == "RelayBypassed"


def test_a_write_around_the_relay_is_inconclusive(rig: Rig) -> None:
    rig.environment["DIRECT_URL"] = rig.environment["STORE_URL"]
    assert outcome(rig.drill("WritesDirectly")) == "RelayBypassed"
    assert outcome(rig.drill("WritesDirectly", "--via", "DIRECT_URL")) == "Failed"


def test_a_write_to_another_store_is_inconclusive(rig: Rig, tmp_path: Path) -> None:
    worker = ["sh", "-c", f'"$@" && touch {tmp_path}/done', "sh", *WORKER, "Document"]
    report = rig.drill(worker, reset=f"{rig.shell('reset')} && rm -f {tmp_path}/done", check=f"test -e {tmp_path}/done")

    assert outcome(report) == "RelayBypassed"
    assert "the data changed while the relay delivered nothing" in report["inconclusive"]["message"]


def test_an_open_direct_connection_is_found_even_by_an_invariant(rig: Rig) -> None:
    port = rig.environment["STORE_URL"].rpartition(":")[2]
    worker = ["bash", "-c", f'exec 3<>/dev/tcp/127.0.0.1/{port}; "$@"', "bash", *WORKER, "Document"]
    options = {"check": None, "invariant": rig.shell("invariant")}

    assert outcome(rig.drill(worker, "--via", "LOCK_URL", **options)) == "RelayBypassed"
    assert outcome(rig.drill("Document", "--via", "LOCK_URL", **options)) == "Passed"


def test_only_a_check_shows_that_a_server_without_a_relay_has_none_of_the_data(rig: Rig) -> None:
    lock_server = rig.environment["LOCK_URL"].removeprefix("redis://")
    worker = ["bash", "-c", f'exec 3<>/dev/tcp/{lock_server.replace(":", "/")}; "$@"', "bash", *WORKER, "Document"]

    report = rig.drill(worker, check=None, invariant=rig.shell("invariant"))
    assert outcome(report) == "RelayBypassed" and lock_server in report["inconclusive"]["message"]

    report = rig.drill(worker)
    assert outcome(report) == "Passed" and lock_server in str(report["untested"])


@pytest.mark.slow
def test_a_driver_that_discovers_its_primary_is_inconclusive(rig_on: Callable[[str], Rig]) -> None:
    rig = rig_on("mongodb")
    rig.environment["STORE_URL"] = rig.environment["STORE_URL"].replace("directConnection=true", "replicaSet=drill")
    assert outcome(rig.drill("NoComparison")) == "RelayBypassed"


def test_a_check_that_fails_without_a_stall_is_inconclusive(rig: Rig) -> None:
    report = rig.drill("Document", check="echo totals differ; exit 3")

    assert outcome(report) == "CheckFailsWithoutStall"
    assert report["inconclusive"]["output"] == "totals differ"


@pytest.mark.parametrize(
    ("test", "flags"), [*((test, flags) for test in ["check", "state"] for flags in [[], ["--via", "LOCK_URL"]]), ("invariant", ["--via", "LOCK_URL"])]
)
def test_a_lock_that_does_not_expire_is_inconclusive(test: str, flags: list[str], rig: Rig) -> None:
    options = {} if test == "check" else {"check": None, test: rig.shell(test)}
    report = rig.drill("NoComparison", *flags, expire="true", **options)

    assert outcome(report) == "NoTakeover"
    assert report["inconclusive"]["output"] == "another worker holds the lock"


def test_a_sample_does_not_hide_that_the_lock_never_expires(rig: Rig) -> None:
    """An invariant shows no write, so the sample begins anywhere."""
    for seed in "0123":
        options = {"check": None, "invariant": rig.shell("invariant"), "sample": "1", "seed": seed}
        assert outcome(rig.drill("Document", "--via", "LOCK_URL", expire="true", **options)) == "NoTakeover"
        assert outcome(rig.drill("Document", "--via", "LOCK_URL", **options)) == "Passed"


def test_a_copy_that_only_asks_for_the_lock_has_not_taken_over(rig: Rig) -> None:
    rig.environment["LOCK_ATTEMPTS"] = "20"
    assert outcome(rig.drill("NoComparison", "--via", "LOCK_URL", expire="true", check=None, invariant=rig.shell("invariant"))) == "NoTakeover"


@pytest.mark.slow
def test_a_session_lock_has_to_be_ended(rig_on: Callable[[str], Rig]) -> None:
    assert outcome(rig_on("mysql").drill("SessionLock", expire="true", patience="1s")) == "NoTakeover"


def test_a_successor_that_finds_the_work_done_is_no_missing_takeover(rig: Rig) -> None:
    for options in [{"check": rig.shell("one-wrote")}, {"check": None, "invariant": rig.shell("invariant")}]:
        assert outcome(rig.drill("SkipsFinishedWork", "--via", "LOCK_URL", **options)) == "Passed"


def test_the_lease_duration_has_to_outlast_the_lock(rig: Rig) -> None:
    assert outcome(rig.drill("NoComparison", expire=None, lease_duration="10ms")) == "NoTakeover"

    rig.environment["LOCK_MILLISECONDS"] = "200"
    assert outcome(rig.drill("NoComparison", expire=None, lease_duration="300ms")) == "Failed"


def test_a_state_that_cannot_show_a_late_write_is_inconclusive(rig: Rig) -> None:
    assert outcome(rig.drill("WritesTheSameValue", state=rig.shell("state"))) == "StateNotUsable"
    assert outcome(rig.drill("NoComparison", state="echo constant")) == "StateNotUsable"
    assert outcome(rig.drill("Document", state=f"{rig.shell('state')}; date +%N")) == "StateNotUsable"
    assert outcome(rig.drill("SkipsFinishedWork", state=rig.shell("state"))) == "NoOverlap"
    assert outcome(rig.drill("SkipsFinishedWork", state=rig.shell("state"), invariant=rig.shell("invariant"))) == "Passed"


def test_work_that_is_not_reset_is_inconclusive(rig: Rig) -> None:
    rig.answer("GET", ["reset"])
    assert outcome(rig.drill("SkipsFinishedWork", "--via", "LOCK_URL", reset=None, check=None, invariant=rig.shell("invariant"))) == "WorkNotReset"


@pytest.mark.parametrize(
    ("worker", "options", "reason", "advice"),
    [
        (["sh", "-c", "exit 3"], {}, "WorkerFailed", "exited with code 3 without a stall"),
        (["/nonexistent"], {}, "WorkerFailed", "/nonexistent cannot be started"),
        (["sleep", "600"], {"timeout": "1s"}, "WorkerFailed", "pass --work"),
        ("Document", {"reset": "exit 4"}, "CommandFailed", "--reset exited with code 4"),
        ("Document", {"expire": "exit 5"}, "CommandFailed", "--expire exited with code 5"),
        ("Document", {"point": "99"}, "NoTakeover", "from 1 to 2"),
    ],
)
def test_a_failed_command_is_named(worker: str | list[str], options: dict[str, str], reason: str, advice: str, rig: Rig) -> None:
    report = rig.drill(worker, **options)

    assert outcome(report) == reason
    assert advice in report["inconclusive"]["message"]


def test_an_unreachable_server_is_named(rig: Rig) -> None:
    rig.environment["STORE_URL"] = f"redis://127.0.0.1:{servers.free_port()}"
    assert "cannot connect to the server in STORE_URL" in rig.drill("Document")["inconclusive"]["message"]


@pytest.mark.parametrize(("host", "name", "is_explained"), [("127.0.0.2", "IP:127.0.0.2", True), ("localhost", "DNS:localhost", False)])
def test_a_tls_name_that_does_not_match_is_explained(host: str, name: str, is_explained: bool, rig: Rig, tmp_path: Path) -> None:
    key, certificate = tmp_path / "key", tmp_path / "certificate"
    request = ["req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test", "-addext", f"subjectAltName={name}"]
    subprocess.run(["openssl", *request, "-keyout", key, "-out", certificate], check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    service = RecordService(host)
    service.answer = lambda *_: (200, str((tmp_path / "done").touch()))
    service.socket = context.wrap_socket(service.socket, server_side=True, do_handshake_on_connect=False)

    with service.running():
        rig.environment["API"] = f"https://{host}:{service.server_port}"
        worker = ["sh", "-c", f"curl --silent --show-error --noproxy '*' --cacert {certificate} -X PUT $API/a/1/1"]
        report = rig.drill(worker, via="API", reset=f"rm -f {tmp_path}/done", check=f"test -e {tmp_path}/done", point="1")

    assert outcome(report) == ("WorkerFailed" if is_explained else "Passed")
    assert (f"does not match a certificate for {host}" in str(report)) == is_explained
