"""Runs the programs of one run against its heap."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from operator import attrgetter
from typing import Final

from msgspec import Struct

from konik.api.pb.node_run_pb2 import Failure, LogLine
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.notes import VALIDATED
from konik.statemachine import version
from konik.statemachine.programs import failures, variable_types
from konik.statemachine.programs.codec.messages import plain_message
from konik.statemachine.programs.errors import BUILT_IN_ERRORS, Error, Raised, Unsendable
from konik.statemachine.programs.host import Host
from konik.statemachine.programs.meter import FUEL_MAX, HEAP_BYTES_MAX, FinalMarks, LimitExceeded, Meter
from konik.statemachine.programs.module import Expression, Module, Program
from konik.statemachine.programs.objects import HeapObject, Value
from konik.statemachine.programs.operations.comparison import truth
from konik.statemachine.programs.runtime import Frame, Runtime
from konik.statemachine.programs.storage.cells import name_key
from konik.statemachine.programs.storage.heap import UNBOUND, UNREAD
from konik.statemachine.programs.values.decimals import default_decimals

_REPORT_FUEL: Final = FUEL_MAX // 10
"""The least fuel for turning an exception into a failure, and for reading a flag."""
_HEAP_RESERVE: Final = HEAP_BYTES_MAX // 4
"""What `finally` and `undo` may still store after a run has reached the heap limit."""

_is_changed: Final = attrgetter("changed")
_value_of: Final = attrgetter("value")


class ProgramFailed(Exception):
    """A program raised an exception or reached a limit. What it had written stays written."""

    def __init__(self, failure: Failure, is_masked: bool = False, is_literal: bool = False) -> None:
        super().__init__(failure.message)
        self.failure = failure
        self.is_masked, self.is_literal = is_masked, is_literal
        """Whether the failure must be masked even if the program is not."""


class EncodingFailed(ProgramFailed):
    """An expression has given a value that does not fit its type."""


class _NotEncoded(Raised):
    pass


class Rebinding(Struct, frozen=True):
    """A declared variable was rebound. `scalar` is false for a value that can change without being rebound."""

    thread: int
    name: str
    scalar: bool
    value: Value = UNREAD
    """The new value, if reading it from the heap would give the same."""


class Session:
    """Consecutive programs of one run, which share fuel and loaded objects.

    Only one session of a run may be between its first use and `commit`. It can be used again after `commit`.
    """

    _RUNTIME = Runtime

    def __init__(self, module: Module, host: Host) -> None:
        self._runtime = runtime = self._RUNTIME(module.definitions, host)
        self.meter: Meter = runtime
        self.logs: list[LogLine] = runtime.logs
        self.drawn = runtime.drawn

    def __del__(self) -> None:
        self._runtime.close()

    def take_stage(self) -> str | None:
        """Returns the text of the latest `stage` since the last call."""
        stage, self._runtime.stage = self._runtime.stage, None
        return stage

    def run(self, program: Program, thread: int, places: Sequence[str] = ()) -> int:
        """Returns the number of the edge by which the program leaves its node. Raises ProgramFailed."""
        runtime = self._runtime
        try:
            frame = runtime.start(thread, places, program.frames)
            header = (runtime.heap or runtime.open_heap()).cells.header
            if header.size <= HEAP_BYTES_MAX:
                header.size_allowed = HEAP_BYTES_MAX
            elif header.size > header.size_allowed > HEAP_BYTES_MAX:
                raise heap_limit()  # The reserve is used up too.
            edge: int = default_decimals().run(program.code, frame) or 0
            if header.size > header.size_allowed:
                # Raised after the program, which may record the result of a step that needs compensating.
                header.size_allowed = header.size + _HEAP_RESERVE
                raise heap_limit()
            return edge
        except (LimitExceeded, Raised) as cause:
            raise self._failed(cause) from None

    def evaluate(self, expression: Expression, thread: int, places: Sequence[str] = ()) -> VariableValue:
        """Raises ProgramFailed."""
        try:
            return default_decimals().run(_encoded, expression, self._runtime.start(thread, places, expression.frames))
        except (LimitExceeded, Raised) as cause:
            raise self._failed(cause) from None

    def reread(self, expression: Expression, value: VariableValue) -> VariableValue:
        """Decodes a value with the expression's type, and encodes it again. Raises ProgramFailed."""
        declared, runtime = expression.type, self._runtime
        runtime.final_marks = expression.final_marks
        try:
            return self._guarded(lambda _: declared.encode(declared.decode(value, runtime), runtime), 0)
        finally:
            runtime.final_marks = FinalMarks.DROP

    def call[T](self, function: Callable[..., T], *arguments: object) -> T:
        """Calls a function that uses the codec with this session's meter. Raises ProgramFailed."""
        return self._guarded(lambda _: function(*arguments), 0)

    def _guarded[T](self, action: Callable[[Frame], T], thread: int) -> T:
        try:
            return default_decimals().run(action, self._runtime.start(thread, (), 0))
        except (LimitExceeded, Raised) as cause:
            raise self._failed(cause) from None

    def _failed(self, cause: LimitExceeded | Raised) -> ProgramFailed:
        if isinstance(cause, LimitExceeded):
            return ProgramFailed(self._limit_failure(cause))
        kind = EncodingFailed if isinstance(cause, _NotEncoded) else ProgramFailed
        return kind(default_decimals().run(self._failure, cause.error), cause.error.is_masked, cause.error.is_literal)

    def _limit_failure(self, limit: LimitExceeded) -> Failure:
        return failures.plain_failure(BUILT_IN_ERRORS["LimitExceeded"], str(limit), self._runtime.place)

    def _failure(self, error: Error) -> Failure:
        runtime = self._runtime
        error.place, runtime.stack = error.place or runtime.place, 0
        try:
            with runtime.reserve(_REPORT_FUEL):
                failure = failures.to_failure(runtime, error)
                if version.RAISED_OBJECTS.is_in(runtime.language):
                    failures.keep(runtime, error, failure)
                return failure
        except LimitExceeded as limit:
            return self._limit_failure(limit)
        except Raised as second:
            # Its text or content cannot be computed. That is reported in its place.
            text = next((each for each in second.error.arguments if type(each) is str), "")
            failure = failures.plain_failure(second.error.classes, text, error.place)
            failure.cause.CopyFrom(failures.plain_failure(error.classes, "", error.place))
            return failure

    def is_true(self, name: str, thread: int) -> bool:
        """Tests a flag of a thread. An unbound name is false."""
        runtime = self._runtime
        runtime.switch_to(thread)
        try:
            with runtime.reserve(_REPORT_FUEL):
                value = default_decimals().run(runtime.read, runtime.slot(thread, name))
                return value is not UNBOUND and default_decimals().run(truth, value)
        except Raised, LimitExceeded:
            return False

    def forget(self, thread: int, names: Iterable[str]) -> None:
        """Unbinds names of a thread that has finished, so that their objects can be deleted."""
        for name in names:
            slot = self._runtime.slot(thread, name)
            slot.value, slot.changed, slot.rebound = UNBOUND, True, True

    def reset(self, thread: int, name: str) -> None:
        """Makes a name take the value of its Variable again when it is next read."""
        slot = self._runtime.slot(thread, name)
        slot.value, slot.changed, slot.rebound = UNREAD, False, False
        self._runtime.open_heap().delete_name(slot.thread, name)

    def assign(
        self,
        thread: int,
        name: str,
        value: VariableValue,
        *,
        is_typed: bool = True,
        is_strict: bool = False,
        typed_like: str = "",
    ) -> None:
        """Binds a name to a value from outside. Raises ProgramFailed if it does not fit the name's type.

        Without `is_typed`, only an input has a type, as in version 2 of the state machine. `typed_like` names an
        input whose type applies instead.
        """

        def assign(frame: Frame) -> None:
            runtime, definitions = frame.runtime, frame.runtime.definitions
            declared = definitions.variables.get(typed_like or name, definitions.any_type)
            declared = variable_types.type_of(runtime, thread, name) if is_typed and not typed_like else declared
            decoded = declared.decode_strictly(value, runtime) if is_strict else declared.decode(value, runtime)
            slot = runtime.slot(thread, name)
            slot.value, slot.changed, slot.rebound = decoded, True, True

        self._guarded(assign, thread)

    def as_declared(self, thread: int, name: str, *, is_strict: bool) -> Value:
        """Returns an input as its declared type reads it, or UNBOUND. Raises ProgramFailed if it does not fit.

        An input that programs have used is in the heap, and is encoded first, as for a task's argument.
        """

        def decode(frame: Frame) -> Value:
            runtime, definitions = frame.runtime, frame.runtime.definitions
            declared, bound = (
                definitions.variables.get(name, definitions.any_type),
                runtime.open_heap().read_name(thread, name),
            )
            if bound is UNBOUND:
                return UNBOUND
            value = runtime.host.variable(thread, name) if bound is UNREAD else declared.encode(bound, runtime)
            if value is None:
                return UNBOUND
            return declared.decode_strictly(value, runtime) if is_strict else declared.decode(value, runtime)

        return self._guarded(decode, thread)

    def rename(self, thread: int, names: Iterable[str], kept: Mapping[str, str]) -> None:
        """Unbinds `names`, which this session has not used. `kept` maps new names to those whose values they take."""
        self._runtime.open_heap().cells.rename(
            [name_key(thread, name) for name in names],
            {name_key(thread, new): name_key(thread, old) for new, old in kept.items()},
        )

    def leave_to(self, successor: Module) -> None:
        """Prepares the heap for the module of a migration."""
        definitions = self._runtime.definitions
        if version.PACKED_VALUES.is_in(definitions.language):
            if definitions.codec.shapes.digest != successor.definitions.codec.shapes.digest:
                self._runtime.open_heap().packing.keep_classes()

    @property
    def has_record_keys(self) -> bool:
        """Whether the run has ever used a record as a key of a dict or set."""
        return bool(self._runtime.open_heap().cells.header.record_keys) or self.meter.has_hashed_records

    def commit(self) -> list[Rebinding]:
        """Stores everything that programs have written. It cannot fail, because they have paid for it."""
        return default_decimals().run(self._commit)

    def _commit(self) -> list[Rebinding]:
        runtime, changes = self._runtime, []
        changed = [*filter(_is_changed, runtime.slots.values())]
        if changed or runtime.has_packed_values:
            heap = runtime.heap or runtime.open_heap()
            if runtime.has_packed_values:
                heap.count_holders(map(_value_of, changed))
            declared = runtime.definitions.variables
            for slot in changed:
                thread, name, value = slot.thread, slot.name, slot.value
                if value is UNBOUND and name not in declared:
                    heap.delete_name(thread, name)
                    continue
                is_known = heap.write_name(thread, name, value)
                if slot.rebound and name in declared:
                    is_scalar = is_known or not isinstance(value, HeapObject)
                    changes.append(Rebinding(thread, name, is_scalar, value if is_known else UNREAD))
        runtime.commit()
        return changes

    def render(self, name: str, thread: int, known: Value = UNREAD, fuel: int = 0) -> VariableValue | None:
        """Encodes the committed value of a name for readers, with fuel of its own. Returns None if there is none.

        `known` is a `Rebinding.value`, which saves opening the heap. With `fuel`, a value beyond that or another limit
        is marked as omitted.
        """
        declared = self._runtime.definitions.variables.get(name)
        # Only the value's own scalar type is sure to write it as it is.
        if getattr(declared, "kind", None) is type(known) and (message := plain_message(known)) is not None:
            return message
        return default_decimals().run(self._render, name, thread, fuel)

    def _render(self, name: str, thread: int, fuel: int) -> VariableValue | None:
        definitions, host = self._runtime.definitions, self._runtime.host
        for declared in (definitions.variables.get(name, definitions.any_type), definitions.any_type):
            runtime = Runtime(definitions, host)
            runtime.refill(fuel or FUEL_MAX)
            runtime.switch_to(thread)
            try:
                value: Value = runtime.open_heap().read_name(host.owner(thread, name), name)
                if value is UNREAD or value is UNBOUND:
                    return None
                return declared.encode(variable_types.readable(runtime, value), runtime)
            except Raised:
                continue  # The declared type is only a hint.
            except LimitExceeded:
                return VariableValue(omitted_bytes=0) if fuel else None
            finally:
                runtime.close()
        return None


