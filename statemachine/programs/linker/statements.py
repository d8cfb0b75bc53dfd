"""Links statements and the targets of their assignments.

Linked statements return a signal: None to continue with the next statement, BREAK, CONTINUE, the number of an exit, or
a tuple that holds a function's result.
"""

from itertools import islice
from typing import Final

from konik.api.pb.node_run_pb2 import LogLine
from konik.api.programs import stages
from konik.statemachine import version
from konik.statemachine.programs import failures
from konik.statemachine.programs.documents import expect, expect_name, expect_names
from konik.statemachine.programs.errors import Error, InvalidProgram, Raised, type_error, unsupported, value_error
from konik.statemachine.programs.library.attributes import set_attribute
from konik.statemachine.programs.library.builtins import advance
from konik.statemachine.programs.linker.expressions import link_index, link_operation
from konik.statemachine.programs.linker.linking import STATEMENTS, TARGETS, Linking, Node, Store, starred
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations import exception_attributes
from konik.statemachine.programs.operations.arithmetic import binary
from konik.statemachine.programs.operations.comparison import truth
from konik.statemachine.programs.operations.containers import delete_item, set_item
from konik.statemachine.programs.operations.text import to_str
from konik.statemachine.programs.runtime import Code, Frame
from konik.statemachine.programs.storage.heap import UNBOUND
from konik.statemachine.programs.values.growing_text import GrowingText
from konik.statemachine.programs.values.iteration import DONE, each, is_iterable, items_of
from konik.statemachine.programs.values.kinds import List, Sequence, mismatch, type_name

form: Final = STATEMENTS.form

BREAK: Final = object()
CONTINUE: Final = object()

LOG_LINES_MAX: Final = 100
LOG_LINE_BYTES_MAX: Final = 1_000
_NUMBER_MAX: Final = 100_000
_NO_CAUSE: Final = object()
_COPIED_TEXT_MAX: Final = 256
"""Appending to a string of up to this length copies it. The heap stores every longer one in a cell of its own."""


def link_block(linking: Linking, nodes: Node) -> Code:
    steps = []
    for node in expect(list, nodes, "a block of statements"):
        with linking.measured() as measure:
            code = STATEMENTS.link(linking, node)
        steps.append((measure.cost, code))

    def run(frame: Frame) -> Value:
        runtime = frame.runtime
        for cost, code in steps:
            runtime.spend(cost)
            signal = code(frame)
            if signal is not None:
                return signal
        return None

    return run


def _small_number(node: Node, what: str) -> int:
    if not 0 <= expect(int, node, what) <= _NUMBER_MAX:
        raise InvalidProgram(f"{what} must be between 0 and {_NUMBER_MAX:,}")
    return int(node)


@form("assign")
def _assign(linking: Linking, target: Node, source: Node) -> Code:
    compute, store = linking.expression(source), linking.target(target)
    return lambda frame: store(frame, compute(frame))


@form("assign", since=version.PROPORTIONAL_FUEL)
def _assign_or_append(linking: Linking, target: Node, source: Node) -> Code:
    match target, source:
        case ["var" | "local", _], ["inplace" | "binary" as kind, "+", left, str() | list() as right] if left == target:
            return _link_append(linking, target, right, in_place=kind == "inplace")
        case _:
            return _assign(linking, target, source)


def _link_append(linking: Linking, target: Node, addend: Node, in_place: bool) -> Code:
    """Links `name += addend`, which keeps a long string as a `GrowingText`."""
    linking.descend()
    first, second = linking.expression(target), linking.expression(addend)
    add = link_operation(linking, "+", first, second, in_place)
    linking.depth -= 1
    store = linking.target(target)
    kind, name = target

    def append(frame: Frame, text: GrowingText) -> Value:
        length = text.length  # Computing the piece can append to the text.
        piece = second(frame)
        if type(piece) is str and text.length == length and text.try_append(frame.runtime, piece):
            return text
        return binary(frame.runtime, "+", text.read()[:length], piece, in_place)

    def run(frame: Frame) -> None:
        held = frame.locals.get(name) if kind == "local" else (slot := frame.slots.get(name)) and slot.value
        value = append(frame, held) if type(held) is GrowingText else add(frame)
        store(frame, GrowingText(value) if type(value) is str and len(value) > _COPIED_TEXT_MAX else value)

    return run


