"""A way to a server on this machine that counts who comes by it, and can be closed."""

import socket
from contextlib import suppress
from threading import Thread

from tests.ports import free_ports

HOST = "127.0.0.1"


class Relay:
    """Has a port of its own, by default any, and passes everything on to `port`, while it is open.

    Use it as a context manager.
    """

    def __init__(self, port: int, own: int | None = None) -> None:
        self._to, self._port = (HOST, port), own or free_ports(1)[0]
        self._listening: socket.socket | None = None
        self._open: list[socket.socket] = []
        self.address = f"{HOST}:{self._port}"
        self.connections = 0
        self.is_black_hole = False
        """Whether data vanishes in both directions, while the connections stay open."""

    def __enter__(self) -> "Relay":
        self.open()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def open(self) -> None:
        self._listening = socket.create_server((HOST, self._port))
        Thread(target=self._accept, args=(self._listening,), daemon=True).start()

    def close(self) -> None:
        """Breaks the connections, and refuses further ones."""
        assert self._listening is not None, "it is closed already"
        for each in (self._listening, *self._open):
            with suppress(OSError):  # the other side has gone
                each.shutdown(socket.SHUT_RDWR)
        self._listening.close()
        self._open.clear()

    def _accept(self, listening: socket.socket) -> None:
        with suppress(OSError):  # closed
            while True:
                caller, _ = listening.accept()
                self.connections += 1
                try:
                    server = socket.create_connection(self._to)
                except ConnectionRefusedError:
                    caller.close()
                    continue
                self._open += (caller, server)
                for source, sink in ((caller, server), (server, caller)):
                    Thread(target=self._pass_on, args=(source, sink), daemon=True).start()

    def _pass_on(self, source: socket.socket, sink: socket.socket) -> None:
        with suppress(OSError):  # one of the two has gone
            while data := source.recv(1 << 16):
                if not self.is_black_hole:
                    sink.sendall(data)
        with suppress(OSError):
            sink.shutdown(socket.SHUT_WR)
