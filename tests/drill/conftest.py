"""The servers, each started when a test first needs it."""

import subprocess
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
import servers
from rig import RecordService, Rig, Shop

TABLE = "create table records (name varchar(80) primary key, epoch int not null, writer int not null)"


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "slow: only `make test-drill VARIANT=all` runs it")


@pytest.fixture(scope="session")
def directory() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="fencedlock-drill-") as name:
        # As root, the servers run as another user.
        Path(name).chmod(0o755)
        yield Path(name)


@pytest.fixture(scope="session")
def lock_url(directory: Path) -> Iterator[str]:
    with servers.redis_server(directory) as port:
        yield f"redis://127.0.0.1:{port}"


@pytest.fixture(scope="session")
def redis(directory: Path) -> Iterator[str]:
    with servers.redis_server(directory) as port:
        yield f"redis://127.0.0.1:{port}"


@pytest.fixture(scope="session")
def redis_with_tls(directory: Path) -> Iterator[str]:
    key, certificate, port = directory / "redis.key", directory / "redis.crt", servers.free_port()
    servers.run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test", "-keyout", key, "-out", certificate)
    with servers.redis_server(directory, "--tls-port", port, "--tls-key-file", key, "--tls-cert-file", certificate, "--tls-auth-clients", "no"):
        yield f"rediss://127.0.0.1:{port}"


@pytest.fixture(scope="session")
def http() -> Iterator[str]:
    with RecordService().running() as service:
        yield service.url


@pytest.fixture(scope="session")
def postgres_server(directory: Path) -> Iterator[servers.Postgres]:
    with servers.postgres(directory) as server:
        yield server


@pytest.fixture(scope="session")
def postgres(postgres_server: servers.Postgres) -> str:
    postgres_server.create("shop")
    with postgres_server.connect("shop") as connection:
        connection.execute(TABLE)
    return postgres_server.url("shop")


@pytest.fixture(scope="session")
def mysql(directory: Path) -> Iterator[str]:
    with servers.mysql(directory) as server:
        server.script(f"use shop; {TABLE}")
        yield f"mysql://shop@127.0.0.1:{server.port}/shop"


@pytest.fixture(scope="session")
def mongodb(directory: Path) -> Iterator[str]:
    """A replica set of one member, which ends a transaction after two seconds."""
    import pymongo

    prefix = servers.run("bash", "-c", ". hack/lib.sh && conda_prefix mongodb=8", cwd=servers.ROOT).strip()
    port, data = servers.free_port(), directory / "mongodb"
    data.mkdir()
    options = ["--dbpath", data, "--bind_ip", "127.0.0.1", "--port", port, "--nounixsocket", "--replSet", "drill"]
    with servers.process(f"{prefix}/bin/mongod", *options, "--setParameter", "transactionLifetimeLimitSeconds=2", stdout=subprocess.DEVNULL) as child:
        servers.wait_for_port(port, child)
        url = f"mongodb://127.0.0.1:{port}/?directConnection=true"
        with pymongo.MongoClient(url) as client:
            client.admin.command("replSetInitiate", {"_id": "drill", "members": [{"_id": 0, "host": f"127.0.0.1:{port}"}]})
            servers.eventually("a primary", lambda: client.admin.command("hello")["isWritablePrimary"])
        yield url


@pytest.fixture
def rig_on(request: pytest.FixtureRequest, lock_url: str) -> Iterator[Callable[[str], Rig]]:
    """Takes the name of a store's fixture."""
    with ExitStack() as stack:
        yield lambda store: stack.enter_context(Rig(lock_url, request.getfixturevalue(store)).running())


@pytest.fixture
def rig(rig_on: Callable[[str], Rig]) -> Rig:
    return rig_on("redis")


@pytest.fixture
def shop(lock_url: str, redis: str) -> Iterator[Shop]:
    with Shop(lock_url, redis).running() as rig:
        yield rig


@pytest.fixture
def shop_with_tls(lock_url: str, redis_with_tls: str) -> Iterator[Shop]:
    with Shop(lock_url, redis_with_tls).running() as rig:
        yield rig
