"""Defects to try the checker with: each makes the product, or its user, do what must not be done. `python -m campaign run --defect NAME`.

Those of the product are put into a copy of the program: the SQL that it installs stands in it as text, and a part of that is replaced by as many other characters. So the product believes
in its guard, with all its hashes.
"""

from pathlib import Path

from campaign.schedule import CHECKED_POSTGRES_LOCK, CONDITIONAL_LOCK, KEYED_LOCK, MYSQL_LOCK, ORDERED_LOCK

# Whoever is let in holds two locks, and an activation waits for both. With one of them missing nothing is wrong yet.
NO_SECOND_LOCK = ("coalesce(pg_sequence_last_value(@let_in_oid@), 1) > 0", "true")
MYSQL_CLAIM_IS_FRESH = "locate(concat(x'0a', offered, x'0a'), concat(x'0a', cast(@fencedlock_fresh_claim as binary), x'0a')) > 0"
"""The condition under which MySQL's guard does not look at a transaction's snapshot."""

Patches = list[tuple[str, str]]
"""Texts in the program, each with a replacement that is no longer."""

PROGRAM: dict[str, Patches] = {
    "guard-without-lock": [NO_SECOND_LOCK, ("lock table only @schema@.@fence@ in row share mode;", "")],
    "activation-without-lock": [NO_SECOND_LOCK, ("lock table only @schema@.@fence@ in exclusive mode;", "")],
    "unchanged-without-standby": [("select lo_unlink(lo_create(0))", "select 1")],
    "former-owner-stays": [("perform setval(@claim_oid@, coalesce(hashtextextended(mine, 0), 0), mine is not null);", "")],
    "policy-refuses-only-probes": [("&& (${fence}.name('owner:'", "&&(!${fence}.name('owner:'")],
    "trigger-sought-anywhere": [("t.tgrelid = g.oid and t.tgname", "t.tgname")],
    "token-not-compared": [("if next < reached or", "if false or")],
    "other-writers-checked": [("<>) all (@shared_with@", ">=) all (@shared_with@"), ("and (@is_other_writer@)", "and false")],
    "fence-read-from-snapshot": [("and @is_of_this_incarnation@ for share;", "and @is_of_this_incarnation@;")],
    "key-column-ignored": [("continue when found;\n    if @observes@", "continue;\n    if @observes@")],
    "ticket-not-compared": [("coalesce(former_epoch, 0) <= ticket", "true")],
    "floor-not-compared": [("found and ticket >= coalesce(pg_sequence_last_value(@floor_oid@), 0)", "found")],
    "take-never-terminates": [("where not @observes@ and l.locktype = 'advisory'", "where false")],
    "take-not-durable": [("perform set_config('synchronous_commit', 'on', true);\n  end if;\n  loop", "null; end if; loop")],
    "enter-without-lock": [("is_locked := pg_advisory_xact_lock_shared(hashtextextended(line, 0))", "is_locked := 1")],
    "mysql-guard-without-lock": [(" lock in share mode", "")],
    "mysql-other-writers-checked": [("if not (@fencedlock_claim is null and ", "if not (false and "), ("if(offered is null, @is_other_writer@,", "if(offered is null, false,")],
    # The operator's own probes are still refused, so the guard passes its proof.
    "snapshot-not-compared": [(MYSQL_CLAIM_IS_FRESH, "(user() like 'worker@%' or locate(offered, @fencedlock_fresh_claim) > 0)")],
    "incarnation-not-compared": [("pg_sequence_last_value(@incarnation@) = @here@", "@here@ is not null")],
    "earlier-epochs-admitted": [("then coalesce(pg_sequence_last_value(@skipped_to@), 0) end", "then 0 end")],
    "mysql-process-not-compared": [("i.process = @fencedlock_process and ", "")],
    "ticket-not-masked": [("(9007199254740991 & case", "(0 & case")],
}
"""What is replaced in the program, and by what."""

WORLD = {
    "policy-only-audits": "the API server writes down what it should refuse",
    "eager-worker": "a worker begins while its grant is still pending",
    "active-before-activation": "a grant is said to be active before the boundaries know of it",
    "epoch-forgotten": "a lock's status goes back to the epoch before",
    "read-before-take": "a worker of the keyed lock reads the data before it takes the fence",
    "check-before-begin": "a worker calls `enter` before its transaction begins",
    "empty-result-ignored": "the application treats a conditional update that changed no row as a success",
    "web-named-like-owner": "the web tier's Redis user has the name of a former owner",
    "former-primary-still-used": "the operators' connections lead to a deposed primary",
    "fence-not-writable": "the operators may not update the controller's fence while a stranger holds its Lease",
    "restart-not-reported": "the kubelet does not report that a container has restarted",
    "drain-skipped": "the controller's boundary has `inFlight: Ignore` while its leader loses its network",
    "request-kept-too-long": "a proxy keeps a former leader's request for longer than the full drain",
    "triggers-before-rows": "the guard's triggers are created before a dump's rows are loaded",
    "recover-after-restart": "a script runs `fencedlock recover` after each restart of a database",
    "holder-renamed": "after a reset of its connection, the controller's Lease names a holder that is no pod",
    "claims-expected-from-idle-job": "the keyed lock's boundary expects a claim every minute",
    "workers-impersonate": "every ServiceAccount gets the unrelated operator's role, and so may act as another account",
}
"""What is wrong in the world."""

KEYED = ("other-writers-checked", "fence-read-from-snapshot", "key-column-ignored", "ticket-not-compared", "floor-not-compared", "take-never-terminates")
LOCK_OF = {
    **dict.fromkeys((*KEYED, "take-not-durable", "read-before-take"), KEYED_LOCK),
    **dict.fromkeys(("mysql-guard-without-lock", "mysql-other-writers-checked"), MYSQL_LOCK),
    **dict.fromkeys(("enter-without-lock", "check-before-begin"), CHECKED_POSTGRES_LOCK),
    "empty-result-ignored": CONDITIONAL_LOCK,
    "token-not-compared": ORDERED_LOCK,
}
"""The optional lock that a defect concerns. Its run has that lock instead of the controller's."""

FAULT_OF = {
    "token-not-compared": "steal-all",
    "trigger-sought-anywhere": "swap-table",
    "web-named-like-owner": "steal-all",
    "former-primary-still-used": "depose-primary",
}
"""The extra fault that reveals a defect. Its run has that fault in every tenth step, and no controller."""

NEEDS_OPEN_WRITE = ("guard-without-lock", "activation-without-lock")
"""Defects that show only if a takeover completes during one write. Other faults usually delay it for longer, so their run has undisturbed takeovers."""


def spoil(program: Path, patches: Patches, folder: Path) -> Path:
    """A copy of the program with a defect."""
    whole = program.read_bytes()
    for old, new in patches:
        if old.encode() not in whole:
            raise SystemExit(f"the program has no {old!r} any more: adapt the defect")
        whole = whole.replace(old.encode(), new.ljust(len(old)).encode())
    spoilt = folder / "fencedlock"
    spoilt.write_bytes(whole)
    spoilt.chmod(0o755)
    return spoilt
