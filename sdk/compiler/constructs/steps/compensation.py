"""`undo`: compensations are data on a stack, and a loop at the end of the thread unwinds it.

An entry is a tuple of the `undo`'s key, its retries and timeout, its arguments, its other computed options, and the
computed keys of the locks around it. The graph has one node for each `undo` in the code, however often that runs, so a
call and its failure have the line of their own `undo`. That node lists the locks as its blocks.

A concurrent branch has a stack of its own. If it fails or is aborted, it unwinds that stack. If it completes, it hands
the entries to its parent.

    undo(release, seat)     stack = []
    charge(order)           try:
                                stack.append(("release", None, None, seat)); charge(order); EXIT
                            except BaseException:  # This edge is taken only if the stack has entries.
                                while stack:
                                    entry = stack.pop()
                                    try: release(entry[3])  # With several of them, entry[0] selects one.
                                    except BaseException: pass
                                raise
"""

import ast
from collections.abc import Iterable, Iterator
from copy import copy
from dataclasses import dataclass, replace
from itertools import chain, count

from konik.api.pb.expressions_pb2 import TaskNode
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.steps import tasks
from konik.sdk.compiler.translation.module import unique
from konik.sdk.compiler.translation.operands import NONE, Known, Operand
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.language.limits import is_lock
from konik.sdk.language.primitives import Callee

_FIRST_ARGUMENT = 3

_Blocks = tuple[tuple[ir.Permit, ...], ...]


@dataclass(frozen=True)
class _Compensation:
    call: tasks.TaskCall
    node: ast.AST
    place: ir.Place | None
    locks: _Blocks


def _computed_options(configured: tasks.Configured, locks: _Blocks) -> list[tree.Expression]:
    """Returns the queue and the options of permits, as far as they are not literals."""
    asked = [*configured.permits, *(each for block in locks for each in block)]
    codes = [configured.queue, *(code for each in asked for _, code in each.options)]
    return [code for code in codes if not ir.is_literal(code)]


def _with_options(configured: tasks.Configured, codes: Iterator[tree.Expression]) -> tasks.Configured:
    """Replaces the call's own `_computed_options`."""
    queue = _replaced(configured.queue, codes)
    return replace(configured, queue=queue, permits=_with_codes(configured.permits, codes))


def _with_codes(asked: Iterable[ir.Permit], codes: Iterator[tree.Expression]) -> tuple[ir.Permit, ...]:
    return tuple(ir.Permit(x.limit, tuple((name, _replaced(code, codes)) for name, code in x.options)) for x in asked)


def _replaced(code: tree.Expression, codes: Iterator[tree.Expression]) -> tree.Expression:
    return code if ir.is_literal(code) else next(codes)


def undo(node: ast.Call, to: Translator) -> Operand:
    thread = _owner(to.require_thread())
    arguments = tasks.task_arguments(node, to)
    called = arguments.positional.pop(0) if arguments.positional else NONE
    if isinstance(called, Known) and isinstance(called.value, Callee) and not tasks.is_task(called.value):
        raise to.refuse(node, "a compensation must be a task. To run a workflow on failure, call it in `except`")
    if not isinstance(called, Known) or not tasks.is_task(called.value):
        raise to.refuse(node, "undo() takes a task and its arguments, without calling it: undo(release, reservation)")
    call = tasks.task_call(called.value, arguments, node, to)
    configured = call.configured
    if configured.task.is_async and not isinstance(to.context.calls[0].tree, ast.AsyncFunctionDef):
        raise to.refuse(node.args[0], f"{configured.task.name} is async. Write `async def` for the workflow")
    configured, locks = _under_locks(configured, node, to)
    key = _register(_Compensation(replace(call, configured=configured), node, to.context.place, locks), thread)
    entry = tree.TupleDisplay(
        [key, configured.retries, configured.timeout, *call.arguments, *_computed_options(configured, locks)]
    )
    to.masking.on_assignment(_stack(thread), entry)
    to.emit(tree.Do(ir.method(_stack(thread), "append", entry)))
    return NONE


def _locks(blocks: Iterable[Iterable[ir.Permit]], to: Translator) -> _Blocks:
    """Returns the locks of the blocks that have any, with their keys and no other options."""
    locks = ([each for each in block if is_lock(to.definitions.limits[each.limit].settings)] for block in blocks)
    keyed = ([ir.Permit(x.limit, tuple(it for it in x.options if it[0] == "key")) for x in block] for block in locks)
    return tuple(tuple(block) for block in keyed if block)


