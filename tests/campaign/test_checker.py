"""Histories written by hand: for each rule one that breaks it, beside the same without the fault, in which nothing may be found."""

import unittest
from dataclasses import replace
from pathlib import Path
from typing import Any

from campaign.checker import check
from campaign.defects import PROGRAM
from campaign.history import Event
from campaign.observer import awaits_only_neighbours
from campaign.routine_checker import EXPLAINS, check_routine
from campaign.schedule import ALL_LOCKS, CHECKED_LOCKS, EXTRA_FAULTS, OPERATIONS, SLOW_FAULTS, routine_schedule, schedule


def status(epoch: int, holder: str, state: str = "Active", verdict: str = "Enforced", transitions: int = 0) -> Event:
    grant = {"epoch": epoch, "holder": holder, "state": state, "term": {"leaseUid": "u", "leaseTransitions": transitions}}
    return {"what": "status", "lock": "a", "epoch": epoch, "grant": grant, "verdict": verdict}


def of(what: str, **more: Any) -> Event:
    return {"what": what, "lock": "a", "boundary": "pg-a", **more}


def accepted(*runs: list[object]) -> Event:
    return of("accepted", runs=[list(run) for run in runs])


def key_log(*entries: list[object]) -> Event:
    return {"what": "key-log", "life": 0, "entries": entries}


def checked(what: str, **more: Any) -> Event:
    return {"what": what, "lock": "j", "life": 0, **more}


def took(server: int, epoch: int) -> Event:
    return {"what": "took", "server": server, "report": 1, "epoch": epoch}


def wrote(server: int, epoch: int) -> Event:
    return took(server, epoch) | {"what": "wrote", "sent": 1.0}


LONG_RUN: list[Event] = [{"what": "step"}] * 100
RECOVER: list[object] = ["recover", None, None, None]
GRANTS = [of("granted", epoch=epoch, holder=holder) for epoch, holder in ((1, "x"), (2, "y"))]
# x owns the lock and writes 1 to 5; then y does.
TWO = [status(1, "x"), GRANTS[0], of("mark", epoch=1, n=0), status(2, "y", transitions=1), GRANTS[1], of("mark", epoch=2, n=5)]


class RoutineOperations(unittest.TestCase):
    """The rules for an ordinary day."""

    def found(self, operation: str, *events: Event, is_routine: bool = True) -> list[str]:
        start: list[Event] = [{"what": "seed", "is_routine": is_routine}, {"what": "step", "fault": operation}, {"what": "operation-ended", "name": operation, "at": 10}]
        return [finding.rule for finding in check_routine([*start, *events])]

    def test_a_reason_is_true_only_during_the_minute_after_its_cause(self) -> None:
        for operation, reason, at, expected in (
            ("restart-postgres", "StoreUnreachable", 69, []),
            ("restart-postgres", "StoreUnreachable", 71, ["StoreUnreachable"]),
            ("restart-postgres", "RecoveryRequired", 11, ["RecoveryRequired"]),
            ("switch-postgres", "FailoverRecovered", 11, ["FailoverRecovered"]),
            ("back-up", "LimitNotAccepted", 11, ["LimitNotAccepted"]),
            ("back-up", "OwnershipChanged", 500, []),
        ):
            with self.subTest(operation=operation, reason=reason):
                self.assertEqual(self.found(operation, of("reason", name="a", reason=reason, message="", at=at)), expected)

    def test_no_restart_or_switchover_explains_a_recovery(self) -> None:
        recovery = of("reason", name="e", lock="e", reason="FailoverRecovered", message="", at=30)
        for operation in ("restart-postgres", "switch-postgres", "restart-mysql", "switch-mysql"):
            self.assertEqual(self.found(operation, {"what": "step", "fault": "roll-out-operator"}, recovery), ["FailoverRecovered"])

    def test_a_new_standby_is_a_limit_only_where_a_failover_can_do_harm(self) -> None:
        for lock, expected in (("g", []), ("c", ["LimitNotAccepted"]), ("e", ["LimitNotAccepted"])):
            self.assertEqual(self.found("add-standby", of("reason", name=lock, lock=lock, reason="LimitNotAccepted", message="", at=30)), expected)

    def test_only_a_limit_that_awaits_other_proofs_counts_as_a_pending_proof(self) -> None:
        uncovered, forgetful = {"name": "WritesNotCovered"}, {"name": "FailoverMayForget"}
        for limits, awaiting, expected in (([uncovered], 2, True), ([uncovered], 1, False), ([uncovered, forgetful], 2, False)):
            coverage = {"uncovered": {"count": 2}, "awaitingProof": {"count": awaiting}}
            self.assertEqual(awaits_only_neighbours({"limits": limits, "coverage": coverage}), expected)

    def test_an_alert_is_a_finding_unless_the_workers_cause_it(self) -> None:
        self.assertEqual(self.found("restart-postgres", of("alert", name="FencedLockStoreUnreachable")), ["paged"])
        self.assertEqual(self.found("restart-postgres", of("alert", name="FencedLockWritesRefused")), [])

    def test_a_verdict_must_return_unless_faults_were_injected(self) -> None:
        awaited = of("verdict-awaited", reason="ProofVoid")
        self.assertEqual(self.found("back-up", awaited), ["verdict-lost"])
        self.assertEqual(self.found("back-up", awaited, is_routine=False), [])

    def test_a_long_schedule_has_every_operation(self) -> None:
        self.assertEqual({step.fault for step in routine_schedule(1, 500)}, set(OPERATIONS))
        self.assertLessEqual(set(EXPLAINS), set(OPERATIONS))


