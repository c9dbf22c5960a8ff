"""Each condition of a pass: a defective job that would pass without it, and its correct twin."""

import pytest
from rig import Shop, outcome


def test_a_stale_overwrite_shows_only_with_changed_input(shop: Shop) -> None:
    totals = {"reset": shop.redis("mset :orders 2 :total 0"), "check": shop.equal(":total", ":orders")}
    change = {"fixed_input": None, "change": shop.redis("incr :orders")}

    assert outcome(shop.drill("recount", **totals, fixed_input=None)) == "InputUnchanged"
    assert outcome(shop.drill("recount", **totals, **change)) == "Failed"
    assert outcome(shop.drill("recount", **totals, fixed_input=None, change="true")) == "InputUnchanged"

    result = shop.run("recount_fenced", **totals, **change, output=None)
    assert result.returncode == 0 and "with changed input" in result.stdout and "EfficiencyOnly" not in result.stdout


def test_damage_is_reported_without_a_statement_about_the_input(shop: Shop) -> None:
    assert outcome(shop.drill("pay", fixed_input=None)) == "Failed"


def test_a_check_has_to_fail_before_the_work(shop: Shop) -> None:
    at_most_once = f'test "0$({shop.redis("get :payments")})" -le 1'

    for check in ["true", shop.redis("get :payments"), at_most_once]:
        assert outcome(shop.drill("pay", check=check)) == "CheckCannotFail"
    assert outcome(shop.drill("pay", check=None, invariant=at_most_once)) == "Failed"
    assert outcome(shop.drill("pay_fenced", check=None, invariant=at_most_once)) == "Passed"


@pytest.mark.parametrize(("job", "expected"), [("claim", "Failed"), ("claim_fenced", "Passed")])
def test_a_claim_that_keeps_the_successor_out_is_neither_a_pass_nor_damage(job: str, expected: str, shop: Shop) -> None:
    assert outcome(shop.drill(job)) == "NoTakeover"
    assert outcome(shop.drill(job, expire=shop.redis("del :lock :claim"))) == expected


def test_a_successor_that_only_looks_has_not_taken_over(shop: Shop) -> None:
    at_most_once = {"check": None, "invariant": f'test "0$({shop.redis("get :payments")})" -le 1'}

    for options in [{"successor": " ".join(shop.worker("claim_unless_paid"))}, at_most_once]:
        assert outcome(shop.drill("claim_unless_paid", **options)) == "NoTakeover"


def test_one_pending_item_of_two_is_no_damage(shop: Shop) -> None:
    options = {"reset": shop.redis("del :paid:1 :paid:2 :claim:1 :claim:2"), "check": f'test "$({shop.redis("mget :paid:1 :paid:2")} | xargs)" = "1 1"'}

    assert outcome(shop.drill("two_claims_fenced", **options)) == "WorkUndone"
    assert outcome(shop.drill("two_claims_fenced", **options, expire=shop.redis("del :lock :claim:1 :claim:2"))) == "Passed"


def test_a_check_must_not_read_a_server_that_the_worker_reaches_directly(shop: Shop, lock_url: str) -> None:
    check = f'{shop.defaults()["check"]} && test -n "$(redis-cli -u {lock_url} get {shop.job}:total)"'
    worker = ["bash", "-c", f'exec 3<>/dev/tcp/{lock_url.removeprefix("redis://").replace(":", "/")}; "$@"', "bash", *shop.worker("copy_elsewhere")]

    assert outcome(shop.drill(worker, check=check)) == "RelayBypassed"
    assert outcome(shop.drill("copy_elsewhere", "--via", "LOCK_URL", check=check)) == "Passed"


@pytest.mark.slow
def test_random_words_are_no_further_messages(shop: Shop) -> None:
    report = shop.drill("random_names_fenced")
    assert outcome(report) == "Passed" and len(report["points"]) == report["messages"]


def test_only_an_invariant_tells_lost_work_from_pending_work(shop: Shop) -> None:
    reset = f"{shop.redis('del :payments')} && {shop.redis('set :queue 1')}"
    queued_or_paid = f'test "$({shop.redis("exists :queue :payments")})" = 1'

    assert outcome(shop.drill("dequeue", reset=reset)) == "WorkUndone"
    assert outcome(shop.drill("dequeue", reset=reset, invariant=queued_or_paid)) == "Failed"


def test_a_reset_that_drifts_is_no_damage(shop: Shop) -> None:
    """After the calibration, a payment is left over."""
    drifting = f'{shop.redis("del :payments")} && if [ "$({shop.redis("incr :resets")})" -gt 4 ]; then {shop.redis("set :payments 2")}; fi'
    report = shop.drill("pay_fenced", reset=drifting)

    assert outcome(report) == "WorkNotReset" and "no longer leaves the right data" in report["inconclusive"]["message"]


def test_a_reset_that_stops_giving_work_is_no_pass(shop: Shop) -> None:
    """The first copy then never sends its write, while the second gets work from --change."""
    request = f'if [ "$({shop.redis("incr :resets")})" -le 4 ]; then {shop.redis("set :queue:1 1")}; fi'
    reset = f'{shop.redis("del :total :queue:2")} && {shop.redis("set :orders 1")} && {request}'
    change = f'{shop.redis("incr :orders")} && {shop.redis("set :queue:2 1")}'

    assert outcome(shop.drill("queued", reset=reset, fixed_input=None, change=change, check=shop.equal(":total", ":orders"))) == "WorkNotReset"


