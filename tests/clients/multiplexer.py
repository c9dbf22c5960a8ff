"""A stand-in for ProxySQL and RDS Proxy, which finds the claims that they could lend to another client.

Both keep a server connection for one client after a SET of a user variable, but not after a CALL, whatever the procedure sets. This relay gives each
client a server connection of its own. After each CALL on one that is not pinned, it asks the server what another client would find there.
"""

import re
import select
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

from relay import relay_port

COM_QUERY, OK = b"\x03", 0
# The capabilities that would hide the text of a statement: compression, TLS and query attributes.
HIDING = 1 << 5 | 1 << 11 | 1 << 27
SETS_VARIABLE = re.compile(rb"\s*set\s+@\w", re.IGNORECASE)
CALLS = re.compile(rb"\bcall\s", re.IGNORECASE)
# It uses no table, and its answer is a single packet.
FAIL_IF_CLAIMED = b"set sql_notes = if(@fencedlock_claim is null, @@sql_notes, 2)"


@dataclass
class Multiplexer:
    port: int = 0
    # The calls that left a claim on a connection that was not pinned.
    leaks: list[bytes] = field(default_factory=list)
    pinned_connections: int = 0


def receive(peer: socket.socket) -> bytes:
    """One packet with its header."""
    header = peer.recv(4, socket.MSG_WAITALL)
    if len(header) < 4:
        raise ConnectionError
    length = int.from_bytes(header[:3], "little")
    return header + (peer.recv(length, socket.MSG_WAITALL) if length else b"")


def without_hiding(greeting: bytes) -> bytes:
    changed, lower = bytearray(greeting), greeting.index(0, 5) + 14
    for position, mask in zip([lower, lower + 1, lower + 5, lower + 6], HIDING.to_bytes(4, "little"), strict=True):
        changed[position] &= ~mask
    return bytes(changed)


def has_claim(server: socket.socket) -> bool:
    payload = COM_QUERY + FAIL_IF_CLAIMED
    server.sendall(len(payload).to_bytes(4, "little") + payload)
    return receive(server)[4] != OK


def relay(client: socket.socket, server: socket.socket, report: Multiplexer) -> None:
    client.sendall(without_hiding(receive(server)))
    statement, is_pinned = b"", False
    while True:
        if server in select.select([client, server], [], [])[0]:
            answer = receive(server)
            if not is_pinned and SETS_VARIABLE.match(statement) and answer[4] == OK:
                is_pinned = True
                report.pinned_connections += 1
            client.sendall(answer)
            continue

        # A client sends nothing before it has the whole answer to a call.
        if not is_pinned and CALLS.search(statement) and has_claim(server):
            report.leaks.append(statement)
        packet = receive(client)
        statement = packet[5:] if packet[3:5] == b"\0" + COM_QUERY else b""
        server.sendall(packet)


@contextmanager
def multiplexer(server_port: int) -> Iterator[Multiplexer]:
    report = Multiplexer()
    with relay_port(server_port, lambda client, server: relay(client, server, report)) as report.port:
        yield report
