"""Records with an epoch and a writer, in each kind of store. A worker imports only its own driver, so that it starts quickly."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from urllib.parse import urlsplit

# The epoch that protects a record, and the epoch of the worker that wrote it.
Record = tuple[int, int]


class Connection:
    """A TCP connection to the host and port of a URL. For `rediss`, it uses TLS, and accepts any certificate."""

    def __init__(self, url: str) -> None:
        address = urlsplit(url)
        connection = socket.create_connection((address.hostname, address.port))
        if address.scheme == "rediss":
            import ssl

            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            connection = context.wrap_socket(connection)
        self.stream = connection.makefile("rwb")

    def send(self, text: str) -> str:
        """Returns the first line of the answer."""
        self.stream.write(text.encode())
        self.stream.flush()
        return self.stream.readline().decode().strip()


class Redis(Connection):
    def call(self, *words: object) -> str | None:
        line = self.send(f"*{len(words)}\r\n" + "".join(f"${len(str(word))}\r\n{word}\r\n" for word in words))
        assert not line.startswith("-"), line
        if line == "$-1":
            return None
        return self.stream.readline().decode().strip() if line.startswith("$") else line[1:]

    def read(self, name: str) -> Record:
        epoch, writer = (self.call("get", name) or "0 0").split()
        return int(epoch), int(writer)

    def write(self, name: str, record: Record) -> None:
        self.call("set", name, "{} {}".format(*record))

    def write_unless_newer(self, name: str, epoch: int, record: Record) -> bool:
        script = "if tonumber(redis.call('get', KEYS[1]):match('%d+')) > tonumber(ARGV[1]) then return 0 end redis.call('set', KEYS[1], ARGV[2]) return 1"
        return self.call("eval", script, 1, name, epoch, "{} {}".format(*record)) == "1"


class Http:
    """The client of `rig.RecordService`. Each request has a connection of its own."""

    def __init__(self, url: str) -> None:
        self.url = url

    def request(self, method: str, *path: object) -> str:
        connection = Connection(self.url)
        connection.send(f"{method} /{'/'.join(map(str, path))} HTTP/1.0\r\n\r\n")
        return connection.stream.read().decode().rpartition("\r\n\r\n")[2]

    def read(self, name: str) -> Record:
        epoch, writer = self.request("GET", name).split()
        return int(epoch), int(writer)

    def write(self, name: str, record: Record) -> None:
        self.request("PUT", name, *record)

    def write_unless_newer(self, name: str, epoch: int, record: Record) -> bool:
        return self.request("PUT", name, *record, epoch) == "written"


class Sql:
    connection: Any

    def execute(self, statement: str, *parameters: object) -> Any:  # noqa: ANN401
        cursor = self.connection.cursor()
        cursor.execute(statement, parameters or None)
        return cursor

    def read(self, name: str, locking: str = "") -> Record:
        return tuple(self.execute(f"select epoch, writer from records where name = %s {locking}", name).fetchone())

    def read_and_lock(self, name: str) -> Record:
        return self.read(name, "for update")

    def write(self, name: str, record: Record) -> None:
        self.execute("replace into records values (%s, %s, %s)", name, *record)

    def write_unless_newer(self, name: str, epoch: int, record: Record) -> bool:
        return self.execute("update records set epoch = %s, writer = %s where name = %s and epoch <= %s", *record, name, epoch).rowcount == 1

    @contextmanager
    def transaction(self) -> Iterator[None]:
        self.execute("begin")
        yield
        self.execute("commit")


class Postgres(Sql):
    def __init__(self, url: str, ends_stalled_transactions: bool = False) -> None:
        import psycopg

        options = "-c idle_in_transaction_session_timeout=1s" if ends_stalled_transactions else ""
        self.connection = psycopg.connect(url, autocommit=True, options=options)

    def write(self, name: str, record: Record) -> None:
        self.execute("insert into records values (%s, %s, %s) on conflict (name) do update set epoch = excluded.epoch, writer = excluded.writer", name, *record)


class MySql(Sql):
    def __init__(self, url: str, ends_stalled_transactions: bool = False) -> None:
        import pymysql

        address = urlsplit(url)
        settings = "set session tx_isolation = 'read-committed'" + (", idle_transaction_timeout = 1" if ends_stalled_transactions else "")
        login = {"host": address.hostname, "port": address.port, "user": address.username, "database": address.path[1:]}
        self.connection = pymysql.connect(**login, autocommit=True, ssl_disabled=True, init_command=settings)


class MongoDb:
    def __init__(self, url: str, ends_stalled_transactions: bool = False) -> None:
        import pymongo

        self.client = pymongo.MongoClient(url)
        self.records, self.session = self.client.shop.records, None

    def read(self, name: str) -> Record:
        document = self.records.find_one({"_id": name}, session=self.session)
        return document["epoch"], document["writer"]

    def read_and_lock(self, name: str) -> Record:
        document = self.records.find_one_and_update({"_id": name}, {"$inc": {"uses": 1}}, session=self.session)
        return document["epoch"], document["writer"]

    def write(self, name: str, record: Record) -> None:
        self.records.replace_one({"_id": name}, {"epoch": record[0], "writer": record[1]}, upsert=True, session=self.session)

    def write_unless_newer(self, name: str, epoch: int, record: Record) -> bool:
        change = {"$set": {"epoch": record[0], "writer": record[1]}}
        return self.records.update_one({"_id": name, "epoch": {"$lte": epoch}}, change).matched_count == 1

    @contextmanager
    def transaction(self) -> Iterator[None]:
        with self.client.start_session() as self.session, self.session.start_transaction():
            yield
        self.session = None


def connect(url: str, **options: bool) -> Any:  # noqa: ANN401
    return {"redis": Redis, "rediss": Redis, "http": Http, "postgresql": Postgres, "mysql": MySql, "mongodb": MongoDb}[urlsplit(url).scheme](url, **options)
