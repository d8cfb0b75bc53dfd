"""The state that running code works on: the session's runtime, one activation's frame, and callable code."""

import decimal
from collections.abc import Callable
from collections.abc import Sequence as HostSequence
from dataclasses import dataclass, field
from datetime import datetime, time
from hashlib import blake2b
from typing import Any, Final, TypeAlias, override

from msgspec import Struct

from konik.api.pb.node_run_pb2 import LogLine
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs import tag_groups
from konik.statemachine import version
from konik.statemachine.programs.codec import Codec, WireType
from konik.statemachine.programs.codec.messages import parse
from konik.statemachine.programs.errors import Error, type_error
from konik.statemachine.programs.host import Host
from konik.statemachine.programs.meter import OBJECT_COST, Meter, capacity_of
from konik.statemachine.programs.objects import HeapObject, Value
from konik.statemachine.programs.storage.heap import UNBOUND, UNREAD, Heap
from konik.statemachine.programs.values.classes import Classes, ExceptionClass
from konik.statemachine.programs.values.growing_text import GrowingText
from konik.statemachine.programs.values.kinds import Zone
from konik.statemachine.programs.values.packed import (
    COPIED_PER_UNIT,
    JSON_PER_UNIT,
    TAGGED_PER_UNIT,
    Packable,
    Packed,
    text_of,
)
from konik.statemachine.programs.values.zones import ZoneRules, offset_of

Code: TypeAlias = Callable[["Frame"], Value]
"""A linked expression, which returns its value, or linked statements (see `statements.py`)."""

_START_COST: Final = 20
_NAME_COST: Final = 60
"""Finding the owner of a name, and storing the name at commit."""
_ZONE_COST: Final = 100
"""One or two searches in the rules of a time zone."""


@dataclass(slots=True)
class Function:
    """A function or method of the module. `cost` is the fuel for its defaults, `frames` the stack that it needs."""

    name: str
    parameters: tuple[str, ...]
    defaults: dict[str, Code] = field(default_factory=dict)
    body: Code = lambda frame: None
    cost: int = 0
    frames: int = 0


@dataclass(slots=True)
class Definitions:
    """The linked parts of a module."""

    language: int
    decimal_context: decimal.Context | None
    zones: dict[str, ZoneRules]
    classes: Classes
    codec: Codec
    functions: dict[str, Function]
    variables: dict[str, WireType]
    inputs: frozenset[str]
    local_types: Any
    """The module's table of the other variables' types, as unchecked JSON. Only `variable_types.py` reads it."""
    exceptions: dict[str, tuple[ExceptionClass, WireType]]
    """By bare name, each with the type of its content."""
    any_type: WireType
    link_factory: Callable[[str], Code | None]
    """Links the stored factory of a defaultdict."""

    def exception_class(self, error: Error) -> tuple[ExceptionClass | None, WireType]:
        """Returns the most specific class of an exception that the module knows, and the type of its content."""
        return next((self.exceptions[name] for name in error.classes if name in self.exceptions), (None, self.any_type))


class Slot(Struct, eq=False):
    """One name of one thread. `value` is UNREAD until the name is read or assigned."""

    thread: int
    name: str
    value: Value = UNREAD
    changed: bool = False
    rebound: bool = False
    """False if the name has only been decoded from its Variable, which then keeps the value that it was given."""