@form("do")
def _do(linking: Linking, source: Node) -> Code:
    compute = linking.expression(source)

    def run(frame: Frame) -> None:
        compute(frame)

    return run


@form("delete")
def _delete(linking: Linking, target: Node) -> Code:
    kind, *parts = expect(list, target, "a target") or [None]
    if kind == "item" and len(parts) == 2:
        container, key = linking.expression(parts[0]), link_index(linking, parts[1])
        return lambda frame: delete_item(frame.runtime, container(frame), key(frame))
    if kind not in ("var", "local", "attribute"):
        raise InvalidProgram("a delete statement takes one name, item or attribute")
    read = linking.expression(target)
    unbind = link_variable(linking, parts[0]) if kind == "var" else None

    def run(frame: Frame) -> None:
        read(frame)
        if kind == "attribute":
            raise unsupported("deleting an attribute")
        if unbind is None:
            del frame.locals[parts[0]]
        else:
            unbind(frame, UNBOUND)

    return run


@form("forget")
def _forget(linking: Linking, *names: Node) -> Code:
    stores = [link_variable(linking, name) for name in names]
    linking.cost += 2 * len(stores)

    def run(frame: Frame) -> None:
        for store in stores:
            store(frame, UNBOUND)

    return run


@form("if")
def _if(linking: Linking, test: Node, then: Node, otherwise: Node) -> Code:
    """An `elif` chain is linked flat, so that its length does not count as nesting."""
    branches = []
    while True:
        with linking.measured() as measure:
            condition = linking.expression(test)
        branches.append((1 + measure.cost, condition, link_block(linking, then)))
        if not _is_elif(otherwise):
            break
        _, test, then, otherwise = otherwise[0]
    last = link_block(linking, otherwise)

    def run(frame: Frame) -> Value:
        for cost, condition, block in branches:
            frame.runtime.spend(cost)
            if truth(condition(frame)):
                return block(frame)
        return last(frame)

    return run


def _is_elif(nodes: Node) -> bool:
    only = nodes[0] if type(nodes) is list and len(nodes) == 1 else None
    return type(only) is list and len(only) == 4 and only[0] == "if"


def _link_loop_body(linking: Linking, nodes: Node) -> Code:
    outer, linking.in_loop = linking.in_loop, True
    body = link_block(linking, nodes)
    linking.in_loop = outer
    return body


@form("while")
def _while(linking: Linking, test: Node, body_nodes: Node, else_nodes: Node) -> Code:
    with linking.measured() as measure:
        condition = linking.expression(test)
    body, otherwise = _link_loop_body(linking, body_nodes), link_block(linking, else_nodes)
    cost = 3 + measure.cost

    def run(frame: Frame) -> Value:
        while True:
            frame.runtime.spend(cost)
            if not truth(condition(frame)):
                return otherwise(frame)
            signal = body(frame)
            if signal is not None and signal is not CONTINUE:
                return None if signal is BREAK else signal

    return run


@form("for")
def _for(linking: Linking, target: Node, source: Node, body_nodes: Node, else_nodes: Node) -> Code:
    iterable = linking.expression(source)
    with linking.measured() as measure:
        store = linking.target(target)
    body, otherwise = _link_loop_body(linking, body_nodes), link_block(linking, else_nodes)
    linking.cost += 8

    def run(frame: Frame) -> Value:
        for item in each(frame.runtime, iterable(frame)):
            frame.runtime.spend(1 + measure.cost)
            store(frame, item)
            signal = body(frame)
            if signal is not None and signal is not CONTINUE:
                return None if signal is BREAK else signal
        return otherwise(frame)

    return run


def _register_jump(name: str, signal: object) -> None:
    @form(name)
    def jump(linking: Linking) -> Code:
        if not linking.in_loop:
            raise InvalidProgram(f"{name} is outside a loop")
        return lambda frame: signal


_register_jump("break", BREAK)
_register_jump("continue", CONTINUE)


