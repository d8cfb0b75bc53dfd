"""A session that also looks at the heap from outside: for retracing, and for the values of repairs."""

import decimal
from collections import Counter
from collections.abc import Callable, Iterable
from typing import Final, TypeVar

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.programs import variable_types
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.host import Host
from konik.statemachine.programs.meter import LimitExceeded
from konik.statemachine.programs.module import Module
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.runtime import Frame, Runtime, Slot
from konik.statemachine.programs.session import Rebinding, Session
from konik.statemachine.programs.storage.heap import UNBOUND
from konik.statemachine.programs.values.iteration import items_of
from konik.statemachine.programs.values.kinds import DECIMAL_CONTEXT, List

T = TypeVar("T")

_DRAWS_SKIPPED: Final = 2**48
"""More blocks of random bytes than a run can use."""


class _WatchedSlot(Slot):
    """Reports its assignments, each of which sets `rebound` after the value. Other slots pay nothing for that."""

    __slots__ = ("_on_assigned", "_rebound")

    def __init__(self, name: str, on_assigned: Callable[[Slot], None]) -> None:
        self._on_assigned = on_assigned
        super().__init__(0, name)

    @property
    def rebound(self) -> bool:
        return self._rebound

    @rebound.setter
    def rebound(self, is_rebound: bool) -> None:
        self._rebound = is_rebound
        if is_rebound:
            self._on_assigned(self)


class _Watcher:
    """It is apart from its session, which must be in no reference cycle."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self.places: dict[str, str] = {}
        self.assignments = Counter[str]()
        self.pinned: dict[tuple[str, int], Value] = {}

    def on_assigned(self, slot: Slot) -> None:
        self.places[slot.name] = self._runtime.place
        self.assignments[slot.name] += 1
        slot.value = self.pinned.get((slot.name, self.assignments[slot.name]), slot.value)


class ProbingSession(Session):
    """Watches the assignments to some names of thread 0."""

    def __init__(self, module: Module, host: Host, watched: Iterable[str] = ()) -> None:
        super().__init__(module, host)
        self._watched, self._watcher = tuple(watched), _Watcher(self._runtime)
        self.places = self._watcher.places
        """The source location of each watched name's latest assignment."""
        self.assignments = self._watcher.assignments
        """How often each watched name was assigned since `count_again`."""
        self._pinned = self._watcher.pinned
        self._watch()

    def _watch(self) -> None:
        self._runtime.slots = {(0, name): _WatchedSlot(name, self._watcher.on_assigned) for name in self._watched}

    def count_again(self) -> None:
        self.assignments.clear()
        self._pinned.clear()

    def pin(self, name: str, assignment: int) -> None:
        """Makes the name's assignment of that number restore the value that the name has now."""
        self._pinned[name, assignment] = self._look(0, name, lambda value: value)

    def commit(self) -> list[Rebinding]:
        changes = super().commit()
        self._pinned.clear()
        self._watch()
        return changes

    @property
    def draws(self) -> int:
        """How many blocks of random bytes the run has used."""
        return self._runtime.heap.cells.header.draws

    def skip_draws(self) -> None:
        self._runtime.heap.cells.header.draws += _DRAWS_SKIPPED

    @property
    def heap_bytes(self) -> int:
        """The size of the heap at the last commit."""
        return self._runtime.heap.cells.header.size

    def has_type(self, thread: int, name: str) -> bool:
        """Returns whether the code or the name's present value says how a value from outside is read."""
        runtime = self._runtime
        runtime.frame, runtime.stack = Frame(runtime, thread, ()), 0
        return type(variable_types.type_of(runtime, thread, name)) is not type(runtime.definitions.any_type)

    def show(self, thread: int, name: str) -> VariableValue | None:
        """Like `render`, but within this session, and also for an input that is still unread."""
        definitions = self._runtime.definitions
        declared = definitions.variables.get(name)
        shown = None if declared is None else self._look(thread, name, lambda value: declared.encode(value, self.meter))
        return shown or self._look(thread, name, self._show_untyped)

    def _show_untyped(self, value: Value) -> VariableValue:
        return self._runtime.definitions.any_type.encode(variable_types.readable(self._runtime, value), self.meter)

    def show_rows(self, thread: int, name: str) -> list[list[VariableValue | None]]:
        """Shows each part of each tuple in a list. A part that cannot be encoded is None."""

        def show(part: Value) -> VariableValue | None:
            try:
                return self._runtime.definitions.any_type.encode(part, self.meter)
            except Raised:
                self._runtime.stack = 0
                return None

        def show_all(rows: Value) -> list[list[VariableValue | None]]:
            return [[*map(show, items_of(self.meter, row))] for row in items_of(self.meter, rows)]

        return self._look(thread, name, show_all) or []

    def drop_items(self, thread: int, name: str, count: int) -> None:
        """Removes the first items of a list."""

        def drop(value: Value) -> None:
            if type(value) is List:
                del value.edit(self.meter)[:count]

        self._look(thread, name, drop)

    def _look(self, thread: int, name: str, use: Callable[[Value], T]) -> T | None:
        """Returns None if the name has no value, or if `use` raises. It has fuel of its own."""
        runtime = self._runtime
        runtime.frame, runtime.stack = Frame(runtime, thread, ()), 0
        runtime.refill()
        try:
            with decimal.localcontext(DECIMAL_CONTEXT):
                value = runtime.read(runtime.slot(thread, name))
                return None if value is UNBOUND else use(value)
        except (Raised, LimitExceeded):
            return None
