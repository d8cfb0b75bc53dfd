"""Links names, literals and operators."""

from collections.abc import Callable
from typing import Final

from google.protobuf.message import DecodeError

from konik.api.pb.node_run_pb2 import RESULT_LOST, ResultDoubt
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import version
from konik.statemachine.programs import failures
from konik.statemachine.programs.codec.scalars import FieldType
from konik.statemachine.programs.codec.wire_type import NULLABLE, OPAQUE, WireType, attempt
from konik.statemachine.programs.documents import expect, expect_name
from konik.statemachine.programs.errors import InvalidProgram, Raised, raised
from konik.statemachine.programs.library.attributes import get_attribute
from konik.statemachine.programs.linker.linking import EXPRESSIONS, Linking, Node, starred
from konik.statemachine.programs.meter import ENTRY_COST, INT_BITS_MAX, TEXT_PER_UNIT
from konik.statemachine.programs.objects import Reference, Value
from konik.statemachine.programs.operations.arithmetic import OPERATORS, UNARY_OPERATORS, binary, unary
from konik.statemachine.programs.operations.comparison import COMPARISONS, REALS, truth
from konik.statemachine.programs.operations.containers import get_item
from konik.statemachine.programs.operations.formatting import (
    CONVERSIONS,
    SIMPLE_SPECIFICATION,
    format_simply,
    format_value,
)
from konik.statemachine.programs.operations.text import to_str
from konik.statemachine.programs.runtime import Code, Frame, Runtime
from konik.statemachine.programs.storage.heap import UNBOUND, UNREAD
from konik.statemachine.programs.values.growing_text import GrowingText
from konik.statemachine.programs.values.iteration import items_of
from konik.statemachine.programs.values.kinds import List, Record, Tuple, integer_limit, mismatch, type_name
from konik.statemachine.programs.values.mappings import KEY_COST, Dict, Set, is_own_token
from konik.statemachine.programs.values.packed import NOT_PLAIN, SHORT_MAX

form: Final = EXPRESSIONS.form


def unbound(name: str) -> Raised:
    name = name.rpartition(".")[2].partition("-")[0]  # The compiler's prefix and suffix make a name unique.
    return raised("UnboundLocalError", f"cannot access local variable '{name}' where it is not associated with a value")


@form("var")
def _variable(linking: Linking, node: Node) -> Code:
    name = linking.thread_name(node)

    def read(frame: Frame) -> Value:
        slot = frame.slots.get(name) or frame.runtime.slot(frame.thread, name)
        if (value := slot.value) is UNREAD or type(value) is GrowingText:
            value = frame.runtime.read(slot)
        if value is UNBOUND:
            raise unbound(name)
        return value

    return read


@form("local")
def _local(linking: Linking, node: Node) -> Code:
    name = linking.local_name(node)

    def read(frame: Frame) -> Value:
        try:
            value = frame.locals[name]
        except KeyError:
            raise unbound(name) from None
        return value.read() if type(value) is GrowingText else value

    return read


@form("let")
def _let(linking: Linking, target: Node, source: Node) -> Code:
    compute, store = linking.expression(source), linking.target(target)

    def let(frame: Frame) -> Value:
        value = compute(frame)
        store(frame, value)
        return value

    return let


@form("bytes")
def _bytes(linking: Linking, digits: Node) -> Code:
    try:
        value = bytes.fromhex(expect(str, digits, "a bytes literal"))
    except ValueError:
        raise InvalidProgram("a bytes literal must be hexadecimal") from None
    linking.cost += len(value) // TEXT_PER_UNIT
    return lambda frame: value


@form("float")
def _float(linking: Linking, name: Node) -> Code:
    if name not in ("inf", "-inf", "nan"):
        raise InvalidProgram("a float literal must be inf, -inf or nan")
    value = float(name)
    return lambda frame: value


def link_items(linking: Linking, nodes: Node) -> Callable[[Frame], list[Value]]:
    """Links the items of a display or the arguments of a call, which may be starred."""
    parts = [(starred(node), linking.expression(node[1] if starred(node) else node)) for node in nodes]
    if not any(is_starred for is_starred, _ in parts):
        codes = [code for _, code in parts]
        if not any(type(node) is list for node in nodes):
            constants = list(nodes)
            return lambda frame: constants.copy()
        if len(codes) == 1:
            (only,) = codes
            return lambda frame: [only(frame)]
        return lambda frame: [code(frame) for code in codes]

    def gather(frame: Frame) -> list[Value]:
        items: list[Value] = []
        for is_starred, code in parts:
            added = items_of(frame.runtime, code(frame)) if is_starred else [code(frame)]
            frame.runtime.spend_items(len(added), len(items))
            items += added
        return items

    return gather