class Runtime(Meter):
    """A meter, together with everything else that operations need of their session."""

    __slots__ = (
        "_has_packed_whole",
        "definitions",
        "drawn",
        "frame",
        "heap",
        "host",
        "is_logging",
        "logs",
        "place",
        "slots",
        "stage",
        "visible_slots",
    )

    frame: Frame
    """The frame of the running program. Functions take their thread from it."""

    def __init__(self, definitions: Definitions, host: Host) -> None:
        Meter.__init__(self, capacity_of(definitions.language).fuel, definitions.language)
        self.decimal_context = definitions.decimal_context
        self.definitions = definitions
        self.drawn: list[tuple[int, str]] = []
        """The number and the place of each random draw."""
        self.host = host
        self.is_logging = False
        """Whether a log line is being computed. An approximate text is better there than a failed run."""
        self.logs: list[LogLine] = []
        self.place = ""
        self.stage: str | None = None
        """The text of the latest `stage`, until the engine takes it."""
        self.slots: dict[tuple[int, str], Slot] = {}
        """By owner and name."""
        self.visible_slots: dict[int, dict[str, Slot]] = {}
        """By the thread that uses them."""
        self.heap: Heap | None = None
        """None until `open_heap`, because a session that uses no name must not read it."""
        self._has_packed_whole = False

    def open_heap(self) -> Heap:
        if self.heap is None:
            self.heap = Heap(self.host, self, self.definitions.codec)
        return self.heap

    def start(self, thread: int, places: HostSequence[str], stack: int) -> Frame:
        """Charges the start of a program or an expression, and returns its frame."""
        self.frame = frame = Frame(self, thread, places, self.visible_slots.setdefault(thread, {}), {})
        self.place, self.stack = places[0] if places else "", stack
        self.spend(_START_COST)
        return frame

    def switch_to(self, thread: int) -> None:
        """Prepares for using a thread's names outside a program."""
        self.frame, self.stack = Frame(self, thread, (), self.visible_slots.setdefault(thread, {}), {}), 0

    def commit(self) -> None:
        """Stores the heap, and forgets everything that was loaded from it."""
        if self.heap is not None:
            self.heap.commit()
        self.slots, self.visible_slots, self.search_indexes, self.heap = {}, {}, {}, None
        self.has_packed_values = False

    def close(self) -> None:
        """Breaks the reference cycles, which would keep the whole transaction in memory until a full collection."""
        if self.heap is not None:
            self.heap.close()
        self.search_indexes = {}
        self.slots = self.visible_slots = self.heap = self.frame = self.host = None  # type: ignore[assignment]

    @override
    def on_portion(self, fuel: int) -> None:
        self.host.note_progress(fuel)
        super().on_portion(fuel)

    @override
    def identity(self, value: HeapObject) -> int:
        return self.open_heap().reserve_address(value)

    def zone_rules(self, zone: object) -> ZoneRules | None:
        """Returns the module's rules for a named zone, if it has any, and charges for using them."""
        rules = self.definitions.zones.get(zone.key) if isinstance(zone, Zone) else None
        if rules is not None:
            self.spend(_ZONE_COST)
        return rules

    @override
    def is_ambiguous(self, moment: datetime) -> bool | None:
        if (rules := self.zone_rules(moment.tzinfo)) is None:
            return None
        return rules.at_wall_clock(moment, 0).offset_s != rules.at_wall_clock(moment, 1).offset_s

    @override
    def with_fold(self, moment: datetime) -> datetime:
        if not version.TAGGED_VALUES.is_in(self.language) or (rules := self.zone_rules(moment.tzinfo)) is None:
            return moment
        first, second = (offset_of(rules.at_wall_clock(moment, fold)) for fold in (0, 1))
        return moment.replace(fold=1) if first != second == moment.utcoffset() else moment

    @override
    def abbreviation(self, moment: datetime | time) -> str | None:
        if (rules := self.zone_rules(moment.tzinfo)) is None:
            return moment.tzname()
        period = rules.at_wall_clock(moment, moment.fold) if isinstance(moment, datetime) else rules.only_period
        return None if period is None else period.abbreviation

    def slot(self, thread: int, name: str) -> Slot:
        self.fuel -= _NAME_COST
        owner = self.host.owner(thread, name) if thread else 0
        slot = self.slots.setdefault((owner, name), Slot(owner, name))
        self.visible_slots.setdefault(thread, {})[name] = slot
        return slot

    def read(self, slot: Slot) -> Value:
        """Returns a name's value or UNBOUND. A name that was never assigned takes the value of its Variable."""
        if slot.value is not UNREAD:
            return slot.value.read() if type(slot.value) is GrowingText else slot.value
        value = (self.heap or self.open_heap()).read_name(slot.thread, slot.name)
        if value is UNREAD:
            value = self._decode_variable(slot)
            slot.changed = value is not UNBOUND
        else:
            slot.changed = isinstance(value, HeapObject) and not value.address  # It is stored inside the name's cell.
        slot.value = value
        return value

    def _decode_variable(self, slot: Slot) -> Value:
        declared = self.definitions.variables.get(slot.name)
        stored = None if declared is None else self.host.variable(slot.thread, slot.name)
        if declared is None or stored is None:
            return UNBOUND
        if stored.WhichOneof("value") is None and slot.name not in self.definitions.inputs:
            return UNBOUND
        packed = self.pack(declared, stored)
        return declared.decode(stored, self) if packed is None else packed

    def pack(self, declared: WireType, value: VariableValue) -> Packable | None:
        """Returns an unopened value, or None if it must be decoded. The state machine must have normalised its JSON."""
        text = value.json_obj or value.json_arr
        if not text or not version.PACKED_VALUES.is_in(self.language):
            return None
        tags = value.tags if version.TAGGED_VALUES.is_in(self.language) else ""
        if tags and not version.KEPT_CLASSES.is_in(self.language):
            if not self._ignores(tags):
                return None
            tags = ""
        if self.open_heap().cells.header.size > self.capacity.packing_heap_bytes:
            return None
        if (shape := self.definitions.codec.shapes.of_whole(declared, text[0] == "[", self.language)) is None:
            return None
        # The command that has brought a value has counted the work for its size.
        per_unit = TAGGED_PER_UNIT if tags else JSON_PER_UNIT
        self.spend(40 + (len(text) + len(tags)) // (per_unit if self._has_packed_whole else COPIED_PER_UNIT))
        self._has_packed_whole = True
        if not shape.matches(text, self.capacity.items):
            return None
        unset = value.unset if version.UNSET_FIELDS.is_in(self.language) else b""
        if unset or tags:
            text = text_of(text, unset[: len(text) // 8 + 1], tags)  # A text has no more parts than characters.
        is_untyped = declared is declared.untyped
        packed: Packable | None = (
            shape.tagged(text, self, is_untyped) if tags else shape.packed(Packed(shape, self, text))
        )
        return packed

    def _ignores(self, tags: str) -> bool:
        """A program of 0.7.0 has no use for the classes of many rows, which a newer client sends to it too."""
        if '"each"' not in tags or not version.IGNORED_CLASSES.is_in(self.host.active_version()):
            return False
        return tag_groups.keep_only_classes(parse(tags, self))

    def call(self, function_id: str, arguments: list[Value], keywords: dict[str, Value]) -> Value:
        function = self.definitions.functions[function_id]
        self.spend(15 + function.cost + 2 * len(function.parameters))
        self.enter(function.frames)
        place, caller = self.place, self.frame
        frame = Frame(self, caller.thread, caller.places, self.visible_slots.setdefault(caller.thread, {}), {})
        _bind(function, frame, arguments, keywords)
        signal = function.body(frame)
        self.place = place
        self.leave(function.frames)
        return None if signal is None else signal[0]

    def random_bits(self) -> int:
        """Returns 512 bits that nobody can predict without the host's seed."""
        self.spend(30)
        header = self.open_heap().cells.header
        header.draws += 1
        self.drawn.append((header.draws, self.place))
        key = blake2b(self.host.seed(header.draws)).digest()
        return int.from_bytes(blake2b(f"{header.draws} {self.host.run_id()}".encode(), key=key).digest())


def _bind(function: Function, frame: Frame, arguments: list[Value], keywords: dict[str, Value]) -> None:
    name, parameters = function.name, function.parameters
    if len(arguments) > len(parameters):
        raise type_error(f"{name}() takes {len(parameters)} positional arguments but {len(arguments)} were given")
    frame.locals.update(zip(parameters, arguments, strict=False))
    for parameter in parameters:
        if parameter in keywords:
            if parameter in frame.locals:
                raise type_error(f"{name}() got multiple values for argument '{parameter}'")
            frame.locals[parameter] = keywords[parameter]
    for keyword in keywords:
        if keyword not in frame.locals:
            raise type_error(f"{name}() got an unexpected keyword argument '{keyword}'")
    for parameter in parameters:
        if parameter not in frame.locals:
            if parameter not in function.defaults:
                raise type_error(f"{name}() missing 1 required positional argument: '{parameter}'")
            frame.locals[parameter] = function.defaults[parameter](frame)


class Frame(Struct, eq=False):
    """One activation of a program or function."""

    runtime: Runtime
    thread: int
    places: HostSequence[str]
    slots: dict[str, Slot]
    """The thread's part of `Runtime.visible_slots`."""
    locals: dict[str, Value]


@dataclass(slots=True, frozen=True)
class LambdaCode:
    parameters: tuple[str, ...]
    body: Code
    cost: int
    frames: int
    source: str | None
    """The JSON of the body if it uses no names, so that a defaultdict can store it."""
    key_refund: int = 0
    """The fuel that each call pays in advance for storing its result."""


class Lambda(HeapObject):
    __slots__ = ("code", "frame")

    python_name = "function"

    def __init__(self, code: LambdaCode, frame: Frame) -> None:
        frame.runtime.spend(OBJECT_COST)
        self.address = 0
        self.code = code
        self.frame = frame

    def __call__(self, *arguments: Value) -> Value:
        code, frame = self.code, self.frame
        if len(arguments) != len(code.parameters):
            raise type_error(f"<lambda>() takes {len(code.parameters)} arguments but {len(arguments)} were given")
        frame.runtime.spend(code.cost)
        frame.runtime.enter(code.frames)
        for position, parameter in enumerate(code.parameters):
            frame.locals[parameter] = arguments[position]
        value = code.body(frame)
        frame.runtime.leave(code.frames)
        return value

    def key_of(self, item: Value) -> Value:
        """Calls the function for a key that is only compared, and therefore never stored."""
        key = self.__call__(item)  # The interpreter inlines the call of a method, but not that of an instance.
        self.frame.runtime.fuel += self.code.key_refund
        return key