@form("return")
def _return(linking: Linking, source: Node) -> Code:
    if not linking.is_function:
        raise InvalidProgram("return is outside a function")
    compute = linking.expression(source)
    return lambda frame: (compute(frame),)


@form("exit")
def _exit(linking: Linking, node: Node) -> Code:
    if linking.is_function or linking.in_try:
        raise InvalidProgram("exit is inside a function or a try statement")
    number = _small_number(node, "the number of an exit")
    linking.exits.add(number)
    return lambda frame: number


@form("advance")
def _advance(linking: Linking, target: Node, source: Node, exhausted_nodes: Node) -> Code:
    iterator, store, exhausted = (
        linking.expression(source),
        linking.target(target),
        link_block(linking, exhausted_nodes),
    )

    def run(frame: Frame) -> Value:
        item = advance(frame.runtime, iterator(frame))
        return exhausted(frame) if item is DONE else store(frame, item)

    return run


def _link_handler(linking: Linking, node: Node) -> tuple[frozenset[str], Store | None, Code]:
    if len(expect(list, node, "an except clause")) != 3:
        raise InvalidProgram("an except clause must have classes, a target and a body")
    classes = frozenset(expect_names(node[0], "the classes of an except clause"))
    linking.cost += 4
    return classes, None if node[1] is None else linking.target(node[1]), link_block(linking, node[2])


@form("try")
def _try(linking: Linking, body_nodes: Node, handler_nodes: Node, else_nodes: Node, finally_nodes: Node) -> Code:
    outer, linking.in_try = linking.in_try, True
    body, otherwise, cleanup = (link_block(linking, nodes) for nodes in (body_nodes, else_nodes, finally_nodes))
    handlers = [_link_handler(linking, node) for node in expect(list, handler_nodes, "the except clauses")]
    linking.in_try = outer

    def handled(frame: Frame) -> Value:
        stack = frame.runtime.stack
        try:
            signal = body(frame)
        except Raised as exception:
            error = _stopped(frame, exception, stack)
        else:
            return otherwise(frame) if signal is None else signal
        for classes, store, block in handlers:
            if not classes or not classes.isdisjoint(error.classes):
                if store is not None:
                    store(frame, error)
                return block(frame)
        raise Raised(error)

    def run(frame: Frame) -> Value:
        stack = frame.runtime.stack
        try:
            signal, error = handled(frame), None
        except Raised as exception:
            signal, error = None, _stopped(frame, exception, stack)
        overriding = cleanup(frame)
        if overriding is None and error is not None:
            raise Raised(error)
        return signal if overriding is None else overriding

    return run if finally_nodes else handled


def _stopped(frame: Frame, exception: Raised, stack: int) -> Error:
    """Ends the unwinding of an exception, and charges for it."""
    runtime, error = frame.runtime, exception.error
    runtime.spend(10 + runtime.stack - stack)
    runtime.stack = stack
    error.place = error.place or runtime.place
    return failures.charge_error(runtime, error)


@form("raise")
def _raise(linking: Linking, source: Node, cause_node: Node = _NO_CAUSE) -> Code:
    compute, cause = linking.expression(source), None if cause_node is _NO_CAUSE else linking.expression(cause_node)
    is_literal = cause is None and _is_of_literals(source)

    def run(frame: Frame) -> None:
        error = compute(frame)
        if type(error) is not Error:
            raise type_error("exceptions must derive from BaseException")
        if is_literal and version.LITERAL_REASONS.is_in(frame.runtime.language):
            error.is_literal = True
        if cause is not None:
            failures.set_cause(frame.runtime, error, cause(frame))
        raise Raised(error)

    return run


def _is_of_literals(source: Node) -> bool:
    match source:
        case ["exception", str(), list(arguments)]:
            return not any(isinstance(each, list | dict) for each in arguments)
    return False


