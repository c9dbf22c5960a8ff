"""The call that receives a forwarded claim, in each library, and the code of docs/forwarding.md."""

import re
import textwrap
import uuid

import fixtures
import pytest
from libraries import Libraries
from servers import ROOT, Postgres
from session import EVERY_GUARD, LANGUAGES, MAIN, PROTOCOL, REPORT, MySqlRun, Run, Session, message, newer
from test_protocol import encode
from test_python import run_program
from test_scenarios import Connect, hold

direct = pytest.mark.parametrize("route", ["direct"])
checked = pytest.mark.parametrize("guard", ["checked"])
PROBLEMS = ["missing", "more than one line", "of another lock", "incomplete"]

access = fixtures.every_server


def receive(service: Session, guard: str, claim: str | None) -> str:
    """Returns "accepted", and leaves the service in the claim's block, or the problem that its error names."""
    outcome, value = service.attempt("forwarded", REPORT, guard, *([] if claim is None else [encode(claim)]))
    if outcome == "ok":
        return "accepted"
    assert outcome == "invalid-claim", value
    assert "@" not in value, "the message must not repeat the claim"
    return next((problem for problem in PROBLEMS if message("invalid_claim", lock=REPORT, problem=problem) in value), value)


def assert_no_write_succeeds(service: Session, run: Run) -> None:
    """The failure may already come when the transaction begins."""
    assert service.attempt("exec", run.insert("autocommit"))[0] != "ok"
    if service.attempt("begin")[0] == "ok":
        assert service.attempt("exec", run.insert("transaction"))[0] != "ok"
        service.attempt("commit")


@direct
@checked
@pytest.mark.core
@pytest.mark.parametrize("access", MAIN)
def test_claims_are_accepted_or_rejected(worker: Session) -> None:
    def outcome_of(guard: str, claim: str | None) -> str:
        if (outcome := receive(worker, guard, claim)) == "accepted":
            worker.ok("end")
        return outcome

    cases = PROTOCOL["forwarded_claims"]
    assert [case | {guard: outcome_of(guard, case["claim"]) for guard in ["checked", "triggers"]} for case in cases] == cases


@pytest.mark.everywhere
@pytest.mark.parametrize("guard", EVERY_GUARD)
def test_only_the_owners_forwarded_claim_writes(connect: Connect, run: Run, guard: str) -> None:
    sender, service = connect(), connect()
    claim = hold(sender, run)
    assert receive(service, guard, claim) == "accepted"
    service.ok("exec", run.insert("timely"))
    service.ok("end")
    service.ok("exec", run.insert("unrelated"))

    run.take()
    assert receive(service, guard, claim) == "accepted"
    assert run.REFUSAL in service.lost("exec", run.insert("late"))
    assert run.rows() == [("timely", claim), ("unrelated", "")]


@direct
@newer("skip the check of a lock that has no guard in the database")
@pytest.mark.core
@pytest.mark.parametrize("guard", EVERY_GUARD)
def test_a_claim_is_refused_if_only_other_locks_have_a_guard(worker: Session, run: Run, guard: str) -> None:
    """The connection is warm, so that nothing that it remembers of another lock can help."""
    claim = run.take()
    assert receive(worker, guard, claim) == "accepted"
    worker.ok("exec", run.insert("guarded"))
    worker.ok("end")

    worker.ok("forwarded", "test/unguarded", guard, encode(claim.replace(REPORT, "test/unguarded")))
    assert_no_write_succeeds(worker, run)
    assert run.notes() == ["guarded"]


