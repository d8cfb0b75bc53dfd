"""What a session needs from the engine."""

from typing import Protocol

from konik.api.pb.node_run_pb2 import Failure, ResultDoubt
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.values_pb2 import VariableValue


class Storage(Protocol):
    """The bytes of one run's heap. Keys are relative to the run's own prefix and have at most 210 bytes."""

    def get(self, key: bytes) -> bytes | None: ...

    def put(self, key: bytes, value: bytes) -> None: ...

    def delete(self, key: bytes) -> None: ...

    def task_result(self, guid: str) -> VariableValue | None:
        """Returns the result of one of the run's tasks. The heap refers to it instead of storing a copy."""

    def class_table(self) -> str:
        """Returns that of the run's present version. The module of another version needs it to read the heap."""


class Host(Storage, Protocol):
    """One run, as its programs see it. Threads are identified by their number in the run."""

    def owner(self, thread: int, name: str) -> int:
        """Returns the thread that owns a name: this one or an ancestor. An undeclared name belongs to this one."""

    def variable(self, thread: int, name: str) -> VariableValue | None:
        """Returns the value of the owner's Variable, or None if there is no such Variable."""

    def output(self, thread: int) -> VariableValue | None:
        """Returns the output of the step that the thread has just left, or an interrupt handler's event content."""

    def is_result(self, thread: int) -> bool:
        """Returns whether that output is the result of a task or child workflow, and not a value from a client."""

    def doubt(self, thread: int) -> ResultDoubt:
        """Returns what the program must expect of that result."""

    def task_guid(self, thread: int) -> str:
        """Returns the guid of the task that the thread has just left, or an empty string."""

    def caught(self, thread: int) -> Failure | None:
        """Returns the failure by which the thread reached its current node."""

    def index(self, thread: int) -> int:
        """Returns the thread's index in its group."""

    def now_ms(self) -> int:
        """Returns the time of the log entry."""

    def active_version(self) -> int:
        """Returns that of the state machine. It matters only for values that no earlier release has written."""

    def note_progress(self, fuel: int) -> None:
        """A long session has spent this much more. The call can pause it."""

    def run_id(self) -> str: ...

    def started_by(self) -> str: ...

    def is_default(self, name: str, value: VariableValue) -> bool:
        """Returns whether the value is the default of that input."""
        ...

    def form(self) -> UserTaskRun | None:
        """Returns the form of the step whose `output` the programs read."""

    def seed(self, draw: int) -> bytes:
        """Returns the secret behind `uuid4()` and `random`. The session mixes in the run's id and `draw`, a counter."""