def _register_display(kind: type[List | Tuple | Set]) -> None:
    @form(kind.python_name)
    def display(linking: Linking, *nodes: Node) -> Code:
        items = link_items(linking, nodes)
        return lambda frame: kind(frame.runtime, items(frame))


for _kind in (List, Tuple, Set):
    _register_display(_kind)


def pair(node: Node, what: str) -> tuple[Node, Node]:
    if len(expect(list, node, what)) != 2:
        raise InvalidProgram(f"{what} must have two elements")
    return node[0], node[1]


@form("dict")
def _dict(linking: Linking, *nodes: Node) -> Code:
    keys = [node[0] if type(node) is list and node else None for node in nodes]
    if all(map(is_own_token, keys)) and len(set(keys)) == len(keys):
        return _row(linking, nodes)
    entries = [
        (None, linking.expression(key[1])) if starred(key) else (linking.expression(key), linking.expression(value))
        for key, value in (pair(node, "an entry of a dict") for node in nodes)
    ]

    def build(frame: Frame) -> Dict:
        pairs = []
        for key, value in entries:
            if key is not None:
                pairs.append((key(frame), value(frame)))
            elif isinstance(other := value(frame), Dict):
                pairs += other.pairs(frame.runtime)
            else:
                raise mismatch(f"'{type_name(other)}' object is not a mapping", other)
        return Dict(frame.runtime, pairs)

    return build


def _row(linking: Linking, nodes: Node) -> Code:
    """Links a dict display whose keys are distinct and their own tokens, so that its index is known in advance."""
    codes = [linking.expression(part) for node in nodes for part in pair(node, "an entry of a dict")]
    index = {key: 2 * number for number, (key, _) in enumerate(nodes)}
    cost = (KEY_COST + ENTRY_COST) * len(index)

    def build(frame: Frame) -> Dict:
        runtime = frame.runtime
        entries = [code(frame) for code in codes]
        row = Dict(runtime)
        if runtime.try_spend(cost):
            row.entries = entries
            row.index = index.copy()
            row.version = len(index)
            return row
        for key, position in index.items():
            row.put(runtime, key, entries[position + 1])
        return row

    return build


def _symbol(node: Node, known: dict[str, Value]) -> str:
    if expect_name(node, "an operator") not in known:
        raise InvalidProgram(f"{node!a} is not an operator of this kind of expression")
    return str(node)


def link_operation(linking: Linking, symbol: str, first: Code, second: Code, in_place: bool) -> Code:
    linking.cost += 2
    if symbol not in ("+", "-", "*"):
        return lambda frame: binary(frame.runtime, symbol, first(frame), second(frame), in_place)
    host_operator = OPERATORS[symbol]

    def compute(frame: Frame) -> Value:
        a, b = first(frame), second(frame)
        if type(a) not in REALS or type(b) not in REALS:
            return binary(frame.runtime, symbol, a, b, in_place)
        result = host_operator(a, b)
        if type(result) is int and result.bit_length() > INT_BITS_MAX:
            raise integer_limit()
        return result

    return compute


@form("binary")
def _binary(linking: Linking, node: Node, left: Node, right: Node) -> Code:
    symbol = _symbol(node, OPERATORS)
    return link_operation(linking, symbol, linking.expression(left), linking.expression(right), in_place=False)


@form("inplace")
def _inplace(linking: Linking, node: Node, left: Node, right: Node) -> Code:
    symbol = _symbol(node, OPERATORS)
    return link_operation(linking, symbol, linking.expression(left), linking.expression(right), in_place=True)


@form("unary")
def _unary(linking: Linking, node: Node, operand: Node) -> Code:
    compute = linking.expression(operand)
    if node == "not":
        return lambda frame: not truth(compute(frame))
    symbol = _symbol(node, UNARY_OPERATORS)
    linking.cost += 3
    return lambda frame: unary(frame.runtime, symbol, compute(frame))


@form("compare")
def _compare(linking: Linking, symbol: Node, left: Node, right: Node) -> Code:
    compare = COMPARISONS[_symbol(symbol, COMPARISONS)]
    first, second = linking.expression(left), linking.expression(right)
    linking.cost += 1
    return lambda frame: compare(frame.runtime, first(frame), second(frame))


