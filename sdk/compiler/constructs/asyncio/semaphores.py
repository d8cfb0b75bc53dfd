"""`asyncio.Semaphore` and `asyncio.Lock`, which bound the branches of one run.

A slot is also released on an exception, unless the run would end with that (`_release_on_failures`).

    async with slots:       slots.request_slot(ticket := Ticket())
        await ship()        try: wait_unless(ticket.previous); ticket.resumed.append(True); ship()
                            finally: slots.release_slot(ticket)
"""

import ast
import asyncio
import inspect
from collections.abc import Callable
from typing import Any

from konik.api.programs import tree, walker
from konik.sdk.compiler import effects, ir
from konik.sdk.compiler.constructs.common.arguments import arguments_of, bind
from konik.sdk.compiler.constructs.common.refusals import instead_of_block
from konik.sdk.compiler.constructs.steps.asyncio_waits import handover, wait_unless
from konik.sdk.compiler.translation.asyncio_objects import Semaphore, Ticket, method
from konik.sdk.compiler.translation.operands import Computed, Known, Operand
from konik.sdk.compiler.translation.translator import Translator, expression
from konik.sdk.compiler.types import class_of

CLASSES: tuple[Any, ...] = (asyncio.Semaphore, asyncio.BoundedSemaphore, asyncio.Lock)

_NO_HANDOVER = tree.ListDisplay([True])
_OF_MODULE = (
    "runs share no global object. Create it inside the workflow to bound one run. To bound all runs, declare "
    "`slots = Limit('slots', concurrent=3)` in the module, and write `with slots:`"
)


def construct(kind: type, node: ast.Call, to: Translator) -> Operand:
    if not to.has_awaitables:
        advice = instead_of_block(kind) if kind is asyncio.Lock else "Write `for item in parallel(items, limit=3):`"
        raise to.refuse(node, f"asyncio.{kind.__name__} needs an `async def` workflow. {advice}")
    to.has_shared_objects = True
    main = to.threads[0]
    main.handover = main.handover or ir.Variable("%handover", main)
    given = bind(inspect.signature(kind), arguments_of(node, to), node, to)
    size = to.code(to.save(given.get("value", Known(1))), node)
    if not isinstance(size, int) or size < 0:
        to.raise_if(tree.Compare("<", size, 0), ValueError, "Semaphore initial value must be >= 0", node)
    fields = {"_free": size, "_tickets": ir.call("collections.deque")}
    return Computed(tree.New(to.class_id(Semaphore, node), fields), kind)


def refuse_method(owner: Computed, name: str, node: ast.Call, to: Translator) -> None:
    if class_of(owner.type) in CLASSES and name != "locked":
        raise to.refuse(node, f".{name}() is not supported. Write `async with semaphore:` around the calls")


def evaluate(node: ast.expr, to: Translator) -> Computed | None:
    """Translates a context manager. Returns None, for the caller to refuse, unless it can be a semaphore."""
    if isinstance(to.object_at(node), CLASSES):
        raise to.refuse(node, _OF_MODULE)
    is_new = isinstance(node, ast.Call) and to.object_at(node.func) in CLASSES
    found = expression(node, to) if is_new or Semaphore in to.module.class_ids else None
    return found if isinstance(found, Computed) and class_of(found.type) in (None, *CLASSES) else None


def block(manager: Computed, item: ast.withitem, translate_body: Callable[[], None], to: Translator) -> None:
    if item.optional_vars is not None:
        raise to.refuse(item.optional_vars, "`async with` on a semaphore returns no value. Remove `as`")
    to.require_thread()
    node = item.context_expr
    semaphore, ticket = to.code(to.save(manager), node), to.temporary()
    to.assign(ticket, tree.New(to.class_id(Ticket, node), {"_previous": None, "_resumed": tree.ListDisplay([])}))
    to.emit(tree.Do(method(semaphore, "_request_slot", node, to, ticket)))
    with to.collecting() as release:
        to.announce()
        to.emit(tree.Do(method(semaphore, "_release_slot", node, to, ticket, handover(to) or _NO_HANDOVER)))
    final = ir.Finally(release, to.temporary(), to.temporary(), runs_on_failure=False)
    with to.collecting() as body:
        wait_unless(tree.Attribute(ticket, "_previous"), "semaphore", node, to)
        to.emit(tree.Do(ir.method(tree.Attribute(ticket, "_resumed"), "append", True)))
        translate_body()
    to.emit(ir.Try(body, [], final=final))


def finish(body: ir.Block, to: Translator) -> None:
    """Completes the body of the translated workflow."""
    if (variable := to.threads[0].handover) is not None:
        body.insert(0, tree.Assign(variable, _NO_HANDOVER))
        _release_on_failures(body, to)


def _release_on_failures(body: ir.Block, to: Translator) -> None:
    """Makes the blocks release their slots on an exception too, if the run can continue after one.

    Otherwise a thread fails at its step and keeps its slot, so that it can be rescued there.
    """
    nodes = list(effects.nodes_with_branches(body, to.threads))
    handlers = [statement for each in to.threads if each.is_handler for statement in each.body]
    if any(map(_may_wait_after_abort, nodes)) or _releases([*filter(_outlives_failures, nodes), *handlers], to):
        for each in _releases([*body, *handlers], to):
            each.runs_on_failure = True


def _releases(block: walker.Code, to: Translator) -> list[ir.Finally]:
    finals = (each.final for each in effects.nodes_with_branches(block, to.threads) if isinstance(each, ir.Try))
    return [each for each in finals if each is not None and not each.runs_on_failure]


def _may_wait_after_abort(node: object) -> bool:
    """Such code must not wait for a slot or a waiter of a thread that has failed."""
    if isinstance(node, ir.Try):
        return any(each.catches_abort for each in node.handlers)
    return isinstance(node, ir.Step) and node.may_be_cleanup and node.node.HasField("start_multiple_threads")


def _outlives_failures(node: object) -> bool:
    if isinstance(node, ir.Try):
        has_finally = node.final is not None and node.final.runs_on_failure
        return has_finally or any(each.only_if is None for each in node.handlers)  # The others compensate.
    return isinstance(node, ir.Step) and node.node.start_multiple_threads.group.first
