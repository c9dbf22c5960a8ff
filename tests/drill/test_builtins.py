"""The built-in forms of --expire and --reset, and --via NAME=HOST:PORT. Each leaves what is not the worker's alone."""

import base64
import json
import subprocess
import threading
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import servers
import stores
from rig import Rig, Shop, outcome


@pytest.fixture
def own_shop(lock_url: str, tmp_path: Path) -> Iterator[Shop]:
    """A shop on a Redis that no other test uses."""
    with servers.redis_server(tmp_path) as port, Shop(lock_url, f"redis://127.0.0.1:{port}").running() as shop:
        yield shop


@pytest.mark.parametrize(("job", "expected"), [("claim", "Failed"), ("claim_fenced", "Passed")])
def test_redis_expires_the_workers_keys_and_no_others(job: str, expected: str, own_shop: Shop) -> None:
    other, done, keys = stores.Redis(own_shop.environment["STORE_URL"]), threading.Event(), ["session:earlier"]
    other.call("set", keys[0], 1, "ex", 3600)

    def log_in() -> None:
        while not done.wait(0.05):
            keys.append(f"session:{len(keys)}")
            other.call("set", keys[-1], 1, "ex", 3600)

    thread = threading.Thread(target=log_in)
    thread.start()
    try:
        assert outcome(own_shop.drill(job, expire="@redis")) == expected
    finally:
        done.set()
        thread.join()

    assert int(other.call("exists", *keys)) == len(keys) > 1


def test_redis_deletes_a_new_key_of_somebody_else_only_with_consent(own_shop: Shop) -> None:
    own_shop.store.call("set", "session:earlier", 1, "ex", 3600)
    check = f'{own_shop.redis("set session:new 1 ex 3600")} > /dev/null; {own_shop.defaults()["check"]}'

    own_shop.drill("pay", expire="@redis", check=check)
    assert own_shop.store.call("del", "session:new") == "1"

    own_shop.drill("pay", "--yes", expire="@redis", check=check)
    assert [own_shop.store.call("exists", key) for key in ["session:new", "session:earlier", f"{own_shop.job}:lock"]] == ["0", "1", "0"]


@pytest.mark.parametrize(("job", "expected"), [("queued", "Failed"), ("queued_fenced", "Passed")])
def test_redis_keeps_the_requests_that_wait_in_a_queue(job: str, expected: str, own_shop: Shop) -> None:
    own_shop.store.call("set", f"{own_shop.job}:orders", 1)
    own_shop.store.call("set", f"{own_shop.job}:queue:1", 1, "ex", 3600)
    change = f'{own_shop.redis("incr :orders")} && {own_shop.redis("set :queue:2 1 ex 3600")}'

    report = own_shop.drill(job, "--yes", reset="@snapshot", expire="@redis", fixed_input=None, change=change, check=own_shop.equal(":total", ":orders"))
    assert outcome(report) == expected


def test_redis_keeps_an_earlier_key_to_which_the_worker_gives_a_lifetime(own_shop: Shop) -> None:
    own_shop.store.call("set", "customer", 1)
    worker = ["sh", "-c", 'redis-cli -u "$STORE_URL" expire customer 3600 && "$@"', "sh", *own_shop.worker("pay")]

    assert outcome(own_shop.drill(worker, expire="@redis")) == "Failed"
    assert own_shop.store.call("get", "customer") == "1"


def test_a_snapshot_of_redis_needs_consent_and_is_put_back(own_shop: Shop) -> None:
    store = own_shop.store
    store.call("set", "kept", "value")

    assert outcome(own_shop.drill("pay", reset="@snapshot")) == "NotStarted"
    assert outcome(own_shop.drill("pay", "--yes", reset="@snapshot")) == "Failed"
    assert outcome(own_shop.drill("pay_fenced", "--yes", reset="@snapshot")) == "Passed"

    # The server closes every connection, as it does with idle ones.
    own_shop.drill(["sh", "-c", 'redis-cli -u "$STORE_URL" set kept other; redis-cli -u "$STORE_URL" client kill type normal'], "--yes", reset="@snapshot")
    store = stores.Redis(own_shop.environment["STORE_URL"])
    assert (store.call("dbsize"), store.call("get", "kept"), store.call("ttl", "kept")) == ("1", "value", "-1")


