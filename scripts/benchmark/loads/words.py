"""One side of the part `words`.

`fill DIRECTORY LOAD STORED` runs a load in the test kit, and applies its entries to a real store. `count DIRECTORY
SEARCH…` then applies further runs and searches, so that valgrind counts them without the timers of a node.

It also runs with an earlier commit's interpreter, so it may import only what that commit has.
"""

import pickle
import random
import sys
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from datetime import timedelta
from functools import partial
from itertools import batched
from pathlib import Path
from unittest.mock import patch

from konik.api.pb.internal_pb2 import SetRandomSecret
from konik.api.pb.overview_pb2 import FindRunsRequest, RunMatchList
from konik.bench.scenarios import orders
from konik.bench.state.load import mail, token
from konik.cluster.store.startup import open_store
from konik.sdk import task, workflow
from konik.statemachine import version
from konik.statemachine.entry import Batch
from konik.statemachine.machine import Machine
from konik.statemachine.storage import keys
from konik.testing import Cluster

Entries = list[tuple[int, Batch]]

RUNS_PER_CHECKPOINT = 250
WARM_UP_RUNS = 10
COUNTED_RUNS = 20
"""They share a checkpoint, and are so few that most entries rewrite a block of their own, as in a large state."""
PAGE_MATCHES = 20

FIRST_NAMES = "Ada Anna Ben Chen Fatima Jean-Luc John Jörg Léa Maria Mohammed Nora Olga Priya Søren Zoë".split()
STREETS = "Street", "Road", "Avenue", "Lane"
SENTENCES = (
    "The water came through the ceiling of the kitchen while nobody was at home.",
    "On Monday a neighbour called us, and we turned off the main valve at once.",
    "My car was hit from behind at the traffic lights, and the driver left.",
    "I have attached the invoice of the plumber and three photographs.",
    "The storm broke two windows, and the rain ruined the carpet below them.",
)


@dataclass
class Claim:
    claimant: str
    email: str
    address: str
    report: str


def random_name() -> str:
    return orders.random_order().customer.split()[1]


def random_claim() -> Claim:
    first = random.choice(FIRST_NAMES)
    last = "-".join(random_name() for _ in range(random.choice((1, 1, 1, 2))))
    street = f"{random.randrange(1, 200)} {random_name()} {random.choice(STREETS)}"
    return Claim(
        claimant=f"{first} {last}",
        email=f"{first}.{last}@example.com".lower(),
        address=f"{street}, {random.randrange(10_000, 99_999)} {random_name()}",
        report=" ".join(random.sample(SENTENCES, 3)),
    )


@task
async def process(claim: Claim, step: str) -> str:
    return orders.random_id()


@workflow
async def settle(claim: Claim) -> None:
    for step in ("check", "assess", "pay", "notify"):
        await process(claim, step)


def run_order(cluster: Cluster) -> None:
    order = orders.random_order()
    run = cluster.start(orders.buy.options(id=orders.run_id(order)), order)
    cluster.send(orders.paid, order.id, orders.random_id())
    assert run.result


def run_claim(cluster: Cluster) -> None:
    assert cluster.start(settle, random_claim()).result is None


def run_job(cluster: Cluster) -> None:
    assert cluster.start(mail, f"{token()}@example.org", f"Order {token()}").result


LOADS: dict[str, Callable[[Cluster], None]] = {"orders": run_order, "claims": run_claim, "jobs": run_job}


def recorded(load: str, runs: int) -> Iterator[Entries]:
    """Yields the log entries of each run. Those of the first include the definitions."""
    entries = Entries()
    apply = Machine.apply

    def record(machine: Machine, index: int, batch: Batch) -> object:
        entries.append((index, batch))
        return apply(machine, index, batch)

    with patch.object(Machine, "apply", record):
        cluster = Cluster(orders.buy, settle, mail)
    with patch.object(cluster.engine.machine, "apply", partial(record, cluster.engine.machine)):
        cluster.engine.call("konik.SetRandomSecret", SetRandomSecret(secret=random.randbytes(32)))
        rare = replace(random_claim(), claimant="Ben Okafor", address="1 Long Street, 10115 Berlin")
        cluster.start(settle, rare)
        for _ in range(runs):
            LOADS[load](cluster)
            cluster.skip(timedelta(milliseconds=random.randrange(1, 1_000)))
            yield entries[:]
            entries.clear()


class Replica:
    """A state machine on a store, without the log and the network."""

    def __init__(self, directory: Path) -> None:
        self.store = open_store(directory / "state.lmdb", b"words", "node")
        is_new = self.store.get(version.KEY) is None
        self.store.put(version.KEY, keys.number(version.KNOWN))
        self._machine = Machine(self.store, self._on_error)
        if is_new:
            self._machine.begin_term(1, 1)

    def _on_error(self, index: int, command: object, error: Exception) -> None:
        raise error

    def apply(self, runs: Iterable[Entries]) -> None:
        """Ends with a checkpoint."""
        for entries in runs:
            for index, batch in entries:
                for step in self._machine.apply(index, batch):
                    assert step.result is None or not step.result.code, step.result
        fold = self.store.freeze()
        for _ in fold:
            pass
        assert self.store.frozen is not None and fold.sum is not None
        checkpoint = replace(self.store.checkpoint, index=index, hash=fold.sum)
        self.store.image.reserve_and_write(checkpoint, self.store.frozen.pairs)
        self.store.settle(checkpoint)

    def find(self, text: str) -> int:
        """Returns the number of matches, up to a page. It starts with no block in the cache."""
        self.store.image.renew()
        request = FindRunsRequest(text=text, limit=PAGE_MATCHES)
        found = 0
        while True:
            answer = self._machine.query("FindRuns", "default", "anonymous", request.SerializeToString())
            page = RunMatchList.FromString(answer.body)
            found += len(page.results)
            if found >= PAGE_MATCHES or not page.bookmark:
                return found
            request.bookmark = page.bookmark


def fill(directory: Path, load: str, stored: int) -> None:
    """Prints the bytes per run of the pages that hold records."""
    random.seed(load)
    replica = Replica(directory)
    runs = recorded(load, stored + WARM_UP_RUNS + COUNTED_RUNS)
    for numbers in batched(range(stored), RUNS_PER_CHECKPOINT, strict=False):
        replica.apply([next(runs) for _ in numbers])
    (directory / "entries").write_bytes(pickle.dumps(list(runs)))
    print(replica.store.image.occupied_bytes / stored)


def count(directory: Path, searches: Iterable[str]) -> None:
    """Announces each case as `versions.million_instructions` expects."""
    replica = Replica(directory)
    runs = pickle.loads((directory / "entries").read_bytes())
    replica.apply(runs[:WARM_UP_RUNS])
    replica.find("warm up")
    input("runs\n")
    replica.apply(runs[WARM_UP_RUNS:])
    input(f"{COUNTED_RUNS}\n")
    for text in searches:
        input(f"{text}\n")
        assert replica.find(text), f"no run has {text!r}"
        input("1\n")


if __name__ == "__main__":
    match sys.argv[1:]:
        case "fill", directory, load, stored:
            fill(Path(directory), load, int(stored))
        case "count", directory, *searches:
            count(Path(directory), searches)