@direct
@newer("skip the check of a lock that has no guard in the database")
@pytest.mark.everywhere
@pytest.mark.parametrize("form", EVERY_GUARD)
def test_a_claim_is_refused_where_no_guard_answers(connect: Connect, run: Run, postgres: Postgres, form: str) -> None:
    """On PostgreSQL the database has no guard, and on MySQL the user lacks EXECUTE."""
    if isinstance(run, MySqlRun):
        database = "stranger"
        run.server.query("create table if not exists stranger.items (run text, note text)")
    else:
        database = f"unguarded_{run.key}"
        postgres.create(database)
        with postgres.connect(database) as owner:
            owner.execute("create table items (run text, note text)")
    service = connect(database=database)
    service.ok("exec", run.insert("unrelated"))

    assert receive(service, form, f"{REPORT}=7@{uuid.uuid4()}-checked") == "accepted"
    assert_no_write_succeeds(service, run)
    service.ok("end")
    assert service.ok("query", f"select concat('', count(*)) from items where run = '{run.key}'") == "1"


@direct
@checked
def test_every_truncated_claim_is_rejected(worker: Session, run: Run) -> None:
    claim = run.take()
    assert [receive(worker, "checked", claim[:length]) for length in range(len(claim))] == ["missing", *["incomplete"] * (len(claim) - 1)]
    assert run.rows() == []


@direct
@checked
@newer("check only a claim that is whole")
@pytest.mark.core
def test_a_truncated_claim_is_refused_without_the_call_too(worker: Session, run: Run) -> None:
    claim = run.take()
    for truncated in [claim[:-1], claim.removesuffix("-checked"), claim[: claim.index("@") + 2]]:
        worker.ok("claim", encode(truncated))
        worker.lost("exec", run.insert("truncated"))
        worker.lost_in_transaction("exec", run.insert("truncated"))
        worker.ok("end")

    worker.ok("claim", encode(claim))
    worker.ok("exec", run.insert("whole"))
    assert run.rows() == [("whole", claim)]


@direct
def test_triggers_refuse_each_truncated_claim_that_the_option_accepts(worker: Session, run: Run) -> None:
    claim = run.take()
    shortest = claim.index("@") + 2
    assert {receive(worker, "triggers", claim[:length]) for length in range(1, shortest)} == {"incomplete"}
    for length in range(shortest, len(claim)):
        assert receive(worker, "triggers", claim[:length]) == "accepted"
        worker.lost("exec", run.insert("truncated"))
        worker.ok("end")
    assert run.rows() == []


@direct
@checked
@pytest.mark.parametrize("access", MAIN)
def test_fencing_off_does_not_relax_the_call(connect: Connect, run: Run, access: str, libraries: Libraries, redis_ports: list[int]) -> None:
    with libraries.worker(LANGUAGES[access], {"FENCEDLOCK_FENCING": "off", "REDIS_PORTS": str(redis_ports[0])}) as port:
        service = connect(port=port)
        assert [receive(service, "checked", claim) for claim in [None, "", run.take()[:-1]]] == ["missing", "missing", "incomplete"]


@pytest.mark.core
def test_the_code_of_the_page(libraries: Libraries, postgres: Postgres) -> None:
    page = ROOT / "docs/forwarding.md"
    (section,) = re.findall(r"```yaml\n(.*?)```", page.read_text(), re.DOTALL)
    postgres.create("forwarding")
    with postgres.connect("forwarding", "postgres") as admin:
        admin.execute("create table reports (body bytea); create table outbox (body bytea)")
        for role in ["report_worker", "report_service"]:
            admin.execute(f"create role {role} login password '{role}'; grant select, insert on reports, outbox to {role}")

    header = "apiVersion: fencedlock.dev/v1alpha1\nkind: WriteBoundary\nmetadata: {namespace: prod, name: report}\nspec:\n"
    postgres.guard("forwarding", header + textwrap.indent(f"lockRef: {{name: report}}\ntype: Postgres\nmode: Enforce\n{section}", "  "))
    urls = {"WORKER_URL": postgres.url("forwarding", "report_worker"), "SERVICE_URL": postgres.url("forwarding", "report_service")}
    run_program("forwarding_page", libraries, PAGE=page, **urls)
