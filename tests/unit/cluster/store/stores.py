"""Fills and exports a store, and sets the free space of its disk."""

import shutil
from compression import zstd
from contextlib import closing
from types import SimpleNamespace

from konik.cluster.store.snapshot import export


def run(chance):
    """Returns the pairs of something like a run, which repeat its id and its value."""
    id, value = chance.randbytes(16).hex().encode(), chance.randbytes(200).hex().encode()
    return {b"r%b/%02d" % (id, part): b"%b %b %b" % (id, value, chance.randbytes(15)) for part in range(30)}


def save(bench, store, changes):
    store.write(changes)
    bench.checkpoint(store, store.checkpoint.index + 1)


def exported(bench, store):
    """Returns the snapshot's LMDB file, or the error."""
    outcomes: list = []
    export(store, bench.thread, outcomes.append, outcomes.append)
    bench.run()
    (outcome,) = outcomes
    if isinstance(outcome, BaseException):
        return outcome
    with closing(outcome):
        return zstd.decompress(b"".join(outcome.chunks()))


def leave_free(monkeypatch, size):
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=size))