def test_a_snapshot_of_postgres_undoes_migrations_and_keeps_the_original(postgres_server: servers.Postgres, rig: Rig) -> None:
    database = f"shop_{rig.job}"
    postgres_server.create(database)
    url = rig.environment["STORE_URL"] = postgres_server.url(database, "postgres")

    def identity() -> list[tuple[object, ...]]:
        with postgres_server.connect("postgres", "postgres") as admin:
            return admin.execute("select oid, datname from pg_database where datname like %s", [f"{database}%"]).fetchall()

    before = identity()
    migrate = "create table if not exists paid (n int); select count(*) = 0 as is_due from paid \\gset\n\\if :is_due\ninsert into paid values (1);\n\\endif"
    options = {"reset": "@snapshot", "expire": "true", "check": f"test \"$(psql -XAt '{url}' -c 'select count(*) from paid')\" = 1"}
    worker = ["sh", "-c", 'printf "%s\\n" "$0" | psql -Xq "$STORE_URL"', migrate]

    with postgres_server.connect(database):
        assert "other users" in rig.drill(worker, "--yes", **options)["inconclusive"]["output"]
    assert outcome(rig.drill(worker, "--yes", **options)) == "Failed"

    # Somebody gives the original its name back while the drill runs.
    administrator = postgres_server.url("postgres", "postgres")
    undo = f"psql -X '{administrator}' -c 'drop database {database}' -c 'alter database {database}_before_drill rename to {database}'"
    assert "dropped nothing" in str(rig.drill(["false"], "--yes", **options | {"expire": undo}))

    assert identity() == before
    with postgres_server.connect(database) as shop:
        assert shop.execute("select to_regclass('paid')").fetchone() == (None,)


def test_a_snapshot_of_postgres_keeps_the_settings_of_its_database(postgres_server: servers.Postgres, rig: Rig, tmp_path: Path) -> None:
    database = role = f"shop_{rig.job}"
    with postgres_server.connect("postgres", "postgres") as admin:
        for statement in [
            f"create role {role} login createdb password '{role}'",
            f"create database {database} owner {role}",
            f"alter database {database} set default_transaction_isolation = 'repeatable read'",
            f"""alter database {database} set search_path = "a, 'b'", public""",
            f"alter role {role} in database {database} set lock_timeout = '7s'",
            f"alter role postgres in database {database} set log_statement = 'all'",
        ]:
            admin.execute(statement)
    rig.environment["STORE_URL"] = postgres_server.url(database, role)
    seen = tmp_path / "settings"
    show = f'psql -XAt "$STORE_URL" -c "show transaction_isolation" -c "show search_path" -c "show lock_timeout" > {seen}'
    options = {"reset": "@snapshot", "expire": "true", "check": "false"}

    rig.drill(["sh", "-c", show], "--yes", **options)
    assert seen.read_text().splitlines() == ["repeatable read", """"a, 'b'", public""", "7s"]

    with postgres_server.connect("postgres", "postgres") as admin:
        admin.execute(f"alter database {database} set session_replication_role = replica")
    assert "setting session_replication_role" in rig.drill(["true"], "--yes", **options)["inconclusive"]["output"]


@pytest.mark.parametrize(("worker", "expected"), [("SessionLock", "Failed"), ("FencedSessionLock", "Passed")])
def test_sessions_ends_only_the_session_that_holds_the_lock(worker: str, expected: str, rig_on: Callable[[str], Rig]) -> None:
    rig = rig_on("mysql")
    assert outcome(rig.drill(worker, expire="@sessions", patience="1s")) == expected
    assert rig.store.execute("select 1").fetchone() == (1,)