def _under_locks(configured: tasks.Configured, node: ast.AST, to: Translator) -> tuple[tasks.Configured, _Blocks]:
    """Returns the call and its blocks. If it has the limit of an enclosing block, it takes that in the block's place.

    It would otherwise wait for a lock that it holds, or for an outer limit inside a lock.
    """
    blocks = list(_locks(to.context.outer_blocks, to))
    if not _locks(to.context.blocks, to):
        return configured, tuple(blocks)
    asked, task = tasks.asked_permits(configured, node, to), copy(configured.task)
    for block in to.context.blocks:
        names = {each.limit for each in block}
        blocks.append((*(each for each in asked if each.limit in names), *chain(*_locks([block], to))))
        asked = [each for each in asked if each.limit not in names]
    task.permits = ()
    return replace(configured, task=task, permits=tuple(asked)), tuple(filter(None, blocks))


def _owner(thread: ir.Thread) -> ir.Thread:
    """An interrupt handler pushes onto the workflow's stack, because its failure is the workflow's."""
    return thread.parent if thread.is_handler and thread.parent else thread


def _stack(thread: ir.Thread) -> ir.Variable:
    if thread.undo_stack is None:
        thread.undo_stack = ir.Variable(f"%undo-{thread.name}", thread)
    return thread.undo_stack


def _register(compensation: _Compensation, thread: ir.Thread) -> str:
    """Gives the call's key. The thread and its ancestors may all have to run it."""
    lineage = [thread]
    while lineage[-1].parent is not None:
        lineage.append(_owner(lineage[-1].parent))
    key = unique(compensation.call.configured.task.name, lineage[-1].compensations)
    for owner in lineage:
        owner.compensations[key] = compensation
    return key


def guard(thread: ir.Thread, exit: ir.Step, to: Translator) -> None:
    """Ends the thread's body with `exit`, and adds the unwinding if it can have compensations."""
    if not thread.compensations:
        thread.body.append(exit)
        return
    stack, error = _stack(thread), ir.Variable(f"%failure-{thread.name}", thread)
    body = list(thread.body)
    if thread.parent is not None:
        above = _stack(_owner(thread.parent))
        to.masking.on_assignment(above, stack)
        body += [tree.Do(ir.method(above, "extend", stack)), tree.Do(ir.method(stack, "clear"))]
    # With an empty stack the edge is not taken. The thread then fails at the step itself, where it can be rescued.
    handler = ir.Handler([], error, [_unwinding(thread, stack, to), tree.RaiseError(error)], only_if=stack)
    thread.body = [tree.Assign(stack, tree.ListDisplay([])), ir.Try([*body, exit], [handler])]


def _unwinding(thread: ir.Thread, stack: ir.Variable, to: Translator) -> ir.While:
    entry = to.bind(ir.Variable(f"%compensation-{thread.name}", thread), stack)
    calls: ir.Block = []
    *_, last = thread.compensations
    # The context is that of the group, whose locks the threads above hold while this one compensates.
    inherited = len(_locks((*to.context.outer_blocks, *to.context.blocks), to))
    for key, each in thread.compensations.items():
        given = each.call.configured
        retries, timeout = (
            None if code is None else tree.Item(entry, at) for at, code in ((1, given.retries), (2, given.timeout))
        )
        items = (tree.Item(entry, at) for at in count(_FIRST_ARGUMENT))
        arguments: list[tree.Expression] = [next(items) for _ in each.call.arguments]
        configured = _with_options(replace(given, retries=retries, timeout=timeout), items)
        call = tasks.TaskCall(configured, arguments, omitted=each.call.omitted)
        locks = tuple(_with_codes(block, items) for block in each.locks)[inherited:]
        with to.collecting(thread=thread, is_shielded=True, deadline=None, blocks=locks) as block:
            step = to.step(given.task.name, Node(task=TaskNode(), compensates=True), each.node)
            tasks.fill(step, step.node.task, call, each.node, to)
            step.node.defaults = each.call.defaults
        is_this = tree.Compare("==", tree.Item(entry, 0), key)
        # An entry that matched no other key must have the last one, so that needs no test.
        calls += [each.place, *(block if key == last else [ir.If(is_this, [*block, tree.Continue()])])]
    # The engine records a compensation that fails. The remaining ones still run.
    return ir.While(stack, [tree.Assign(entry, ir.method(stack, "pop")), ir.Try(calls, [ir.Handler([], None, [])])])
