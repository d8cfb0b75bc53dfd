"""Simulations in which runs compete for limits, while there are faults and partitions split."""

from collections.abc import Container
from datetime import timedelta
from pathlib import Path
from typing import Final

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest, TerminateWfRunRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Limit, Rate, parallel, sleep, workflow
from konik.statemachine.runs.wf_runs import TERMINAL
from tests.engine import permits
from tests.sim.faults import Cause
from tests.sim.guarantees import query
from tests.sim.partitions.cluster import Partitioned
from tests.sim.partitions.splits import Splitting
from tests.sim.python_workload import add, without_backoff
from tests.sim.world import Violation

KEYS: Final = 3
PAUSE_SECONDS: Final = 0.3
WATCH_SECONDS: Final = 0.05

imports = Limit("imports", concurrent=2)
crm = Limit("crm", concurrent=4, rate=Rate(20, per=timedelta(seconds=1), burst=2))
parking = Limit("parking", concurrent=2)


def _parks(n: int) -> bool:
    """Such a run never finishes, so that a cluster at rest has holders and waiters."""
    return n % 5 == 0


def _is_ended(n: int) -> bool:
    return n % 4 == 1


@workflow
def imports_rows(n: int) -> int:
    with imports(n % KEYS):
        total = sum([add.options(limit=crm(share=n % KEYS))(row) for row in parallel([0, n])])
    if _parks(n):
        with parking:
            sleep(timedelta(days=1))
    return total


class Importer:
    """Starts runs, and aborts or terminates some of them wherever they are."""

    def __init__(self, cluster: Partitioned) -> None:
        self._cluster = cluster
        self._count = self._open = 0

    def begin(self) -> None:
        definitions = [("PutLimit", each) for each in imports_rows.compiled.limits]
        self._call_in_turn([*definitions, ("PutWfSpec", without_backoff(imports_rows))], self._start)
        if not self._count:
            self._watch()

    def _call_in_turn(self, calls, then=lambda: None) -> None:
        def on_answer(_) -> None:
            self._call_in_turn(calls[1:], then)
            self._open -= 1

        if calls:
            self._open += 1
            self._cluster.call(*calls[0], on_answer)
        else:
            then()

    def _start(self) -> None:
        world, n = self._cluster.world, self._count
        self._count += 1
        calls = [("RunWf", RunWfRequest(wf_spec_name=imports_rows.name, id=_id(n).id, variables={"n": {"int": n}}))]
        if _is_ended(n):
            endings = ("AbortWfRun", AbortWfRunRequest), ("TerminateWfRun", TerminateWfRunRequest)
            method, request = world.random.choice(endings)
            calls.append((method, request(wf_run_id=_id(n))))
        self._call_in_turn(calls)
        world.after(world.between(0, 2 * PAUSE_SECONDS), lambda: self._cluster.is_faulty and self._start())

    def _watch(self) -> None:
        for node in (node for group in self._cluster.groups for node in group.running()):
            for state, settings, held, waiting in permits.stored_keys(node.store):
                self._cluster.counts["waiters seen"] += len(waiting)
                if len(held) > settings.concurrent > 0:
                    raise Violation(f"{state.id} has {len(held)} holders")
        self._cluster.world.after(WATCH_SECONDS, self._watch)

    def _run(self, n: int) -> WfRun:
        return WfRun.FromString(query(self._cluster.home(_id(n).id).machine, "GetWfRun", _id(n)).body)

    def _keys(self):
        return [each for group in self._cluster.groups for each in permits.stored_keys(group.machine.view)]

    def is_done(self) -> bool:
        if self._open:
            return False
        live = sum(self._run(n).status not in TERMINAL for n in range(self._count))
        at_keys = [(state.id.name, state.holders + state.waiters) for state, *_ in self._keys()]
        return at_keys == [(parking.name, live)] * bool(live)

    def check(self) -> None:
        permits.check_at_rest(*(group.machine.view for group in self._cluster.groups))
        for n in (n for n in range(self._count) if not _parks(n) and not _is_ended(n)):
            if ((run := self._run(n)).status, run.thread_runs[0].output.int) != (COMPLETED, n + 2):
                raise Violation(f"{run.id.id} has ended wrongly: {run.failure}")


def _id(n: int) -> WfRunId:
    return WfRunId(id=f"import-{n}")


class Limiting(Splitting):
    def __init__(self, seed: int, directory: Path, left_out: Container[Cause] = ()) -> None:
        super().__init__(seed, directory, left_out)
        self._clients.append(Importer(self))
