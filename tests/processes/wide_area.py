"""Delayed and thin links between the nodes of a `Cluster`, which can cut off one node at a time."""

import asyncio
import time
from contextlib import suppress
from threading import Thread

from tests.ports import free_ports

CHUNK_BYTES = 32 << 10


class WideArea:
    """Create it before the nodes start. `round_trips` has the seconds for each pair of nodes, in any order."""

    def __init__(self, cluster, round_trips, bits_per_s):
        self.cut_off = None
        self._round_trips = {frozenset(pair): seconds for pair, seconds in round_trips.items()}
        self._bits_per_s, self._names = bits_per_s, [node.name for node in cluster.nodes]
        self._free_at = {}
        self._loop = asyncio.new_event_loop()
        for node, port in zip(cluster.nodes, free_ports(len(cluster.nodes)), strict=True):
            node.configuration.write_text(f'peer_listen = "127.0.0.1:{port}"\n{node.configuration.read_text()}')
            public = int(cluster.peers[node.name].rpartition(":")[2])
            self._loop.run_until_complete(asyncio.start_server(self._relay_to(node.name, port), "127.0.0.1", public))
        Thread(target=self._loop.run_forever, daemon=True).start()

    def delay_all(self, round_trip_s):
        self._round_trips = dict.fromkeys(self._round_trips, round_trip_s)

    def _relay_to(self, target, port):
        async def relay(reader, writer):
            with suppress(OSError, StopIteration):
                hello = await reader.read(CHUNK_BYTES)
                source = next(name for name in self._names if name.encode() in hello)
                far_reader, far_writer = await asyncio.open_connection("127.0.0.1", port)
                await asyncio.gather(
                    self._pump(source, target, reader, far_writer, hello),
                    self._pump(target, source, far_reader, writer),
                )
            writer.close()

        return relay

    async def _pump(self, source, target, reader, writer, data=b""):
        """A cut holds the bytes back without closing anything, as a lost route does."""
        queue = asyncio.Queue()
        delivering = asyncio.create_task(self._deliver(queue, writer, (source, target)))
        with suppress(OSError):
            while data := data or await reader.read(CHUNK_BYTES):
                start = max(self._free_at.get((source, target), 0), time.monotonic())
                self._free_at[source, target] = sent = start + 8 * len(data) / self._bits_per_s
                queue.put_nowait((sent + self._round_trips[frozenset((source, target))] / 2, data))
                await asyncio.sleep(max(0, sent - time.monotonic() - 0.02))
                data = b""
        queue.put_nowait((0, b""))
        await delivering

    async def _deliver(self, queue, writer, ends):
        while True:
            due, data = await queue.get()
            await asyncio.sleep(due - time.monotonic())
            while self.cut_off in ends:
                await asyncio.sleep(0.05)
            if not data or writer.is_closing():
                writer.close()
                return
            writer.write(data)
