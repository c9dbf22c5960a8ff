"""Runs the cases of protocol.json through each library. A test reports all of its cases that differ."""

import fixtures
import pytest
from libraries import RELEASE, Libraries, languages
from session import LANGUAGES, MAIN, MYSQL_LANGUAGES, PROTOCOL, REPORT, Run, Session, message, newer
from test_scenarios import Connect, hold

pytestmark = [pytest.mark.everywhere, pytest.mark.parametrize("route", ["direct"])]
access = fixtures.every_server


def encode(text: str) -> str:
    return text.encode().hex()


def test_claims_arrive_unchanged(worker: Session, run: Run) -> None:
    for claim in PROTOCOL["claims"]:
        worker.ok("claim", encode(claim))
        worker.ok("exec", run.insert("case"))
        worker.ok("end")
    assert [claim for _, claim in run.rows()] == PROTOCOL["claims"]


@newer("send any text as a claim")
@pytest.mark.parametrize("access", MAIN)
def test_text_that_is_no_claim_is_rejected(worker: Session) -> None:
    cases = PROTOCOL["invalid_claims"]
    assert {text: worker.attempt("claim", encode(text))[0] for text in cases} == dict.fromkeys(cases, "invalid-claim")


@pytest.mark.parametrize("access", LANGUAGES)
def test_statements_are_sent_or_rejected(worker: Session, run: Run, access: str) -> None:
    def outcome_of(sql: str) -> str:
        outcome, value = worker.attempt("exec-hex", encode(sql))
        return "sent" if outcome == "ok" else "rejected" if "transaction API" in value else value

    variant = "with_sql_transactions" if languages()[LANGUAGES[access]].has_sql_transactions else "outcome"
    cases = [{"sql": case["sql"], "outcome": case.get(variant, case["outcome"])} for case in PROTOCOL["statements"]]
    hold(worker, run)
    assert [case | {"outcome": outcome_of(case["sql"])} for case in cases] == cases


def test_errors_are_mapped(worker: Session, run: Run, access: str) -> None:
    def outcome_of(case: dict[str, str]) -> str:
        text = case["message"].replace("'", "''")
        hold(worker, run)
        if access in MYSQL_LANGUAGES:
            outcome, value = worker.attempt("fail", f"signal sqlstate '{case['sqlstate']}' set mysql_errno = {case['number']}, message_text = '{text}'")
        else:
            outcome, value = worker.attempt("fail", f"do $$ begin raise '{text}' using errcode = '{case['sqlstate']}'; end $$")
        return outcome if case["message"] in value else value

    cases = PROTOCOL["errors"]["mysql" if access in MYSQL_LANGUAGES else "postgres"]
    if RELEASE:
        # Its libraries do not ask whether the claim is current.
        cases = [case | {"outcome": "lost"} if "fences'" in case["message"] else case for case in cases]
    assert [case | {"outcome": outcome_of(case)} for case in cases] == cases


@pytest.mark.parametrize("access", MAIN)
def test_the_test_helper_refuses_only_writes(worker: Session, run: Run) -> None:
    def is_write(sql: str) -> bool | str:
        outcome, value = worker.attempt("exec-hex", encode(sql))
        return {"lost": True, "ok": False}.get(outcome, value)

    worker.ok("lose", REPORT, run.key)
    hold(worker, run)
    assert [case | {"is_write": is_write(case["sql"])} for case in PROTOCOL["writes"]] == PROTOCOL["writes"]


# Each case starts a process.
@pytest.mark.parametrize(
    "case", [pytest.param(case, id=repr(case["value"]), marks=[pytest.mark.slow] if index else []) for index, case in enumerate(PROTOCOL["settings"])]
)
@pytest.mark.parametrize("access", MAIN)
def test_the_values_of_the_setting(connect: Connect, run: Run, access: str, libraries: Libraries, redis_ports: list[int], case: dict[str, str]) -> None:
    with libraries.worker(LANGUAGES[access], {"FENCEDLOCK_FENCING": case["value"], "REDIS_PORTS": str(redis_ports[0])}) as port:
        try:
            value = hold(connect(port=port), run)
        except AssertionError as error:
            value = str(error)
        expected = {"on": f"{REPORT}=", "off": message("off_refused", lock=REPORT), "invalid": message("invalid_setting", value=case["value"])}
        assert expected[case["fencing"]] in value
        assert run.is_locked() == (case["fencing"] == "on")