def _encoded(expression: Expression, frame: Frame) -> VariableValue:
    runtime = frame.runtime
    runtime.spend(expression.cost)
    value = expression.code(frame)
    runtime.requires_classes = expression.requires_classes
    runtime.requires_zones = expression.requires_zones
    runtime.final_marks = expression.final_marks
    try:
        return _with_claim(expression, value, runtime)
    except Raised as cause:
        if isinstance(cause, Unsendable) and version.UNSENDABLE_VALUES.is_in(runtime.language):
            cause.error.classes = BUILT_IN_ERRORS["UnsendableValue"]
        raise _NotEncoded(cause.error) from None
    finally:
        runtime.requires_classes = False
        runtime.requires_zones = False
        runtime.final_marks = FinalMarks.DROP


def _with_claim(expression: Expression, value: Value, meter: Meter) -> VariableValue:
    """A record that the codec has made from a dict has not passed its validators, so its receiver runs them."""
    meter.has_made_record = False
    encoded = expression.type.encode(value, meter)
    if expression.claims_validity and value is not None and not meter.has_made_record:
        encoded.claim = VALIDATED
    return encoded


def heap_limit() -> LimitExceeded:
    return LimitExceeded(f"the values of the run exceeded the size limit of {HEAP_BYTES_MAX:,} bytes")