def _register_connective(name: str, decisive: bool) -> None:
    @form(name)
    def connective(linking: Linking, first: Node, *others: Node) -> Code:
        *tested, last = [linking.expression(node) for node in (first, *others)]

        def decide(frame: Frame) -> Value:
            for code in tested:
                if truth(value := code(frame)) is decisive:
                    return value
            return last(frame)

        return decide


_register_connective("and", decisive=False)
_register_connective("or", decisive=True)


@form("choose")
def _choose(linking: Linking, test: Node, then: Node, otherwise: Node) -> Code:
    condition, first, second = (linking.expression(node) for node in (test, then, otherwise))
    return lambda frame: first(frame) if truth(condition(frame)) else second(frame)


def link_index(linking: Linking, node: Node) -> Code:
    linking.cost += 4
    if type(node) is not list or len(node) != 4 or node[0] != "slice":
        return linking.expression(node)
    start, stop, step = (linking.expression(part) for part in node[1:])
    return lambda frame: slice(start(frame), stop(frame), step(frame))


@form("item")
def _item(linking: Linking, source: Node, index: Node) -> Code:
    container, key = linking.expression(source), link_index(linking, index)
    return lambda frame: get_item(frame.runtime, container(frame), key(frame))


@form("item", since=version.LOWER_FUEL)
def _item_or_last(linking: Linking, source: Node, index: Node) -> Code:
    """The compiler writes consecutive expressions as `(a, b)[-1]`, which needs no tuple."""
    match source, index:
        case ["tuple", *nodes], int(-1) if nodes and not any(map(starred, nodes)):
            linking.descend()
            items = link_items(linking, nodes)
            linking.depth -= 1
            return lambda frame: items(frame)[-1]
        case _, str(key) if is_own_token(key):
            return _named_item(linking, source, key)
        case _:
            return _item(linking, source, index)


def _named_item(linking: Linking, source: Node, key: str) -> Code:
    """Links `row["name"]` for a key that is its own token. Only a miss pays for the general lookup."""
    container = linking.expression(source)
    with linking.measured() as general:
        link_index(linking, key)
    linking.cost += 1
    may_stay_closed = version.UNOPENED_ROWS.is_in(linking.definitions.language)

    def read(frame: Frame) -> Value:
        value = container(frame)
        if type(value) is Dict:
            if (packed := value.packed) is not None and packed.content is None:
                if may_stay_closed and (item := packed.scalar(key)) is not NOT_PLAIN:
                    return item
                packed.open(value)
            if type(value.index) is dict and (position := value.index.get(key)) is not None:
                return value.entries[position + 1]
        frame.runtime.fuel -= general.cost - 1
        return get_item(frame.runtime, value, key)

    return read


@form("attribute")
def _attribute(linking: Linking, source: Node, node: Node) -> Code:
    owner, name = linking.expression(source), expect_name(node, "an attribute")
    # A field of a named record costs no more than the name. Other attributes pay the difference when they are read.
    is_named = type(source) is list and source[0] in ("var", "local")
    discount = 2 if is_named and version.LOWER_FUEL.is_in(linking.definitions.language) else 0
    linking.cost -= discount
    may_stay_closed = version.UNOPENED_ROWS.is_in(linking.definitions.language)

    def read(frame: Frame) -> Value:
        value = owner(frame)
        if type(value) is Record:
            if (packed := value.packed) is not None and packed.content is None:
                if may_stay_closed and (field := packed.scalar(name)) is not NOT_PLAIN:
                    return field
                packed.open(value)  # Reading `fields` would do that too, by way of an exception.
            if name in (fields := value.fields) and (not value.unset or value.has(name)):
                field = fields[name]
                return field.load() if type(field) is Reference else field
        frame.runtime.fuel -= discount
        return get_attribute(frame.runtime, value, name)

    return read


@form("fstring")
def _fstring(linking: Linking, *nodes: Node) -> Code:
    parts = [linking.expression(node) if type(node) is str else _link_field(linking, node) for node in nodes]

    def join(frame: Frame) -> str:
        pieces = [part(frame) for part in parts]
        frame.runtime.spend_text(sum(map(len, pieces)))
        return "".join(pieces)

    return join


