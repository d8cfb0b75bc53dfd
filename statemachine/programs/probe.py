"""A session that also looks at the heap from outside: for retracing, and for the values of repairs."""

import decimal
from collections import Counter
from collections.abc import Callable, Iterable
from typing import Final, override

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.programs import variable_types
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.host import Host
from konik.statemachine.programs.meter import FUEL_MAX, LimitExceeded, Meter
from konik.statemachine.programs.module import Module
from konik.statemachine.programs.objects import HeapObject, Value
from konik.statemachine.programs.runtime import Definitions, Runtime, Slot
from konik.statemachine.programs.session import Rebinding, Session
from konik.statemachine.programs.storage.heap import UNBOUND
from konik.statemachine.programs.values.iteration import items_of
from konik.statemachine.programs.values.kinds import DECIMAL_CONTEXT, List

_DRAWS_SKIPPED: Final = 2**48
"""More blocks of random bytes than a run can use."""
_UNREACHABLE: Final = 2**30


class _WatchedSlot(Slot, kw_only=True):
    """Reports its assignments, each of which sets `rebound` after the value. Other slots pay nothing for that."""

    on_assigned: Callable[[Slot], None]

    @override
    def __setattr__(self, name: str, value: object) -> None:
        Slot.__setattr__(self, name, value)
        if name == "rebound" and value:
            self.on_assigned(self)


class _WatchedRuntime(Runtime):
    """Reports the start of each statement, which sets `place`."""

    __slots__ = ("_place", "on_statement")

    def __init__(self, definitions: Definitions, host: Host) -> None:
        self.on_statement: Callable[[], None] | None = None
        super().__init__(definitions, host)

    @property  # type: ignore[explicit-override]  # mypy does not see it on a property with a setter.
    @override
    def place(self) -> str:
        return self._place

    @place.setter
    def place(self, place: str) -> None:
        self._place = place
        if self.on_statement is not None:
            self.on_statement()

    @override
    def close(self) -> None:
        self.on_statement = None
        super().close()


