"""Builds a state of gigabytes in minutes, and makes data directories from it.

The state machine finishes one job and one workflow in memory. Their records are cloned with other ids, times and
values, in the order in which the benchmark's load would have written them. Indexes, timers, counts and the checksum are
exact. Jobs have generated ids. Workflows have random ones, like ids that callers choose, which scatter their pages.
"""

import random
import secrets
import shutil
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime
from itertools import starmap
from pathlib import Path
from typing import Any, Final

import msgpack
from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.internal_pb2 import Timer
from konik.bench.load import STEPS
from konik.bench.state.load import RETENTION, mail, random_order, token
from konik.bench.workloads import orders
from konik.cluster.config import load
from konik.cluster.data_directory import LOG_DIRECTORY, STATE_DIRECTORY, founders
from konik.cluster.journal.identity import Identity
from konik.cluster.journal.journal import bootstrap
from konik.cluster.raft.messages import Entry
from konik.cluster.store.checkpoint_record import MEMBERS, Checkpoint
from konik.cluster.store.image import MAP_BYTES, Image
from konik.cluster.store.state_checksum import MODULUS, pair_hash
from konik.statemachine.indexing import samples
from konik.statemachine.partitions.restores import LINEAGE_TERMS
from konik.statemachine.storage import counts, keys
from konik.statemachine.topology.routes import ID_BYTES, sorted_id
from konik.testing import Cluster

DATA: Final = "data.mdb"

_FIRST_MS: Final = 1_700_000_000_500
_RETENTION_MS: Final = int(RETENTION.total_seconds()) * 1000
_MILLISECONDS: Final = range(300, 1000)
"""Within a second, the times whose nanoseconds take five bytes. A clone's fields must keep their lengths."""

_TENANT: Final = "default"
_INDEX, _TERM = 1_000, 1
_ROUNDS_PER_COMMIT: Final = 100

Pair = tuple[bytes, bytes]


class Model:
    """The records of one finished run. `tokens` are the parts of its inputs that differ in each clone."""

    def __init__(self, cluster: Cluster, tokens: list[str], *start: Any) -> None:
        before = cluster.engine.view.snapshot()
        run = cluster.start(*start).read()
        id, self._spec = run.id.id.encode(), run.wf_spec_id
        sampled = dict(self._sample_entries(run.id.id, _FIRST_MS))
        added = [(key, value) for key, value in cluster.engine.view.items() if key not in before]
        self.counts = {key: counts.of_row(value) for key, value in added if key.startswith(keys.COUNT)}
        self._packed: bytes = msgpack.packb([(key, value) for key, value in added if id in key and key not in sampled])
        self._old, self._tokens = [id, *_encodings(_FIRST_MS), *map(str.encode, tokens)], len(tokens)

    def clone(self, id: str, time_ms: int) -> tuple[Pair, ...]:
        packed, new = (
            self._packed,
            [id.encode(), *_encodings(time_ms), *(token().encode() for _ in range(self._tokens))],
        )
        for old_part, new_part in zip(self._old, new, strict=True):
            packed = packed.replace(old_part, new_part)
        pairs: tuple[Pair, ...] = msgpack.unpackb(packed, use_list=False)
        return pairs + self._sample_entries(id, time_ms)

    def _sample_entries(self, id: str, time_ms: int) -> tuple[Pair, ...]:
        """They depend on a hash of the id, so they cannot be cloned."""
        spec = self._spec
        groups = samples.groups(_TENANT, samples.top_level(spec.name, id), spec.name, spec.major_version, spec.revision)
        return tuple((each + keys.long(time_ms) + keys.text(id), WfRunId(id=id).SerializeToString()) for each in groups)


def _encodings(time_ms: int) -> list[bytes]:
    """Returns the forms in which a run's records hold its time."""
    messages = Timestamp(seconds=time_ms // 1000, nanos=time_ms % 1000 * 10**6), Timer(subject_created_ms=time_ms)
    return [keys.long(time_ms), keys.long(time_ms + _RETENTION_MS), *(each.SerializeToString() for each in messages)]


class History:
    """An endless series of finished runs. `rest` completes those so far to a state."""

    def __init__(self) -> None:
        cluster = Cluster(orders, mail, retries=True, now=datetime.fromtimestamp(_FIRST_MS / 1000, UTC))
        kept = {keys.META, keys.INDEX, *keys.HOMES}
        self._definitions = {key: value for key, value in cluster.engine.view.items() if key[:1] in kept}
        order, one, other = random_order(), token(), token()
        articles = [text for line in order.lines for text in (line.sku, line.name.split()[-1])]
        self._workflow = Model(cluster, [one, order.id, order.customer, *articles], orders, one, order)
        self._job = Model(cluster, [one, other], mail, f"{one}@example.org", f"Order {other}")
        self._second, self._counts = _FIRST_MS // 1000, Counter[bytes]()

    def next_round(self) -> Iterator[Pair]:
        """Yields the records of a workflow, and of as many jobs as it has tasks."""
        self._second += 1
        first, *others = sorted(1000 * self._second + each for each in random.sample(_MILLISECONDS, 1 + STEPS))
        self._counts.update(self._workflow.counts)
        yield from self._workflow.clone(random.randbytes(ID_BYTES).hex(), first)
        for time_ms in others:
            self._counts.update(self._job.counts)
            yield from self._job.clone(sorted_id(time_ms, random.randbytes(ID_BYTES)), time_ms)

    def rest(self) -> dict[bytes, bytes]:
        return self._definitions | {key: keys.long(count) for key, count in self._counts.items()}


def build(directory: Path, size: int, on_progress: Callable[[int], None]) -> None:
    """Creates `directory` with a state whose records take at least `size` bytes of pages."""
    unfinished = directory.with_name(f"{directory.name}.unfinished")
    shutil.rmtree(unfinished, ignore_errors=True)
    unfinished.mkdir(parents=True)
    history, checksum = History(), 0
    with closing(Image(unfinished, 2 * size + MAP_BYTES)) as image:
        image.write(Checkpoint(b"", "", _INDEX, _TERM, 0, {}), history.rest())  # Its version allows blocks.
        while image.occupied_bytes < size:
            on_progress(image.occupied_bytes)
            pairs = dict(pair for _ in range(_ROUNDS_PER_COMMIT) for pair in history.next_round())
            checksum += sum(starmap(pair_hash, pairs.items()))
            image.write(Checkpoint(b"", "", _INDEX, _TERM, 0, {}), pairs)
            image.renew()
        rest = history.rest()
        checksum += sum(starmap(pair_hash, rest.items()))
        image.write(Checkpoint(b"", "", _INDEX, _TERM, checksum % MODULUS, {}), rest)
    unfinished.rename(directory)


def install(built: Path, configuration: Path) -> None:
    """Creates a node's data directory as a restore does, but keeps the order of the pages, which a restore improves."""
    config = load(configuration)
    state = config.data_dir / STATE_DIRECTORY
    state.mkdir(parents=True)
    shutil.copyfile(built / DATA, state / DATA)
    with closing(Image(state, (state / DATA).stat().st_size + MAP_BYTES)) as image:
        found = image.checkpoint()
        assert found is not None, "`build` writes a checkpoint"
        image.write(
            replace(found, cluster=config.cluster_bytes, node=config.node, meta={MEMBERS: founders(config).pack()}), {}
        )
    identity = Identity(config.cluster_bytes, config.node, secrets.token_bytes(16))
    bootstrap(
        str(config.data_dir / LOG_DIRECTORY),
        identity,
        founders(config),
        Entry(_INDEX, _TERM, b""),
        term=_TERM + LINEAGE_TERMS,
    )
