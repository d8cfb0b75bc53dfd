"""Reserves loopback ports, so that a node finds them free when it starts or restarts.

A reservation locks the port's byte in a file that all of a user's test processes share. It ends with its process.
"""

import fcntl
import os
import socket
import tempfile
from collections import deque
from functools import cache
from itertools import count, islice

PORTS = range(10_000, 16_900)
"""With the offsets of `konik dev`, they stay below those of benchmarks, released tests and outgoing connections."""

ROWS_APART = 31
RESERVED_MAX = 300
"""A process keeps only its latest reservations. An older port is still passed over while it is in use."""

_rows = count(os.getpid() * 100)
_reserved = deque()


def free_ports(number, offsets=(0,)):
    """Returns consecutive ports, and reserves the ports at each of these offsets from them."""
    for turn in islice(_rows, len(PORTS)):
        first = PORTS[turn * ROWS_APART % len(PORTS)]
        row = list(range(first, first + number))
        if all(map(_reserve, sorted({port + offset for port in row for offset in offsets}))):
            return row
    raise OSError(f"there are no {number} consecutive free ports between {PORTS.start} and {PORTS.stop}")


def _reserve(port):
    if port in _reserved:
        return False
    try:
        fcntl.lockf(_locks(), fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
        _reserved.append(port)  # Only now may it be probed: a probe could make its owner's `bind` fail.
        if len(_reserved) > RESERVED_MAX:
            fcntl.lockf(_locks(), fcntl.LOCK_UN, 1, _reserved.popleft())
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", port))
    except OSError:
        return False
    return True


@cache
def _locks():
    path = os.path.join(tempfile.gettempdir(), f"konik-test-ports-{os.getuid()}")
    return os.open(path, os.O_CREAT | os.O_WRONLY | os.O_NOFOLLOW, 0o600)