# Takes the key `lock` with a lease, and pays unless that is done. With an argument, the payment compares the lock's lease.
ETCD_WORKER = r"""
call() { curl --silent --fail --noproxy '*' "$ETCD/v3/$1" -d "$2"; }
lease=$(call lease/grant '{"TTL": 600}' | sed 's/.*"ID":"\([0-9]*\)".*/\1/')
call kv/txn '{"compare": [{"key": "bG9jaw==", "target": "CREATE", "createRevision": 0}],
  "success": [{"requestPut": {"key": "bG9jaw==", "lease": '"$lease"'}}]}' | grep -q succeeded || exit 0
call kv/range '{"key": "cGFpZA=="}' | grep -q kvs ||
  call kv/txn '{"compare": ['"${1:+{\"key\": \"bG9jaw==\", \"target\": \"LEASE\", \"lease\": $lease\}}"'], "success": [{"requestPut": {"key": "cGFpZA=="}}]}'
call lease/revoke '{"ID": '"$lease"'}' || true
"""


@pytest.mark.slow
def test_etcd_revokes_the_workers_leases_and_no_others(rig: Rig, tmp_path: Path) -> None:
    tools = servers.run("bash", "-c", 'eval "$(hack/setup/build-tools.sh --only=etcd)" && echo "$FENCEDLOCK_TOOLS"', cwd=servers.ROOT).strip()
    port = servers.free_port()
    url = rig.environment["ETCD"] = f"http://127.0.0.1:{port}"
    addresses = ["--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", f"http://127.0.0.1:{servers.free_port()}"]

    def call(method: str, **body: object) -> dict[str, object]:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        return json.load(opener.open(f"{url}/v3/{method}", json.dumps(body).encode()))

    with servers.process(f"{tools}/etcd", "--data-dir", tmp_path / "etcd", *addresses, stderr=subprocess.DEVNULL) as child:
        servers.wait_for_port(port, child)
        other = call("lease/grant", TTL=3600)["ID"]
        paid = json.dumps({"key": base64.b64encode(b"paid").decode()})
        curl = f"curl --silent --noproxy '*' -d '{paid}' {url}/v3/kv"
        options = {"via": "ETCD", "expire": "@etcd", "reset": f"{curl}/deleterange", "check": f"{curl}/range | grep -q '\"version\":\"1\"'"}

        assert outcome(rig.drill(["bash", "-c", ETCD_WORKER, "bash"], **options)) == "Failed"
        assert outcome(rig.drill(["bash", "-c", ETCD_WORKER, "bash", "fenced"], **options)) == "Passed"
        assert {"ID": other} in call("lease/leases")["leases"]


def test_a_named_server_is_relayed_in_any_connection_string(shop: Shop) -> None:
    port = shop.environment["STORE_URL"].rpartition(":")[2]
    shop.environment["DATABASE"] = f"Server=tcp:localhost,{port};Initial Catalog=shop"
    parse = """STORE_URL=redis://$(echo "$DATABASE" | sed 's/Server=tcp://; s/,/:/; s/;.*//') exec "$@\""""
    worker = ["sh", "-c", parse, "sh", *shop.worker("pay")]

    refused = shop.run(worker, via="DATABASE")
    assert refused.returncode == 2 and "--via NAME=HOST:PORT" in refused.stderr
    assert outcome(shop.drill(worker, via=f"DATABASE=localhost:{port}")) == "Failed"


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ({"expire": "@consul"}, "the built-in forms of --expire are"),
        ({"expire": "@etcd"}, "needs its store in --via"),
        ({"expire": "@lease:shop/report"}, "needs --via KUBECONFIG"),
        ({"reset": "@dump"}, "the only built-in form"),
        ({"via": "STORE_URL=elsewhere:1"}, "neither that text"),
    ],
)
def test_an_unusable_form_is_explained_before_anything_runs(options: dict[str, str], advice: str, rig: Rig) -> None:
    result = rig.run("Document", **options)
    assert (result.returncode, rig.resets) == (2, 0) and advice in result.stderr