@form("log")
def _log(linking: Linking, level_node: Node, source: Node) -> Code:
    level, compute = _small_number(level_node, "a log level"), linking.expression(source)
    linking.cost += 20

    def run(frame: Frame) -> None:
        runtime = frame.runtime
        was_logging, runtime.is_logging = runtime.is_logging, True
        try:
            text = to_str(runtime, compute(frame))
        finally:
            runtime.is_logging = was_logging
        if level == stages.LEVEL and version.STAGES.is_in(runtime.language):
            runtime.stage = failures.shortened(text, LOG_LINE_BYTES_MAX)
        elif len(runtime.logs) < LOG_LINES_MAX:
            if len(runtime.logs) == LOG_LINES_MAX - 1:
                text = "Further log lines before the next step are left out."
            runtime.logs.append(
                LogLine(level=level, text=failures.shortened(text, LOG_LINE_BYTES_MAX), place=runtime.place)
            )

    return run


@form("at")
def _at(linking: Linking, node: Node) -> Code:
    """Selects one of the node's places by number. A function, which has no node, gives the place itself."""
    place = expect_name(node, "a place") if type(node) is str else None
    number = _small_number(node, "the number of a place") if place is None else 0
    linking.place_count = max(linking.place_count, number + (place is None))
    linking.cost -= 1

    def select(frame: Frame) -> None:
        if number < len(places := frame.places):
            frame.runtime.place = places[number]

    def name(frame: Frame) -> None:
        frame.runtime.place = node

    return select if place is None else name


# Targets


@TARGETS.form("var")
def link_variable(linking: Linking, node: Node) -> Store:
    name = linking.thread_name(node)

    def store(frame: Frame, value: Value) -> None:
        slot = frame.slots.get(name) or frame.runtime.slot(frame.thread, name)
        slot.value, slot.changed, slot.rebound = value, True, True

    return store


@TARGETS.form("local")
def _local(linking: Linking, node: Node) -> Store:
    name = linking.local_name(node)

    def store(frame: Frame, value: Value) -> None:
        frame.locals[name] = value

    return store


@TARGETS.form("item")
def _item(linking: Linking, source: Node, index: Node) -> Store:
    container, key = linking.expression(source), link_index(linking, index)
    return lambda frame, value: set_item(frame.runtime, container(frame), key(frame), value)


@TARGETS.form("attribute")
def _attribute(linking: Linking, source: Node, node: Node) -> Store:
    owner, name = linking.expression(source), expect_name(node, "an attribute")
    return lambda frame, value: set_attribute(frame.runtime, owner(frame), name, value)


@TARGETS.form("own attribute", since=version.ERROR_ATTRIBUTES)
def _own_attribute(linking: Linking, source: Node, node: Node) -> Store:
    """Links an assignment to an attribute of an exception, in its `__init__`."""
    owner, name = linking.expression(source), expect_name(node, "an attribute")
    return lambda frame, value: exception_attributes.assign(frame.runtime, owner(frame), name, value)


@TARGETS.form("unpack")
def _unpack(linking: Linking, *nodes: Node) -> Store:
    stars = [position for position, node in enumerate(nodes) if starred(node)]
    if len(stars) > 1:
        raise InvalidProgram("an unpacking target can have only one star")
    stores = [linking.target(node[1] if starred(node) else node) for node in nodes]
    linking.cost += 4

    def store(frame: Frame, value: Value) -> None:
        meter, count = frame.runtime, len(stores)
        if not isinstance(value, Sequence) and not is_iterable(meter, value):
            raise mismatch(f"cannot unpack non-iterable {type_name(value)} object", value)
        items = _around_star(meter, value, count, stars[0]) if stars else _exactly(meter, value, count)
        for each_store, item in zip(stores, items, strict=True):
            each_store(frame, item)

    return store


def _exactly(meter: Meter, value: Value, count: int) -> list[Value]:
    if isinstance(value, Sequence) and len(value) == count:
        return value.all().copy()
    items = list(islice(each(meter, value), count + 1))
    if len(items) > count:
        raise value_error(f"too many values to unpack (expected {count})")
    if len(items) < count:
        raise value_error(f"not enough values to unpack (expected {count}, got {len(items)})")
    return items


def _around_star(meter: Meter, value: Value, count: int, star: int) -> list[Value]:
    items = items_of(meter, value)
    if len(items) < count - 1:
        raise value_error(f"not enough values to unpack (expected at least {count - 1}, got {len(items)})")
    after = len(items) - (count - 1 - star)
    return [*items[:star], List(meter, items[star:after]), *items[after:]]
