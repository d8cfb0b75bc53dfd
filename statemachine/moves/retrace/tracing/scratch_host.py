"""The host of retraced programs."""

from collections.abc import Callable, Mapping
from typing import override

from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.retracing_pb2 import TraceCursor
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits
from konik.statemachine.engines.python.live.sessions import seeds
from konik.statemachine.engines.python.live.sessions.host import RunHost
from konik.statemachine.moves.retrace.tracing import outcomes
from konik.statemachine.moves.retrace.tracing.workspace import ScratchHeap
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.runs.wf_runs import Run


class ScratchHost(RunHost):
    """The run as a version's programs would have seen it at one point of the history."""

    def __init__(self, run: Run, plan: Plan, heap: ScratchHeap, cursors: Mapping[int, TraceCursor]) -> None:
        super().__init__(run)
        self._plan, self._cells, self._cursors = plan, heap, cursors
        self.ms = 0
        self.load_output: Callable[[], VariableValue | None] = lambda: None
        """An output is loaded only if a program reads it."""
        self.has_result = False
        self.step: NodeRun | None = None
        self.seeds = list(seeds.stored(run).ranges)

    @override
    def get(self, key: bytes) -> bytes | None:
        return self._cells.get(key)

    @override
    def put(self, key: bytes, value: bytes) -> None:
        self._cells.written[key] = value
        self.note_progress(limits.FUEL_PER_SCRATCH_CELL)

    @override
    def delete(self, key: bytes) -> None:
        self._cells.written[key] = None

    @override
    def owner(self, thread: int, name: str) -> int:
        number = thread
        while number in self._cursors:
            if name in self._plan.programs.owned[self._cursors[number].thread_spec]:
                return number
            if number == 0:
                break
            number = self._run.thread(number).parent_thread_id
        return thread

    @override
    def variable(self, thread: int, name: str) -> VariableValue | None:
        is_input = name in self._plan.programs.module.definitions.inputs
        return outcomes.first_input(self._run, self._plan, name) if is_input else None

    @override
    def is_default(self, name: str, value: VariableValue) -> bool:
        return self._plan.programs.is_default(name, value)

    @override
    def output(self, thread: int) -> VariableValue | None:
        return self.load_output()

    @override
    def is_result(self, thread: int) -> bool:
        return self.has_result

    @override
    def _last_step(self) -> NodeRun | None:
        return self.step

    @override
    def task_guid(self, thread: int) -> str:
        """A scratch heap has its own copies, because the run can drop a task before the heap is installed."""
        return ""

    @override
    def now_ms(self) -> int:
        self.clock_readings += 1
        return self.ms

    @override
    def seed(self, draw: int) -> bytes:
        """An earlier release has recorded no seed. The present secret is then right unless the leader has changed."""
        return seeds.of_draw(self.seeds, draw) or seeds.current(self._run, 0)
