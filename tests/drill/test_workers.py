"""The drill finds each defective twin, and passes each correct worker."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest
import stores
from rig import WORKER, Rig, outcome

ANY_STORE = ["redis", "redis_with_tls", "http", "mysql", "postgres", "mongodb"]
WITH_TRANSACTIONS = ["mysql", "postgres", "mongodb"]

CORRECT = {"Document": ANY_STORE, "Transaction": WITH_TRANSACTIONS, "EndedTransaction": ["mysql", "postgres"]}
# The eleven kinds of defects. The first store of each is tested in every run.
TWINS = {
    "NoComparison": ["postgres", "redis", "redis_with_tls", "http", "mysql", "mongodb"],
    "EpochNotStored": ANY_STORE,
    "FindThenUpdate": ["http", "redis", "redis_with_tls", "mysql", "postgres", "mongodb"],
    "Middleware": ANY_STORE,
    "FenceOnlyRead": ["mysql", "postgres"],
    "SessionNotPassed": WITH_TRANSACTIONS,
    "UnfencedProgress": ANY_STORE,
    "UnfencedCompletion": ANY_STORE,
    "UnfencedFailure": ANY_STORE,
    "FetchesCurrentClaim": WITH_TRANSACTIONS,
    "RetriesWithStoredEpoch": ANY_STORE,
}
QUICK = {("Document", "redis"), ("Document", "http"), ("Document", "postgres"), ("Transaction", "mysql")} | {(twin, on[0]) for twin, on in TWINS.items()}


def cases(workers: dict[str, list[str]]) -> list[object]:
    pairs = [(worker, store) for worker, on in workers.items() for store in on]
    return [pytest.param(*pair, marks=[] if pair in QUICK else pytest.mark.slow) for pair in pairs]


@contextmanager
def other_traffic(rig: Rig) -> Iterator[None]:
    """Another client writes a record of its own."""
    store, done = stores.connect(rig.environment["STORE_URL"]), threading.Event()

    def write() -> None:
        while not done.wait(0.02):
            store.write(f"{rig.job}:other", (0, 0))

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


@pytest.mark.parametrize(("worker", "store"), cases(CORRECT))
def test_a_correct_worker_passes_at_every_point(worker: str, store: str, rig_on: Callable[[str], Rig]) -> None:
    rig = rig_on(store)
    with other_traffic(rig):
        report = rig.drill(worker, patience="3s")

    assert outcome(report) == "Passed"
    # A message looks like a further one if its epoch gains a digit under TLS, or if the bytes of MongoDB's time spell a word.
    points = report["points"][: report["messages"]] if store in ("redis_with_tls", "mongodb") else report["points"]
    assert [point["point"] for point in points] == list(range(1, report["messages"] + 1))
    takeovers = {point.get("takeover") for point in report["points"]}
    assert ("Waited" in takeovers) == (worker == "Transaction" and store != "mongodb")


@pytest.mark.parametrize(("twin", "store"), cases(TWINS))
def test_a_twin_fails(twin: str, store: str, rig_on: Callable[[str], Rig]) -> None:
    report = rig_on(store).drill(twin, patience="4s")

    assert outcome(report) == "Failed"
    assert report["class"] == "CorrectnessCritical"


@pytest.mark.parametrize(("worker", "expected"), [("Document", "Passed"), ("FindThenUpdate", "Failed"), ("UnfencedFailure", "Failed")])
def test_the_state_tells_a_worker_from_its_twin(worker: str, expected: str, rig: Rig) -> None:
    assert outcome(rig.drill(worker, state=rig.shell("state"), invariant=rig.shell("invariant"))) == expected


@pytest.mark.parametrize(("worker", "expected"), [("Document", "Passed"), ("NoComparison", "Failed")])
def test_a_copy_that_stalls_before_it_has_the_lock_may_change_the_state(worker: str, expected: str, rig: Rig) -> None:
    report = rig.drill(worker, "--via", "LOCK_URL", state=rig.shell("state"), invariant=rig.shell("invariant"))

    assert outcome(report) == expected
    assert expected == "Failed" or report["points"][0]["data"] == "NotJudged"


def test_the_one_harmful_message_is_found_although_the_numbers_shift(rig: Rig) -> None:
    """After the calibration, each run begins with three heartbeats."""
    script = 'epoch=$(redis-cli -u "$LOCK_URL" get "$JOB:epoch"); HEARTBEATS=$((epoch < 4 ? 0 : 3)) exec "$@"'
    assert outcome(rig.drill(["bash", "-c", script, "bash", *WORKER, "FindThenUpdate"])) == "Failed"


@pytest.mark.parametrize(
    ("worker", "token", "expected"),
    [
        ("SendsAToken", "constant", "Passed"),
        ("SendsATokenUnfenced", "constant", "Failed"),
        ("SendsATokenUnfenced", "longer after three runs", "MessagesUntried"),
        ("SendsATokenUnfenced", "longer in each run", "MessagesUntried"),
    ],
)
def test_no_other_message_stands_in_for_one_with_a_random_word(worker: str, token: str, expected: str, rig: Rig) -> None:
    """The word hides the message, and its neighbours have moved. Only its length can still identify it."""
    rig.environment["TOKEN"] = token
    assert outcome(rig.drill(worker)) == expected


def test_a_sample_needs_the_writes_that_it_knows(rig: Rig) -> None:
    """The calibration sees the write change the data. After that, it has another word and another length in each run."""
    assert outcome(rig.drill("HidesItsWriteLater", sample="2")) == "MessagesUntried"


@pytest.mark.parametrize(
    ("worker", "expected", "is_found"),
    [
        ("Grows", "Passed", True),
        ("GrowsUnfenced", "Failed", True),
        ("GrowsAndShifts", "Passed", True),
        ("GrowsAndShiftsUnfenced", "Failed", True),
        ("GrowsBehindAReadUnfenced", "Failed", False),
    ],
)
def test_no_other_message_stands_in_for_an_encrypted_one(worker: str, expected: str, is_found: bool, rig_on: Callable[[str], Rig]) -> None:
    """If the calibration's last message is not found again, the drill tries its new form as a further point."""
    report = rig_on("redis_with_tls").drill(worker)

    assert outcome(report) == expected
    assert any(point["point"] == report["messages"] and "takeover" in point for point in report["points"]) == is_found


@pytest.mark.parametrize(("worker", "expected"), [("FencedDaemon", "Passed"), ("Daemon", "Failed")])
def test_a_worker_that_never_exits_is_watched_for_the_given_time(worker: str, expected: str, rig: Rig) -> None:
    assert outcome(rig.drill(worker, work="1s", point="2")) == expected


@pytest.mark.slow
@pytest.mark.parametrize(("worker", "expected"), [("Transaction", "Passed"), ("FenceOnlyReadInSnapshot", "Failed")])
def test_a_snapshot_that_only_reads_its_fence_fails(worker: str, expected: str, rig_on: Callable[[str], Rig]) -> None:
    rig = rig_on("mongodb")
    assert outcome(rig.drill(worker, state=rig.shell("state"), invariant=rig.shell("invariant"))) == expected


@pytest.mark.slow
@pytest.mark.parametrize(("worker", "store"), [("Transaction", "mysql"), *(("Document", store) for store in ANY_STORE if store != "mysql")])
def test_a_correct_worker_passes_20_times_with_default_settings(worker: str, store: str, rig_on: Callable[[str], Rig]) -> None:
    rig = rig_on(store)
    with other_traffic(rig):
        for _ in range(20):
            assert outcome(rig.drill(worker)) == "Passed"