@pytest.mark.parametrize("test", ["check", "state"])
def test_an_epoch_that_is_activated_late_shows_when_the_copies_overlap(test: str, shop: Shop) -> None:
    options = {"check": None, "state": shop.redis("get :payments")} if test == "state" else {}

    failure = shop.drill("highest_epoch", **options)["failure"]
    assert [event["actor"] for event in failure["timeline"] if event["what"].startswith("is resumed")] == ["First", "Second"]
    assert "Activate it first" in failure["remedies"][2]

    report = shop.drill("highest_epoch_fenced", **options)
    assert outcome(report) == "Passed" and any(point["overlapped"] for point in report["points"])


@pytest.mark.parametrize(("job", "expected"), [("dated", "Failed"), ("dated_fenced", "Passed")])
def test_the_second_copy_is_held_at_a_write_whose_words_differ_in_each_trial(job: str, expected: str, shop: Shop) -> None:
    assert outcome(shop.drill(job)) == expected


def test_writes_are_tried_first_and_a_failure_ends_the_drill(shop: Shop) -> None:
    report = shop.drill("batch")
    assert [point["point"] for point in report["points"]] == [report["failure"]["point"]] == [103]


def test_a_sample_passes_only_on_request(shop: Shop) -> None:
    report = shop.drill("batch_fenced", time_limit="1ms")
    assert outcome(report) == "MessagesUntried" and "--sample" in report["inconclusive"]["message"]

    def sample(**options: str) -> list[int]:
        shop.environment["ROWS"] = "20"
        report = shop.drill("batch_fenced", sample="9", **options)
        assert outcome(report) == "Passed" and report["isSample"]
        return [point["point"] for point in report["points"]]

    assert sample() == sample() != sample(seed="8")


@pytest.mark.parametrize(("job", "expected"), [("later", "Failed"), ("later_fenced", "Passed")])
def test_a_message_that_only_later_runs_send_is_tried(job: str, expected: str, shop: Shop) -> None:
    options = {"reset": shop.redis("del :payments :bonus"), "invariant": f'test "0$({shop.redis("get :bonus")})" -le 1'}
    report = shop.drill(job, **options)

    assert outcome(report) == expected
    assert report["points"][-1]["point"] > report["messages"]


@pytest.mark.parametrize("test", ["check", "invariant"])
def test_a_worker_behind_a_sentinel_goes_around_the_relay(test: str, shop: Shop, lock_url: str) -> None:
    """Like a Sentinel, another server tells the worker its address."""
    shop.locks.call("set", f"{shop.job}:primary", shop.environment["STORE_URL"])
    shop.environment["SENTINEL_URL"] = lock_url
    options = {"check": None, "invariant": f'test "0$({shop.redis("get :payments")})" -le 1'} if test == "invariant" else {}

    # If its short connection escapes the watch, the drill still finds that no lock is held at its messages.
    assert outcome(shop.drill("pay", via="SENTINEL_URL", **options)) in ("RelayBypassed", "NoTakeover")


@pytest.mark.parametrize(("job", "expected"), [("recount", "Failed"), ("recount_fenced", "Passed")])
def test_a_job_is_stalled_against_another_that_takes_its_lock(job: str, expected: str, shop: Shop) -> None:
    options = {"reset": shop.redis("mset :orders 2 :total 2"), "check": None, "invariant": shop.equal(":total", ":orders")}

    assert outcome(shop.drill(job, **options)) == "Passed"
    assert outcome(shop.drill(job, **options, successor=" ".join(shop.worker("order")))) == expected


@pytest.mark.parametrize(
    ("job", "successor", "expected"),
    [
        ("quick_order", "recount_with_a_token", "Failed"),
        ("quick_order_fenced", "recount_with_a_token", "Passed"),
        ("quick_order", "recount_with_a_growing_token", "Failed"),
        ("quick_order_fenced", "recount_with_a_growing_token", "Passed"),
        ("quick_order", "recount_behind_more_reads", "NoOverlap"),
        ("quick_order_fenced", "recount_behind_more_reads", "NoOverlap"),
    ],
)
def test_a_successor_is_held_at_a_write_that_has_a_random_word(job: str, successor: str, expected: str, shop: Shop) -> None:
    options = {"reset": shop.redis("mset :orders 2 :total 2"), "check": None, "invariant": shop.equal(":total", ":orders")}
    assert outcome(shop.drill(job, **options, successor=" ".join(shop.worker(successor)))) == expected


@pytest.mark.slow
@pytest.mark.parametrize(("job", "expected"), [("quick_order", "Failed"), ("quick_order_fenced", "Passed")])
def test_a_successor_is_held_at_an_encrypted_write_of_the_length_of_its_read(job: str, expected: str, shop_with_tls: Shop) -> None:
    shop = shop_with_tls
    options = {"reset": shop.redis("mset :orders 2 :total 2"), "check": None, "invariant": shop.equal(":total", ":orders")}
    assert outcome(shop.drill(job, **options, successor=" ".join(shop.worker("recount_in_equal_lengths")))) == expected


@pytest.mark.parametrize(("job", "expected"), [("pay", "Failed"), ("pay_fenced", "Passed")])
def test_a_daemon_needs_no_time_for_its_work(job: str, expected: str, shop: Shop) -> None:
    assert outcome(shop.drill([*shop.worker(job), "--serve"], timeout="3s", patience="3s")) == expected


def test_a_former_leader_that_only_polls_for_the_lock_is_ended(shop: Shop) -> None:
    timeline = shop.drill([*shop.worker("pay"), "--lead"], work="2s", timeout="60s")["failure"]["timeline"]

    end = [event["what"] for event in timeline if event["actor"] == "First"][-1]
    assert end.startswith("was terminated, after ") and int(end.split()[3]) < 20
