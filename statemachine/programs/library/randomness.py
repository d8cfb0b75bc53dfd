"""UUIDs and the `random` module. All randomness comes from `Runtime.random_bits`."""

import re

from konik.statemachine.programs.errors import raised, type_error, value_error
from konik.statemachine.programs.library.tables import ABSENT, attribute, function
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations.containers import get_item
from konik.statemachine.programs.operations.text import charged
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.values.iteration import length, range_length
from konik.statemachine.programs.values.kinds import Deque, List, Uuid
from konik.statemachine.programs.values.mappings import HashTable


@function("uuid.uuid4")
def _uuid4(runtime: Runtime, /) -> Uuid:
    version_and_variant = 0x4000_8000 << 48
    return Uuid(runtime.random_bits() % 2**128 & ~(0xF000_C000 << 48) | version_and_variant)


@function("uuid.UUID")
def _uuid(runtime: Runtime, /, hex: str | None = None, *, int: int | None = None) -> Uuid:
    if (hex is None) == (int is None):
        raise type_error("one of the hex, bytes, bytes_le, fields, or int arguments must be given")
    if int is not None and not 0 <= int < 2**128:
        raise value_error("int is out of range (need a 128-bit value)")
    return _parse_uuid(runtime, hex or "") if int is None else Uuid(int)


def _parse_uuid(runtime: Runtime, text: str) -> Uuid:
    runtime.spend(15 + len(text) // 4)
    digits = text.replace("urn:", "").replace("uuid:", "").strip("{}").replace("-", "")
    if not re.fullmatch("[0-9a-fA-F]{32}", digits):
        raise value_error("badly formed hexadecimal UUID string")
    return Uuid(int(digits, 16))


attribute("hex", Uuid)(lambda runtime, value: charged(runtime, f"{value.number:032x}"))
attribute("int", Uuid)(lambda runtime, value: value.number)
attribute("version", Uuid)(lambda runtime, value: value.number >> 76 & 15 if value.number >> 62 & 3 == 2 else None)


def _below(runtime: Runtime, bound: int) -> int:
    """The bound has at most half as many bits as the draw, so the bias is negligible."""
    return runtime.random_bits() % bound


@function("random.random")
def _random(runtime: Runtime, /) -> float:
    return _below(runtime, 2**53) / 2**53


@function("random.uniform")
def _uniform(runtime: Runtime, a: float, b: float, /) -> float:
    return a + (b - a) * _random(runtime)


@function("random.randrange", invalid="zero step for randrange()")
def _randrange(runtime: Runtime, first: int, second: int = ABSENT, step: int = 1, /) -> int:
    numbers = range(first) if second is ABSENT else range(first, second, step)
    if not numbers:
        raise value_error("empty range for randrange()")
    return numbers[_below(runtime, range_length(numbers))]


@function("random.randint")
def _randint(runtime: Runtime, a: int, b: int, /) -> int:
    return _randrange(runtime, a, b + 1)


@function("random.choice")
def _choice(runtime: Runtime, population: Value, /) -> Value:
    size = length(runtime, population)
    if not size:
        raise raised("IndexError", "Cannot choose from an empty sequence")
    return get_item(runtime, population, _below(runtime, size))


def _distinct_positions(runtime: Runtime, size: int, count: int) -> list[int]:
    """Runs the first `count` rounds of a Fisher-Yates shuffle, keeping only the positions that have moved."""
    moved: dict[int, int] = {}
    chosen = []
    for done in range(count):
        position = done + _below(runtime, size - done)
        chosen.append(moved.get(position, position))
        moved[position] = moved.get(done, done)
    return chosen


@function("random.sample")
def _sample(runtime: Runtime, population: Value, /, k: int) -> List:
    if isinstance(population, HashTable):
        raise type_error("Population must be a sequence.  For dicts or sets, use sorted(d).")
    size = length(runtime, population)
    if not 0 <= k <= size:
        raise value_error("Sample larger than population or is negative")
    return List(
        runtime, [get_item(runtime, population, position) for position in _distinct_positions(runtime, size, k)]
    )


@function("random.shuffle")
def _shuffle(runtime: Runtime, target: List | Deque, /) -> None:
    items = target.edit(runtime)
    items[:] = [items[position] for position in _distinct_positions(runtime, len(items), len(items))]
