"""A state in memory that counts the keys which a step reads and writes."""

from collections.abc import Iterator

from konik.testing.engine import MemoryView


class CountingView(MemoryView):
    """Counts the keys that are read and written."""

    reads = writes = 0

    def get(self, key: bytes) -> bytes | None:
        self.reads += 1
        return super().get(key)

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        for pair in super().scan(start, stop):
            self.reads += 1
            yield pair

    def put(self, key: bytes, value: bytes) -> None:
        self.writes += 1
        super().put(key, value)

    def delete(self, key: bytes) -> None:
        self.writes += 1
        super().delete(key)