class _Watcher:
    """It is apart from its session, which must be in no reference cycle."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self.places: dict[str, str] = {}
        self.changes = Counter[str]()
        self.pinned: dict[tuple[str, int], Value] = {}
        self.deferred: dict[str, tuple[int, Value]] = {}
        self.contents: dict[str, VariableValue | None] = {}
        """What the names whose changes in place count have held when they were last seen."""
        self.is_counting = True
        self.fuel = 0
        """What is left for looking at them before each statement."""

    def on_assigned(self, slot: Slot) -> None:
        self.places[slot.name] = self._runtime.place
        self.changes[slot.name] += self.is_counting
        slot.value = self.pinned.get((slot.name, self.changes[slot.name]), slot.value)
        if slot.name in self.contents:
            if self.fuel > 0:
                self.contents[slot.name] = self.content(slot.name)
            self.on_statement()

    def on_statement(self) -> None:
        if self.fuel > 0:
            self.count_mutations(1)
        if self.deferred and all(self.changes[name] >= count for name, (count, _) in self.deferred.items()):
            for name, (_, value) in self.deferred.items():
                slot = self._runtime.slots[0, name]
                slot.value, slot.changed = value, True
            self.deferred.clear()
            self.contents.clear()

    def count_mutations(self, weight: int) -> None:
        for name, seen in self.contents.items():
            if (content := self.content(name)) != seen:
                self.contents[name] = content
                self.changes[name] += weight

    def content(self, name: str) -> VariableValue | None:
        """Returns None for a value that cannot change in place, or cannot be encoded."""
        runtime = self._runtime
        meter = Meter(language=runtime.language)
        try:
            value = runtime.read(runtime.slots[0, name])
            return runtime.definitions.any_type.encode(value, meter) if isinstance(value, HeapObject) else None
        except Raised, LimitExceeded:
            return None
        finally:
            self.fuel -= meter.used
            runtime.count(meter.used)


class ProbingSession(Session):
    """Watches the changes to some names of thread 0."""

    _RUNTIME = _WatchedRuntime
    _runtime: _WatchedRuntime

    def __init__(self, module: Module, host: Host, watched: Iterable[str] = ()) -> None:
        super().__init__(module, host)
        self._watched, self._watcher = tuple(watched), _Watcher(self._runtime)
        self.places = self._watcher.places
        """The source location of each watched name's latest assignment."""
        self.assignments = self._watcher.changes
        """How often each watched name was assigned since `count_again`, or changed in place since `watch_content`."""
        self.deferred = self._watcher.deferred
        """The names that have yet to get their values back. See `defer`."""
        self._pinned = self._watcher.pinned
        self._watch()

    def _watch(self) -> None:
        self._runtime.slots = {
            (0, name): _WatchedSlot(0, name, on_assigned=self._watcher.on_assigned) for name in self._watched
        }

    def count_again(self) -> None:
        self.assignments.clear()
        self._pinned.clear()
        self._watcher.contents.clear()
        self._watcher.is_counting, self._watcher.fuel, self._runtime.on_statement = True, FUEL_MAX, None

    def watch_content(self, name: str) -> None:
        """Also counts each statement that changes the name's object, through whatever alias."""
        self._runtime.on_statement = self._watcher.on_statement
        self._watcher.contents[name] = self._look(0, name, lambda _: self._watcher.content(name))

    def end_statement(self) -> None:
        """Call it after the last program, whose last statement no other one follows."""
        if self.deferred:
            with decimal.localcontext(DECIMAL_CONTEXT):
                self._watcher.on_statement()

    def on_crash(self) -> None:
        """Ends what `watch_content` started. A change that was too costly to locate gets an unreachable count."""
        watcher = self._watcher
        if watcher.contents:
            if watcher.fuel <= 0 and not self.deferred:
                with decimal.localcontext(DECIMAL_CONTEXT):
                    watcher.count_mutations(_UNREACHABLE)
            watcher.is_counting = False
            watcher.contents.clear()

    def pin(self, name: str, assignment: int) -> None:
        """Makes the name's assignment of that number restore the value that the name has now."""
        self._pinned[name, assignment] = self._look(0, name, lambda value: value)

    def defer(self, name: str, meanwhile: str, changes: int) -> None:
        """Gives the name the value of another, until each deferred name has had its number of changes."""
        self.deferred[name] = changes, self._look(0, name, lambda value: value)
        self.alias(name, meanwhile)

    def alias(self, name: str, other: str) -> None:
        """Binds a name of thread 0 like another. That is not counted as an assignment."""
        slot = self._runtime.slot(0, name)
        slot.value, slot.changed = (self._look(0, other, lambda value: [value]) or [UNBOUND])[0], True

    @override
    def commit(self) -> list[Rebinding]:
        changes = super().commit()
        self._pinned.clear()
        self._watcher.contents.clear()
        self._watch()
        return changes

    @property
    def draws(self) -> int:
        """How many blocks of random bytes the run has used."""
        return self._runtime.open_heap().cells.header.draws

    def is_since_skip(self, draw: int) -> bool:
        """Returns whether the draw of that number comes after the latest `skip_draws`."""
        return draw // _DRAWS_SKIPPED == self.draws // _DRAWS_SKIPPED

    def skip_draws(self) -> None:
        self._runtime.open_heap().cells.header.draws += _DRAWS_SKIPPED

    @property
    def heap_bytes(self) -> int:
        """The size of the heap at the last commit."""
        return self._runtime.open_heap().cells.header.size

    def used_by(self, thread: int) -> list[tuple[int, str]]:
        """Returns the owner and the name of all that the thread has read or assigned since the last commit."""
        return [(slot.thread, slot.name) for slot in self._runtime.visible_slots.get(thread, {}).values()]

    def is_bound(self, thread: int, name: str) -> bool:
        return bool(self._look(thread, name, lambda _: True))

    def has_type(self, thread: int, name: str) -> bool:
        """Returns whether the code or the name's present value says how a value from outside is read."""
        runtime = self._runtime
        runtime.switch_to(thread)
        return type(variable_types.type_of(runtime, thread, name)) is not type(runtime.definitions.any_type)

    def inferred_type(self, name: str) -> object:
        return self._look(0, name, lambda value: variable_types.inferred(self._runtime, name, value))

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

    def _look[T](self, thread: int, name: str, use: Callable[[Value], T]) -> T | None:
        """Returns None if the name has no value, or if `use` raises. It has fuel of its own."""
        runtime = self._runtime
        runtime.switch_to(thread)
        runtime.refill()
        try:
            with decimal.localcontext(DECIMAL_CONTEXT):
                value = runtime.read(runtime.slot(thread, name))
                return None if value is UNBOUND else use(value)
        except Raised, LimitExceeded:
            return None