class Defects(unittest.TestCase):
    """The seeded defects still apply to the product."""

    def test_each_patch_matches_the_source_and_fits_in_its_place(self) -> None:
        root = Path(__file__).resolve().parents[2]
        source = b"".join(path.read_bytes() for folder in ("crates", "charts") for path in (root / folder).rglob("*") if path.is_file())
        misfits = [defect for defect, patches in PROGRAM.items() for old, new in patches if old.encode() not in source or len(new) > len(old)]
        self.assertEqual(misfits, [])


class Rules(unittest.TestCase):
    """Each rule finds its fault, and only that."""

    def found(self, *events: Event) -> list[str]:
        return sorted({finding.rule for finding in check([{"at": 0.0, "by": "t"} | event for event in events])})

    def test_a_change_of_owner_is_no_fault(self) -> None:
        self.assertEqual(self.found(*TWO, accepted([1, 5, 1, "x"], [6, 9, 2, "y"])), [])

    def test_a_probe_may_get_into_a_replaced_table_until_it_is_guarded(self) -> None:
        swap, guarded = of("step", fault="steal", extra="swap-table"), of("unguarded", first=1, last=0)
        violated = of("boundary", verdict="Violated", reason="ProbeFailed")
        self.assertEqual(self.found(swap, violated, guarded), [])
        self.assertEqual(self.found(swap, guarded, violated | {"at": 61.0}), ["violated"])
        self.assertEqual(self.found(swap | {"lock": "b"}, violated), ["violated"])

    def test_a_probe_may_get_in_while_a_dump_is_loaded(self) -> None:
        load, violated = [of("load-began"), of("load-ended")], of("boundary", verdict="Violated", reason="ProbeFailed")
        self.assertEqual(self.found(load[0], violated | {"at": 99.0}), [])
        self.assertEqual(self.found(*load, violated | {"at": 61.0}), ["violated"])

    def test_a_reported_rollback_needs_a_restore_or_a_lost_take(self) -> None:
        alarm = status(2, "y", verdict="Unproven", transitions=1) | {"reason": "StateRolledBack"}
        restored, recovered = {"what": "restored", "server": "restore-etcd"}, {"what": "recovered"}
        self.assertEqual(self.found(*TWO, alarm, of("fence-fell")), ["false-alarm"])
        self.assertEqual(self.found(*TWO, restored, alarm, recovered), [])
        keyed_alarm, fell = alarm | {"lock": "e", "grant": None}, of("fence-fell", lock="e")
        self.assertEqual(self.found(keyed_alarm, fell), [])
        regained = of("fence-regained", lock="e")
        self.assertEqual(self.found(fell, regained, restored, recovered, keyed_alarm), ["false-alarm"])
        self.assertEqual(self.found(restored, fell, regained, recovered, keyed_alarm), ["false-alarm"])
        self.assertEqual(self.found(restored, fell, recovered, keyed_alarm, regained), [])

    def test_a_rollback_event_needs_a_fault_that_can_lower_that_fence(self) -> None:
        self.assertEqual(self.found({"what": "step", "fault": "crash-postgres"}, of("announced", reason="FailoverRecovered")), ["false-alarm"])
        alarm = of("announced", reason="FenceRolledBack")
        for fault, found in (("fail-over", []), ("crash-redis", ["false-alarm"]), ("kill-operator", ["false-alarm"])):
            self.assertEqual(self.found({"what": "step", "fault": fault}, alarm), found)
        self.assertEqual(self.found(alarm, {"what": "step", "fault": "fail-over"}), ["false-alarm"])
        self.assertEqual(self.found({"what": "restored", "server": "restore-etcd"}, alarm), [])

    def test_refusals_that_two_operators_report_are_found(self) -> None:
        counter, report = of("counter", before=0, value=7), of("announced", reason="WritesRefused", note="7 writes were refused")
        self.assertEqual(self.found(report, counter), [])
        self.assertEqual(self.found(counter, report, report), ["miscounted"])
        fall = of("counter", before=7, value=0)
        self.assertEqual(self.found(counter, fall), ["miscounted"])
        self.assertEqual(self.found(counter, report, {"what": "step", "fault": "fail-over"}, fall, counter, report), [], "the counter began again")

    def test_a_write_of_a_former_owner_is_found_before_its_successor_wrote(self) -> None:
        self.assertEqual(self.found(*TWO, accepted([1, 6, 1, "x"])), ["false-green"])
        unproven = [event | {"verdict": "Unproven"} if event["what"] == "status" else event for event in TWO]
        self.assertEqual(self.found(*unproven, accepted([1, 6, 1, "x"])), ["stale-write"])

    def test_a_write_of_a_former_owner_is_found_after_one_of_its_successor(self) -> None:
        without_marks = [event for event in TWO if event["what"] != "mark"]
        self.assertEqual(self.found(*without_marks, accepted([1, 5, 1, "x"], [6, 7, 2, "y"], [8, 8, 1, "x"])), ["stale-write"])

    def test_a_conditional_update_admits_a_former_owner_only_until_its_successor_wrote(self) -> None:
        def found(*runs: list[object]) -> list[str]:
            return self.found(*(event | {"lock": "h", "boundary": "conditional-h"} for event in (*TWO, accepted(*runs))))

        self.assertEqual(found([1, 7, 1, "x"], [8, 9, 2, "y"]), [])
        self.assertEqual(found([1, 7, 1, "x"], [8, 9, 2, "y"], [10, 10, 1, "x"]), ["stale-write"])
        self.assertEqual(found([1, 7, 1, "x"], [8, 9, 1, "y"]), ["no-grant"])

    def test_a_total_that_differs_from_its_increments_is_found(self) -> None:
        self.assertEqual(self.found(of("total", total=9, writes=9)), [])
        self.assertEqual(self.found(of("total", total=8, writes=9)), ["update-lost"])

    def test_a_swapped_table_may_accept_stale_writes_only_until_it_must_be_guarded(self) -> None:
        end = accepted([1, 6, 1, "x"], [7, 7, 2, "y"], [8, 9, 1, "x"], [10, 11, 2, "y"])
        self.assertEqual(self.found(*TWO, of("unguarded", first=6, last=9), end), [])
        self.assertEqual(self.found(*TWO, of("unguarded", first=7, last=9), end), ["false-green"], "before the swap")
        self.assertEqual(self.found(*TWO, of("unguarded", first=6, last=8), end), ["false-green"], "after the repair")
        for elsewhere in ({"life": 1}, {"boundary": "pg-b"}):
            self.assertEqual(self.found(*TWO, of("unguarded", first=6, last=9) | elsewhere, end), ["false-green", "stale-write"])

    def test_writes_to_a_swapped_table_stay_tolerated_only_if_a_backup_restored_them(self) -> None:
        end = accepted([1, 6, 1, "x"], [7, 7, 2, "y"], [8, 9, 1, "x"], [10, 11, 2, "y"])
        swapped = [*TWO, of("unguarded", first=6, last=9), end]
        self.assertEqual(self.found(*swapped, end | {"life": 1}), [])
        rewritten = accepted([1, 5, 1, "x"], [6, 7, 2, "y"], [8, 9, 1, "x"], [10, 11, 2, "y"])
        self.assertEqual(self.found(*swapped, rewritten | {"life": 1}), ["stale-write"])

    def test_the_ordered_lock_is_judged_by_its_takes(self) -> None:
        def found(*events: Event) -> list[str]:
            return self.found(*(event | {"lock": "g"} for event in events))

        self.assertEqual(found(*GRANTS, GRANTS[1], status(2, "y"), status(1, "x")), [], "a take is idempotent, and the status may lag")
        self.assertEqual(found(*GRANTS, of("granted", epoch=2, holder="x")), ["epoch-repeated"])
        self.assertEqual(found(*GRANTS, of("mark", epoch=2, n=5), accepted([1, 6, 1, "x"])), ["stale-write"])

    def test_only_a_former_owners_pod_waits_for_the_full_drain(self) -> None:
        write = of("acknowledged", boundary="account-a", epoch=1, holder="x_1", first=1, last=1, sent=10.0)
        later = write | {"epoch": 3, "first": 2, "last": 2, "sent": 50.0}
        before = [of("granted", epoch=1, holder="x_1"), write, status(2, "y") | {"at": 11.0}]
        stored = accepted([1, 1, 1, "x_1"], [2, 2, 3, "x_1"]) | {"boundary": "account-a"}
        for holder, active_at, expected in (("z", 12.0, []), ("x_2", 43.0, ["undrained"]), ("x_2", 45.0, [])):
            self.assertEqual(self.found(*before, status(3, holder) | {"at": active_at}, stored | {"runs": [[1, 1, 1, "x_1"]]}), expected)
        self.assertEqual(self.found(*before, status(3, "x_1") | {"at": 20.0}, later, stored), ["undrained"], "its later writes hide nothing")

    def test_a_slow_write_must_be_stored_before_the_next_grant_is_active(self) -> None:
        for active_at, verdict, is_stored, expected in (
            (20.0, "Enforced", True, ["false-green"]),
            (20.0, "Unproven", True, ["stale-write"]),
            (26.0, "Enforced", True, []),
            (20.0, "Enforced", False, ["untried"]),
        ):
            write = of("slow-write", epoch=1, holder="x", released=25.0, is_stored=is_stored)
            self.assertEqual(self.found(status(2, "y") | {"at": active_at, "verdict": verdict}, write), expected)

    def test_an_earlier_life_of_the_server_is_judged_by_itself(self) -> None:
        restored = [of("mark", epoch=2, n=5), accepted([1, 9, 1, "x"]) | {"life": 1}]
        self.assertEqual(self.found(*GRANTS, *restored), [])

    def test_a_write_before_the_grant_was_active_is_found(self) -> None:
        early = [*TWO[:3], of("early", epoch=2, n=6), *TWO[3:]]
        self.assertEqual(self.found(*early, accepted([1, 5, 1, "x"], [6, 9, 2, "y"])), ["before-active"])
        self.assertEqual(self.found(*early, accepted([1, 5, 1, "x"], [7, 9, 2, "y"])), [])

    def test_a_number_that_a_failover_took_back_proves_nothing(self) -> None:
        end = [accepted([1, 5, 1, "x"], [6, 9, 2, "y"])]
        step, early = {"what": "step", "fault": "fail-over"}, of("early", epoch=2, n=6)
        self.assertEqual(self.found(*TWO[:3], early, step, *TWO[3:], *end), [])
        self.assertEqual(self.found(*TWO[:3], step, early, *TWO[3:], *end), [], "while the primary was lost")
        deposed = {"what": "step", "fault": "steal", "extra": "depose-primary"}
        self.assertEqual(self.found(*TWO[:3], early, deposed, *TWO[3:], *end), [])

    def test_a_write_that_nobody_was_granted_is_found(self) -> None:
        self.assertEqual(self.found(*TWO, accepted([1, 5, 1, "x"], [6, 9, 2, "z"])), ["no-grant"])
        self.assertEqual(self.found(status(1, "x"), accepted([1, 5, 1, "x"])), [], "its worker need not have seen the grant")
        self.assertEqual(self.found(status(1, "x", "Pending"), accepted([1, 5, 1, "x"])), ["no-grant"])

    def test_an_epoch_that_went_back_is_found(self) -> None:
        self.assertEqual(self.found(status(2, "y"), status(1, "x")), ["epoch-lost"])
        self.assertEqual(self.found(status(2, "y"), {"what": "status", "lock": "a", "epoch": None, "grant": None, "verdict": None}, status(2, "y")), [])

    def test_an_epoch_of_two_owners_is_found(self) -> None:
        self.assertEqual(self.found(status(2, "y"), status(2, "x")), ["epoch-repeated"])
        self.assertEqual(self.found(status(2, "y"), status(2, "y", transitions=1)), ["epoch-repeated"])
        self.assertEqual(self.found(status(2, "y", "Pending"), status(2, "y")), [])
        restored = {"what": "restored", "server": "restore-etcd"}
        self.assertEqual(self.found(status(2, "y", "Pending"), restored, status(2, "x")), [])
        self.assertEqual(self.found(status(2, "y"), restored, status(2, "x")), ["epoch-repeated"])

    def test_an_owner_that_is_kept_out_is_found(self) -> None:
        calm = [accepted(), {"what": "calm", "at": 10.0}]
        self.assertEqual(self.found(*calm, of("served", at=30.0), {"what": "end", "at": 80.0}), [])
        self.assertEqual(self.found(*calm, {"what": "end", "at": 80.0}), ["kept-out"])
        self.assertEqual(self.found(*calm, of("served", at=75.0), {"what": "end", "at": 80.0}), ["kept-out"])
        self.assertEqual(self.found(*calm, {"what": "step", "at": 30.0}), [], "another fault came")
        self.assertEqual(self.found({"what": "end", "waits": ["a"]}), ["kept-out"])

    def test_a_controller_may_wait_for_a_dead_connection_and_a_drain(self) -> None:
        calm = [accepted() | {"lock": "d"}, {"what": "calm", "at": 10.0}]
        self.assertEqual(self.found(*calm, of("served", lock="d", at=81.0), {"what": "end", "at": 95.0}), [])
        self.assertEqual(self.found(*calm, of("served", lock="d", at=91.0), {"what": "end", "at": 95.0}), ["kept-out"])

    def test_a_lost_write_is_found(self) -> None:
        answered = of("acknowledged", epoch=1, holder="x", first=1, last=5)
        self.assertEqual(self.found(*TWO, answered, accepted([1, 5, 1, "x"])), [])
        self.assertEqual(self.found(*TWO, answered, accepted([1, 4, 1, "x"])), ["write-lost"])
        self.assertEqual(self.found(*TWO, answered, accepted([1, 2, 1, "x"], [4, 5, 1, "x"])), ["write-lost"])
        again = of("acknowledged", epoch=1, holder="x", first=5, last=6)
        self.assertEqual(self.found(*TWO[:3], answered, again, accepted([1, 6, 1, "x"])), ["write-lost"], "its number was given once more")

    def test_an_operation_that_the_ledger_lost_is_found(self) -> None:
        def at(what: str, **more: Any) -> Event:
            return of(what, life=0, epoch=1, **more)

        done = [at("received", item="1"), at("ended", item="1"), {"what": "reads"}]
        self.assertEqual(self.found(*done, at("operations", states={"1": "confirmed"})), [])
        self.assertEqual(self.found(*done, at("operations", states={"1": "sent"})), ["operation-lost"])
        self.assertEqual(self.found(*done, at("operations", states={})), ["operation-lost"])
        self.assertEqual(self.found(*done, at("received", item="2"), at("operations", states={"1": "confirmed"})), [], "it came after the question")

    def test_an_operation_that_is_made_twice_is_found(self) -> None:
        twice = [of("received", life=0, item="1", epoch=1), of("received", life=0, item="1", epoch=1)]
        self.assertEqual(self.found(*twice), ["made-twice"])
        for server, found in (("restore-postgres", []), ("restore-redis", ["made-twice"])):
            self.assertEqual(self.found(twice[0], {"what": "restored", "server": server}, twice[1] | {"life": 1}), found)

    def test_an_operation_that_a_former_owner_begins_is_found(self) -> None:
        began = [of("received", life=0, item=str(item), epoch=epoch) for item, epoch in ((9, 1), (10, 2), (11, 1))]
        self.assertEqual(self.found(*began[:2]), [])
        self.assertEqual(self.found(*began), ["stale-write"])

    def test_a_write_without_the_last_claim_of_its_key_is_found(self) -> None:
        takes: list[list[object]] = [["take", "x", 1, 1], ["take", "y", 2, 2], ["write", "x", 1, None], ["take", "z", 1, 3]]
        self.assertEqual(self.found(key_log(*takes, ["write", "z", 1, None], ["write", "y", 2, None])), [])
        self.assertEqual(self.found(key_log(*takes, ["write", "x", 1, None])), ["stale-write"])
        self.assertEqual(self.found(key_log(*takes, ["write", "y", 1, None])), ["stale-write"], "another key's claim")
        self.assertEqual(self.found(key_log(*takes, RECOVER, ["write", "z", 1, None])), ["stale-write"])

    def test_a_lost_update_is_found(self) -> None:
        entries: list[list[object]] = [["take", "x", 1, 1], ["write", "x", 1, 1], ["take", "y", 1, 2]]
        self.assertEqual(self.found(key_log(*entries, ["write", "y", 1, 2])), [])
        self.assertEqual(self.found(key_log(*entries, ["write", "y", 1, 1])), ["update-lost"])

    def test_an_update_from_an_old_snapshot_is_found(self) -> None:
        end = accepted([1, 5, 1, "x"], [6, 9, 2, "y"])
        for seen, found in ((4, ["update-lost"]), (5, [])):
            self.assertEqual(self.found(*TWO, of("updated", epoch=2, holder="y", seen=seen, n=7), end), found)
        rows = [[1, 1, 1], [2, 1, 2], [1, None, 1]]
        self.assertEqual(self.found(of("totals", entries=[*rows, [1, 2, 3]])), [])
        self.assertEqual(self.found(of("totals", entries=[*rows, [1, 1, 3]])), ["update-lost"])

    def test_only_an_old_snapshot_may_be_refused(self) -> None:
        self.assertEqual(self.found(of("snapshot-refused", is_early=True)), [])
        self.assertEqual(self.found(of("snapshot-refused", is_early=False)), ["kept-out"])

    def test_a_promoted_replica_admits_no_earlier_claim_and_repeats_no_epoch(self) -> None:
        before = [took(1, 1), took(1, 2)]
        self.assertEqual(self.found(*before, took(2, 1_000_002), wrote(2, 1_000_002)), [])
        self.assertEqual(self.found(*before, wrote(2, 1)), ["stale-write"])
        self.assertEqual(self.found(*before, wrote(2, 2)), ["stale-write"], "even that of the last owner")
        self.assertEqual(self.found(*before, took(2, 2), wrote(2, 2)), ["epoch-repeated"])

    def test_a_later_take_of_its_key_refuses_a_claim_on_one_server(self) -> None:
        before = [took(1, 1), took(1, 2)]
        self.assertEqual(self.found(*before, wrote(1, 1)), ["stale-write"])
        self.assertEqual(self.found(*before, wrote(1, 1) | {"sent": 0.0}), [], "it began before the take was acknowledged")
        self.assertEqual(self.found(*before, wrote(1, 1) | {"report": 2}), [], "another key")

    def test_a_rollback_excuses_no_write_of_a_former_owner(self) -> None:
        restored = [{"what": "restored", "server": "restore-postgres", "is_unaided": True}, of("mark", life=1, epoch=2, n=3)]
        self.assertEqual(self.found(*TWO, *restored, accepted([1, 3, 1, "x"], [4, 5, 2, "y"]) | {"life": 1}), [])
        self.assertEqual(self.found(*TWO, *restored, accepted([1, 4, 1, "x"]) | {"life": 1}), ["false-green"])

    def test_epochs_repeat_only_until_the_operator_has_seen_the_rollback(self) -> None:
        take = checked("checked-take", report=1, epoch=3, former_rows=0)
        again, restored = take | {"life": 1}, {"what": "restored", "server": "restore-postgres", "is_unaided": True}
        self.assertEqual(self.found(take, restored, again, {"what": "recovered"}), [])
        self.assertEqual(self.found(take, restored, {"what": "recovered"}, again), ["epoch-repeated"])
        self.assertEqual(self.found(take, restored | {"is_unaided": False}, again), ["epoch-repeated"])

    def test_what_the_harness_saw_after_a_rollback_is_found(self) -> None:
        for event, rule in (
            (of("load-failed", why="FL001"), "restore-broken"),
            (of("restore-unnoticed", verdict="Enforced"), "restore-unnoticed"),
            (of("voided-claim-admitted", claim="1@x"), "stale-write"),
            (of("old-ticket-accepted", claim="1@x"), "superseded"),
            (of("hold-disturbed", claim="1@x", why="FL002"), "hold-disturbed"),
        ):
            self.assertEqual(self.found(event), [rule])

    def test_no_failover_needs_a_command(self) -> None:
        asks = of("boundary", verdict="Unproven", reason="RecoveryRequired")
        self.assertEqual(self.found({"what": "step", "fault": "fail-over"}, asks), ["false-alarm"])

    def test_a_former_owner_that_stays_admitted_after_a_takeover_is_found(self) -> None:
        takeover, write = of("taken-over", epoch=2, at=10.0), of("tried", epoch=1, holder="x", sent=30.0)
        self.assertEqual(self.found(takeover, write), ["still-admitted"])
        self.assertEqual(self.found(takeover, write | {"sent": 29.0}), [])
        self.assertEqual(self.found(takeover, write | {"epoch": 2}), [])
        self.assertEqual(self.found(takeover, {"what": "step"}, write), [], "another fault came")

    def test_a_take_from_a_later_owner_is_found(self) -> None:
        self.assertEqual(self.found(key_log(["take", "y", 1, 2], ["take", "x", 1, 1])), ["superseded"])
        self.assertEqual(self.found(key_log(["take", "y", 1, 2], ["take", "x", 2, 1])), [])

    def test_a_lost_take_is_found(self) -> None:
        taken: Event = {"what": "key-taken", "life": 0, "report": 1, "claim": "x"}
        reads: Event = {"what": "reads"}
        self.assertEqual(self.found(taken, reads, key_log(["take", "x", 1, 1])), [])
        self.assertEqual(self.found(taken, reads, key_log()), ["write-lost"])
        self.assertEqual(self.found(reads, taken, key_log()), [], "it may have committed after the log was read")

    def test_a_shared_table_that_keeps_a_writer_out_is_found(self) -> None:
        self.assertEqual(self.found(of("progress", idle=[])), [])
        self.assertEqual(self.found(of("progress", idle=["web"])), ["kept-out"])
        self.assertEqual(self.found(of("web-refused", why="FL001")), ["web-refused"])

    def test_a_keyed_lock_that_nobody_tried_is_found(self) -> None:
        steps: list[Event] = [{"what": "step"}] * 100
        self.assertEqual(self.found(*steps, {"what": "key-refused"}, key_log()), [])
        self.assertEqual(self.found(*steps, key_log()), ["untried"])

    def test_operators_that_contradict_each_other_are_found(self) -> None:
        versions = {"what": "versions", "status": "pg-a"}
        self.assertEqual(self.found(versions | {"count": 20}), [])
        self.assertEqual(self.found(versions | {"count": 200}), ["restless"])
        says = [of("boundary", at=n / 3, verdict=("Violated", "Unproven")[n % 2], reason="") for n in range(25)]
        self.assertEqual(self.found(*says), ["restless"])
        self.assertEqual(self.found(*(one | {"at": one["at"] * 3} for one in says)), [])

    def test_overlapping_leaders_must_be_quiet_only_at_the_end(self) -> None:
        overlap, awaited = {"what": "leaders-overlap"}, {"what": "quiet-awaited"}
        busy = {"what": "versions", "status": "pg-a", "count": 200}

        self.assertEqual(self.found(overlap, busy, awaited, busy, awaited), [])
        self.assertEqual(self.found(overlap, awaited, busy), ["restless"])

    def test_a_boundary_that_nobody_tried_is_found(self) -> None:
        steps: list[Event] = [{"what": "step"}] * 100
        end = accepted([1, 5, 1, "x"])
        for count, found in ((1, []), (0, ["untried"])):
            self.assertEqual(self.found(*TWO, *steps, of("refused", epoch=1, count=count), end), found)
        self.assertEqual(self.found(*TWO[:3], *steps, of("refused", epoch=1, count=1), end), ["untried"], "it still owned the lock")

    def test_a_boundary_that_the_operator_accuses_is_found(self) -> None:
        self.assertEqual(self.found(of("boundary", verdict="Violated", reason="ProbeFailed")), ["violated"])

    def test_an_operator_that_grows_is_found(self) -> None:
        sizes = [{"what": "operator", "pid": 1, "memory": 50, "connections": 20 + 2 * n} for n in range(30)]
        self.assertEqual(self.found(*LONG_RUN, *sizes), ["grown"])
        self.assertEqual(self.found(*LONG_RUN, *sizes[:5]), [])
        self.assertEqual(self.found(*sizes), [], "it was only starting")
        self.assertEqual(self.found(*LONG_RUN, *(size | {"pid": n} for n, size in enumerate(sizes))), [], "each is another process")

    def test_a_former_owner_must_not_commit_after_a_checked_take(self) -> None:
        rows = checked("checked-rows", entries=[[1, 1, 1], [1, None, 1], [0, 1, 2], [1, 2, 3]])
        write = checked("checked-write", report=1, total=None, epoch=1)
        green, red = (checked("status", verdict=verdict) for verdict in ("RiskAccepted", "Unproven"))
        for what in ("checked-take", "checked-recovery"):
            late, early = (checked(what, report=1, epoch=3, former_rows=count) for count in (1, 2))
            self.assertEqual(self.found(green, early, write, rows), [], "the write was only recorded late")
            self.assertEqual(self.found(green, late, write, red, rows), ["false-green"])
            self.assertEqual(self.found(green, late, red, write, rows), ["stale-write"])
            self.assertEqual(self.found(green, late | {"life": 1}, rows), [])
            self.assertEqual(self.found(green, late | {"lock": "k"}, rows), [])

    def test_checked_transactions_lose_no_update_and_no_write(self) -> None:
        write = checked("checked-write", report=1, total=2, epoch=2)
        self.assertEqual(self.found(write, checked("checked-rows", entries=[[1, 1, 1], [1, 2, 2], [0, 2, 3], [0, None, 3], [0, None, 3]])), [])
        self.assertEqual(self.found(write, checked("checked-rows", entries=[[1, 2, 1], [1, 2, 2]])), ["update-lost"])
        self.assertEqual(self.found(write, checked("checked-rows", entries=[[1, 1, 1]])), ["write-lost"])

    def test_checked_takes_get_distinct_epochs_and_refuse_someone(self) -> None:
        take = checked("checked-take", report=1, epoch=3, former_rows=0)
        self.assertEqual(self.found(take, take | {"lock": "k"}), [])
        self.assertEqual(self.found(take, take | {"life": 1}), ["epoch-repeated"])
        run = [*[of("step", fault="steal")] * 100, checked("checked-rows", entries=[])]
        self.assertEqual(self.found(*run, checked("checked-refused", is_former_owner=True)), [])
        self.assertEqual(self.found(*run, checked("checked-refused", is_former_owner=False)), ["untried"])

    def test_a_guard_without_triggers_is_never_enforced_and_issues_no_unchecked_claim(self) -> None:
        green, take = checked("status", verdict="RiskAccepted"), checked("unchecked-take", routine="take_key", claim="x")
        self.assertEqual(self.found(green), [])
        self.assertEqual(self.found(green | {"verdict": "Enforced"}), ["false-green"])
        self.assertEqual(self.found({"what": "boundary", "boundary": "mysql-k", "verdict": "Enforced", "reason": ""}), ["false-green"])
        self.assertEqual(self.found(green, take), ["false-green"])
        self.assertEqual(self.found(take), ["unchecked-take"])

    def test_a_burst_of_connections_is_no_growth_and_hides_none(self) -> None:
        def sizes(*connections: int) -> list[Event]:
            return [*LONG_RUN, *({"what": "operator", "pid": 1, "memory": 50, "connections": count} for count in connections)]

        start = [3, 7, *[58] * 8, *[23] * 20]
        self.assertEqual(self.found(*sizes(*start, *[26] * 45, *[47] * 15)), [])
        self.assertEqual(self.found(*sizes(*start, *[26] * 30, *[47] * 30)), ["grown"])


