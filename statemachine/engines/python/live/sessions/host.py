"""A WfRun as its programs see it: the heap, the owners of names, and the time."""

from functools import cached_property
from typing import override

from konik.api.pb.node_run_pb2 import (
    RESULT_AS_DECLARED,
    Failure,
    NodeRun,
    ResultDoubt,
)
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.programs.steps.traits import traits_of
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.engines.python.live.sessions import seeds
from konik.statemachine.runs import user_tasks
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TASK_RUNS, VARIABLES, WF_RUNS, task_run_part, variable_part, wf_spec_key


class ReadOnlyHost:
    """The host for rendering a Variable in a query. It implements `programs.host.Host`, but no program runs on it."""

    def __init__(self, reader: Reader, prefix: bytes) -> None:
        self._reader = reader
        self._prefix = prefix
        self._heap = prefix + keys.PART_HEAP

    def get(self, key: bytes) -> bytes | None:
        found = self._reader.txn.get(self._heap + key)
        self._reader.loaded_bytes += len(found or b"")
        return found

    def put(self, key: bytes, value: bytes) -> None:
        raise AssertionError("a query writes to the heap")

    def delete(self, key: bytes) -> None:
        raise AssertionError("a query deletes from the heap")

    def task_result(self, guid: str) -> VariableValue | None:
        found = self._reader.load(TASK_RUNS, self._prefix + task_run_part(guid))
        return None if found is None else found.attempts[-1].output

    def class_table(self) -> str:
        wf_run = self._reader.load(WF_RUNS, self._prefix + keys.PART_WF_RUN)
        plan = None if wf_run is None else self._reader.plan(wf_spec_key(self._reader.tenant, wf_run.wf_spec_id))
        assert plan is not None, "a heap has no run"
        return plan.programs.module.definitions.codec.shapes.class_table

    def task_guid(self, thread: int) -> str:
        return ""

    def owner(self, thread: int, name: str) -> int:
        """A Variable's id already names its owner."""
        return thread

    def variable(self, thread: int, name: str) -> VariableValue | None:
        found = self._reader.load(VARIABLES, self._prefix + variable_part(self.owner(thread, name), name))
        return None if found is None else found.value

    def output(self, thread: int) -> VariableValue | None:
        return None

    def is_result(self, thread: int) -> bool:
        return False

    def doubt(self, thread: int) -> ResultDoubt:
        return RESULT_AS_DECLARED

    def caught(self, thread: int) -> Failure | None:
        return None

    def index(self, thread: int) -> int:
        return 0

    def now_ms(self) -> int:
        return self._reader.now_ms

    def active_version(self) -> int:
        return version.active(self._reader.txn)

    def note_progress(self, fuel: int) -> None:
        if self._reader.on_progress is not None:
            self._reader.on_progress(fuel)

    def run_id(self) -> str:
        return ""

    def started_by(self) -> str:
        return ""

    def is_default(self, name: str, value: VariableValue) -> bool:
        return False

    def form(self) -> UserTaskRun | None:
        return None

    def seed(self, draw: int) -> bytes:
        return b""


class RunHost(ReadOnlyHost):
    """The host of the programs that one step runs."""

    waited_ms = 0
    """See `At.waited_ms`. The wait's arguments are computed as of its original start."""
    overslept_ms = 0
    """If the step that the thread has just left is a sleep: how late its timer has fired."""
    clock_readings = 0
    step_doubt = RESULT_AS_DECLARED
    """It belongs to `step_output`."""
    is_volatile = False
    """Whether a program has read the clock or drawn a random value."""

    def __init__(self, run: Run, thread: int = 0) -> None:
        self._run, self._reader, self._prefix, self._thread = run, run.context, run.prefix, thread
        self._heap = run.prefix + keys.PART_HEAP
        self.step_output: VariableValue | None = None
        self.failure: Failure | None = None
        self.read: dict[bytes, None] | None = None
        """Collects the keys that are read, unless it is None."""
        self.written: list[bytes] = []
        self._threads: dict[int, ThreadRun] = {}
        """The threads that `owner` has looked up. Each name of a branch needs the same ones."""

    @override
    def get(self, key: bytes) -> bytes | None:
        if self.read is not None:
            self.read[key] = None
        return self._reader.txn.get(self._heap + key)

    @override
    def put(self, key: bytes, value: bytes) -> None:
        self.written.append(key)
        self._reader.txn.put(self._heap + key, value)

    @override
    def delete(self, key: bytes) -> None:
        self.written.append(key)
        self._reader.txn.delete(self._heap + key)

    @override
    def owner(self, thread: int, name: str) -> int:
        if thread == 0:
            return 0
        owned, number, known = self._run.plan.programs.owned, thread, self._threads
        while True:
            if number not in known:
                known[number] = self._run.thread(number)
            if name in owned[known[number].thread_spec_name]:
                return number
            if number == 0:
                return thread
            number = known[number].parent_thread_id

    @override
    def output(self, thread: int) -> VariableValue | None:
        return self.step_output

    @override
    def is_result(self, thread: int) -> bool:
        step = self._run.find_node_run(thread, self._run.thread(thread).current_node_position)
        return step is not None and traits_of(step).has_result

    @override
    def doubt(self, thread: int) -> ResultDoubt:
        return self.step_doubt

    @override
    def task_guid(self, thread: int) -> str:
        step = self._run.find_node_run(thread, self._run.thread(thread).current_node_position)
        return "" if step is None else step.task.task_run_id.task_guid

    @override
    def caught(self, thread: int) -> Failure | None:
        return self.failure

    @override
    def index(self, thread: int) -> int:
        return self._run.thread(thread).group_index

    @override
    def now_ms(self) -> int:
        self.is_volatile = True
        self.clock_readings += 1
        return self._reader.now_ms - self.waited_ms

    @override
    def run_id(self) -> str:
        return keys.wf_run_text(self._run.wf_run.id)

    @override
    def started_by(self) -> str:
        return self._run.wf_run.started_by

    @override
    def is_default(self, name: str, value: VariableValue) -> bool:
        return self._run.plan.programs.is_default(name, value)

    @override
    def form(self) -> UserTaskRun | None:
        if (step := self._last_step()) is None or not step.user_task.HasField("user_task_run_id"):
            return None
        return user_tasks.require(self._run.context, step.user_task.user_task_run_id)

    def _last_step(self) -> NodeRun | None:
        return self._run.find_node_run(self._thread, self._run.thread(self._thread).current_node_position)

    @override
    def seed(self, draw: int) -> bytes:
        self.is_volatile = True
        return self._seed

    @cached_property
    def _seed(self) -> bytes:
        return seeds.current(self._run, seeds.stored(self._run).generation)