def _link_field(linking: Linking, node: Node) -> Code:
    if type(node) is not list or len(node) != 4 or node[0] != "field" or node[2] not in (None, *CONVERSIONS):
        raise InvalidProgram("a part of an f-string must be a string or a field")
    compute, convert = linking.expression(node[1]), CONVERSIONS.get(node[2])
    if convert is None and version.LOWER_FUEL.is_in(linking.definitions.language):
        match node[3]:
            case None:
                return _link_simple_field(linking, compute, "")
            case str(constant) | ["fstring", str(constant)] if SIMPLE_SPECIFICATION.fullmatch(constant):
                return _link_simple_field(linking, compute, constant)
    specification = linking.expression("" if node[3] is None else node[3])
    linking.cost += 3

    def field(frame: Frame) -> str:
        value, text = compute(frame), specification(frame)
        if type(text) is not str:
            raise mismatch(f"a format specification must be str, not {type_name(text)}", text)
        return format_value(frame.runtime, value if convert is None else convert(frame.runtime, value), text)

    return field


def _link_simple_field(linking: Linking, compute: Code, specification: str) -> Code:
    linking.cost += 1

    def field(frame: Frame) -> str:
        runtime, value = frame.runtime, compute(frame)
        if (text := format_simply(runtime, value, specification)) is not None:
            return text
        runtime.spend(3)
        return format_value(runtime, value, specification)

    return field


@form("output")
def _output(linking: Linking, described: Node) -> Code:
    declared = linking.definitions.codec.link(described)
    linking.cost += 30
    linking.name_uses += 1
    read_field = declared.link_field_reader(linking.definitions.language) if isinstance(declared, FieldType) else None

    def decode(frame: Frame) -> Value:
        runtime = frame.runtime
        host = runtime.host
        if (output := host.output(frame.thread)) is None:
            return None
        if read_field is not None and (scalar := read_field(output, runtime)) is not None:
            return scalar
        if (value := runtime.pack(declared, output)) is not None:
            packed = value.packed
            assert packed is not None
            if len(packed.text) > SHORT_MAX:
                packed.lender = host.task_guid(frame.thread)
            return value
        if doubt := host.doubt(frame.thread):
            return _doubted_result(runtime, declared, output, doubt)
        is_unchecked = version.UNCHECKED_ANNOTATIONS.is_in(runtime.language) and host.is_result(frame.thread)
        return declared.decode(output, runtime, OPAQUE if is_unchecked else NULLABLE)

    return decode


def _doubted_result(runtime: Runtime, declared: WireType, output: VariableValue, doubt: ResultDoubt) -> Value:
    """It tolerates no misfit, because a new member must not reach an `except` clause or a later call."""
    if doubt == RESULT_LOST:
        raise raised("UnreadableResult", "the task's result is lost, because it could not be sent")
    if isinstance(value := attempt(runtime, declared.decode_strictly, output, runtime), Raised):
        reason = to_str(runtime, value.error)
        raise raised("UnreadableResult", f"the task's result is newer than this code, so migrate the run: {reason}")
    return value


@form("constant")
def _constant(linking: Linking, digits: Node, described: Node) -> Code:
    """A value that no other expression can build, in the form in which it travels."""
    declared = linking.definitions.codec.link(described)
    try:
        value = VariableValue.FromString(bytes.fromhex(expect(str, digits, "a constant")))
    except ValueError, DecodeError:
        raise InvalidProgram("a constant must be a VariableValue in hexadecimal") from None
    linking.cost += 30
    return lambda frame: declared.decode(value, frame.runtime)


@form("shared", since=version.SHARED_CONSTANTS)
def _shared(linking: Linking, key: Node, source: Node) -> Code:
    """An object of the user's module. A run builds it when it is first named, and keeps it under a hidden name."""
    name, build = expect_name(f"%shared-{expect_name(key, 'the key of a constant')}"), linking.expression(source)

    def read(frame: Frame) -> Value:
        runtime = frame.runtime
        slot = runtime.slots.get((0, name)) or runtime.slot(0, name)
        if runtime.read(slot) is UNBOUND:
            slot.value, slot.changed = build(frame), True
        return slot.value

    return read


@form("caught")
def _caught(linking: Linking) -> Code:
    linking.cost += 30

    def convert(frame: Frame) -> Value:
        failure = frame.runtime.host.caught(frame.thread)
        return None if failure is None else failures.caught(frame.runtime, failure)

    return convert


@form("index")
def _index(linking: Linking) -> Code:
    linking.cost += 10
    return lambda frame: frame.runtime.host.index(frame.thread)
