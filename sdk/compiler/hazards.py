"""Warns of sequences of steps that can lose work without an error. Correct programs can have them too."""

from collections.abc import Iterator
from itertools import islice
from typing import Any

from konik.sdk.compiler import ir
from konik.sdk.compiler.children import descendants
from konik.sdk.compiler.translator import Translator


def check(to: Translator) -> None:
    threads = {each.name: each for each in to.threads}
    for thread in to.threads:
        for step in _steps(thread.body):
            if step.node.HasField("run_child_wf") and not step.node.run_child_wf.detached:
                _check_child(step, thread, to)
            group = step.node.start_multiple_threads.group
            for name in group.branches if group.first else ():
                _check_option(threads[name], to)


def _check_child(start: ir.Step, thread: ir.Thread, to: Translator) -> None:
    child = to.definitions.children[start.node.run_child_wf.wf_spec_name]
    if not any(each.has_compensations for each in islice(descendants([child]), 1)):
        return
    handlers = (x for each in _in_order(to.threads[0].body) if isinstance(each, ir.Try) for x in each.handlers)
    if _is_exposed(start, thread) and not any(_steps(each.body) for each in handlers):
        message = f"the compensations of {child.name} are dropped when it completes, even if this workflow then fails"
        _warn(start, f"{message}. Call undo() for its result, or make it a helper function", to)


def _is_exposed(step: ir.Step, thread: ir.Thread) -> bool:
    """Whether another step can fail after this one, and no `undo` follows."""
    statements = list(_in_order(thread.body))
    later = statements[next(index for index, each in enumerate(statements) if each is step) + 1 :]
    if any(map(_is_undo, later)):
        return False
    loops = [each for each in statements if isinstance(each, ir.For | ir.While)]
    # The wait that follows the start of a child belongs to the same call.
    has_more = any(_is_work(each) and not each.node.HasField("wait_for_child_wf") for each in later)
    # In a loop, the step's own next round can fail after it.
    if has_more or any(each is step for each in _steps(loops)):
        return True
    if thread.parent is None:
        return False
    for each in _steps(thread.parent.body):
        group = each.node.start_multiple_threads.group
        if group.first and thread.name in group.branches:  # A child that loses runs its compensations.
            return _is_exposed(each, thread.parent)
    return True


def _check_option(thread: ir.Thread, to: Translator) -> None:
    """A branch that loops over events is meant to be cut short."""
    steps = _steps(thread.body)
    if not steps or not steps[0].node.HasField("external_event"):
        return
    has_loop = any(isinstance(each, ir.For | ir.While) and _steps([each]) for each in _in_order(thread.body))
    if not has_loop and any(each.node.WhichOneof("node") in ("task", "run_child_wf") for each in steps):
        message = "this branch of first() can still lose after it has taken its event, because further steps follow"
        _warn(steps[0], f"{message}. Return the event, and act on it after first()", to)


def _in_order(block: ir.Block) -> Iterator[Any]:
    for statement in block:
        yield statement
        for inner in ir.blocks_of(statement):
            yield from _in_order(inner)


def _steps(block: ir.Block) -> list[ir.Step]:
    return list(filter(_is_work, _in_order(block)))


def _is_work(statement: object) -> bool:
    return isinstance(statement, ir.Step) and not statement.node.HasField("exit") and not statement.node.compensates


def _is_undo(statement: ir.Code) -> bool:
    match statement:
        case ["do", ["method", ir.Variable(thread=ir.Thread() as thread) as stack, "append", *_]]:
            return stack is thread.undo_stack
        case _:
            return False


def _warn(step: ir.Step, message: str, to: Translator) -> None:
    place = step.refuse(message)
    assert isinstance(place, SyntaxError), "the step has no line"
    to.warnings.add((place.filename or "", place.lineno or 1, message))
