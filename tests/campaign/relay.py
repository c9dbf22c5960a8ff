"""Stands between two processes: python -m campaign.relay LISTEN:TARGET...

It hands on what arrives, in both directions. After SIGUSR1 everything takes a while longer, until SIGUSR2. SIGHUP breaks every connection, with what is under way.
SIGURG makes the established connections silently dead, while new ones work.
"""

import asyncio
import ctypes
import signal
import socket
import struct
import sys
from contextlib import suppress
from functools import partial

DELAY = 0.2
"""Seconds, in each direction."""

SO_ATTACH_FILTER = 26
DROP_ALL = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))
"""A socket filter with the single instruction `return 0`."""


class Relay:
    """All ports of one relay."""

    def __init__(self) -> None:
        self._delay = 0.0
        self._ends: set[asyncio.StreamWriter] = set()

    def reset(self) -> None:
        """Breaks every connection."""
        for end in self._ends:
            with suppress(OSError):
                # Without this, the peer sees an orderly end instead of a reset.
                end.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            end.transport.abort()

    def black_hole(self) -> None:
        """Makes the kernel drop every packet that arrives on an established connection, so that neither peer gets an ACK, a FIN or a reset."""
        for end in self._ends:
            with suppress(OSError):
                end.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(DROP_ALL)))

    def slow(self, delay: float) -> None:
        """From now on everything takes so much longer."""
        self._delay = delay

    async def _hand_on(self, source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            while data := await source.read(1 << 16):
                if self._delay:
                    await asyncio.sleep(self._delay)
                target.write(data)
                await target.drain()
        target.close()

    async def _connect(self, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            there, back = await asyncio.open_connection("127.0.0.1", port)
        except OSError:
            writer.close()
            return
        if back.get_extra_info("sockname") == back.get_extra_info("peername"):
            # Nobody listens there, and the kernel has connected us with ourselves. The server needs the port to come back.
            back.close()
            writer.close()
            return
        self._ends |= {writer, back}
        await asyncio.gather(self._hand_on(reader, back), self._hand_on(there, writer))
        self._ends -= {writer, back}

    async def run(self, ways: list[str]) -> None:
        """Serves for ever."""
        loop = asyncio.get_running_loop()
        loop.add_signal_handler(signal.SIGUSR1, self.slow, DELAY)
        loop.add_signal_handler(signal.SIGUSR2, self.slow, 0.0)
        loop.add_signal_handler(signal.SIGHUP, self.reset)
        loop.add_signal_handler(signal.SIGURG, self.black_hole)
        for way in ways:
            listen, target = way.split(":")
            await asyncio.start_server(partial(self._connect, int(target)), "127.0.0.1", int(listen))
        await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(Relay().run(sys.argv[1:]))
