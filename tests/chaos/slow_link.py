"""Connects two network interfaces by a slow link: `slow_link.py ONE OTHER DELAY_MS JITTER_MS LOSS`.

A packet takes between DELAY - JITTER and DELAY + JITTER milliseconds, so packets are reordered. The fraction LOSS of
them is dropped. netem would do the same, but many kernels lack it.

Frames keep their virtio header, which describes pending checksums and segmentation, so large frames pass unchanged.
"""

import asyncio
import random
import socket
import sys
from contextlib import suppress

SOL_PACKET, IGNORE_OUTGOING, VNET_HDR = 263, 23, 15
EVERY_PROTOCOL = 3
FRAME_BYTES_MAX = 1 << 17


def open_socket(interface: str) -> socket.socket:
    """Opens a raw socket that receives and sends the interface's frames."""
    raw = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    raw.setsockopt(SOL_PACKET, VNET_HDR, 1)
    raw.setsockopt(SOL_PACKET, IGNORE_OUTGOING, 1)
    raw.setblocking(False)
    raw.bind((interface, EVERY_PROTOCOL))
    return raw


async def forward(one: socket.socket, other: socket.socket, delay: float, jitter: float, loss: float) -> None:
    """Forwards frames in one direction. The times are in seconds."""
    loop = asyncio.get_running_loop()

    def put(frame: bytes) -> None:
        with suppress(OSError):  # A full buffer drops the packet.
            other.send(frame)

    while True:
        frame = await loop.sock_recv(one, FRAME_BYTES_MAX)
        if random.random() >= loss:
            loop.call_later(max(0.0, random.uniform(delay - jitter, delay + jitter)), put, frame)


async def join(one: str, other: str, delay_ms: float, jitter_ms: float, loss: float) -> None:
    """Prints "ready", and forwards frames until an interface is deleted."""
    sockets = open_socket(one), open_socket(other)
    print("ready", flush=True)
    directions = (sockets, sockets[::-1])
    with suppress(OSError):
        await asyncio.gather(
            *(forward(*direction, delay_ms / 1000, jitter_ms / 1000, loss) for direction in directions)
        )


if __name__ == "__main__":
    asyncio.run(join(*sys.argv[1:3], *map(float, sys.argv[3:])))