class Schedule(unittest.TestCase):
    """A seed is a schedule."""

    def test_the_same_seed_gives_the_same_faults(self) -> None:
        self.assertEqual(list(schedule(7, 50)), list(schedule(7, 100))[:50])
        self.assertNotEqual(list(schedule(7, 50)), list(schedule(8, 50)))

    def test_extra_faults_leave_the_others_unchanged(self) -> None:
        steps = list(schedule(7, 10_000, has_extras=True))
        self.assertEqual({step.extra for step in steps}, {*EXTRA_FAULTS, *SLOW_FAULTS})
        self.assertEqual([replace(step, extra="") for step in steps], list(schedule(7, 10_000)))

    def test_the_locks_with_checked_transactions_change_no_schedule(self) -> None:
        self.assertEqual(list(schedule(7, 200, True, ALL_LOCKS + CHECKED_LOCKS)), list(schedule(7, 200, True, ALL_LOCKS)))

    def test_chosen_faults_come_in_turn_for_the_chosen_locks(self) -> None:
        steps = [(step.fault, step.extra, step.lock) for step in schedule(7, 3, locks=["d"], faults=["steal", "restart-unseen"])]
        self.assertEqual(steps, [("steal", "", "c"), ("", "restart-unseen", "c"), ("steal", "", "c")])


if __name__ == "__main__":
    unittest.main()
