"""Relays on the loopback address, and one that counts the connections to a server, and their round trips."""

import select
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer


class Relay:
    """A round trip begins whenever a client sends after it has received, or sends first."""

    def __init__(self) -> None:
        self.port = self.connections = self.round_trips = 0
        self._mutex = threading.Lock()

    def serve(self, client: socket.socket, server: socket.socket) -> None:
        with self._mutex:
            self.connections += 1

        previous = server
        while True:
            # What the client has sent in one go comes before the first answer to it.
            source = client if client in select.select([client, server], [], [])[0] else server
            if not (data := source.recv(65536)):
                return
            with self._mutex:
                self.round_trips += source is client and previous is server
            (server if source is client else client).sendall(data)
            previous = source


@contextmanager
def relay_port(server_port: int, serve: Callable[[socket.socket, socket.socket], None]) -> Iterator[int]:
    """Yields a port. `serve` gets each of its clients with a new connection to the server, in a thread of their own."""

    class Handler(BaseRequestHandler):
        def handle(self) -> None:
            with socket.create_connection(("127.0.0.1", server_port)) as server, suppress(ConnectionError):
                for peer in (self.request, server):
                    peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                serve(self.request, server)

    with ThreadingTCPServer(("127.0.0.1", 0), Handler) as listener:
        # A worker's pool may outlive the test.
        listener.daemon_threads = True
        threading.Thread(target=listener.serve_forever, args=[0.05]).start()
        try:
            yield listener.server_address[1]
        finally:
            listener.shutdown()


@contextmanager
def counting_relay(server_port: int) -> Iterator[Relay]:
    relay = Relay()
    with relay_port(server_port, relay.serve) as relay.port:
        yield relay
