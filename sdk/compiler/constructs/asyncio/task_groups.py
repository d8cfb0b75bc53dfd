"""`async with asyncio.TaskGroup() as group:`.

asyncio starts no task until the block awaits something or ends. A block that has no step after its first `create_task`
therefore only lists its calls, and a thread group then runs them all. Other blocks are refused.

    async with TaskGroup() as group:        calls = []
        task = group.create_task(ship(x))   calls.append((task := Task(), x))
                                            for task, x in parallel(calls): task.outcome = await ship(x)

The block itself is a thread of such a group too, because Python also wraps its exception in an ExceptionGroup.
"""

import ast
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs import tree, walker
from konik.api.programs.tree import Statement
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.shared_state import sharing
from konik.sdk.compiler.constructs.common.arguments import keywords_of
from konik.sdk.compiler.constructs.steps import bound_calls, concurrency
from konik.sdk.compiler.constructs.steps.asyncio_waits import after_waiters
from konik.sdk.compiler.constructs.steps.deadlines import awaited
from konik.sdk.compiler.ir import Thread, Variable
from konik.sdk.compiler.translation.asyncio_objects import Unsupported
from konik.sdk.compiler.translation.operands import Computed, Known, Operand, Scope
from konik.sdk.compiler.translation.translator import Context, Translator, expression

_SITE, _OUTCOME, _FIRST_VALUE = range(3)
"""The places in the tuple that stands for one call of `create_task`."""


@dataclass(eq=False)
class Task:
    """What `create_task` returns in a run. It is compiled like a class of the user's, so a change alters programs."""

    _outcome: list[Any]

    def result(self) -> Any:
        if not self._outcome:
            raise Unsupported("result() of a task that has not succeeded is not supported in a workflow")
        return self._outcome[0]


@dataclass(frozen=True)
class _Site:
    """One `create_task` in the source."""

    call: ast.expr
    binder: bound_calls.Binder
    task: Variable
    listing: Statement
    """The statement that adds the call to the group's list."""
    context: Context


@dataclass
class TaskGroup:
    """The object after `as`, which exists only at compile time."""

    calls: Variable
    block: Thread
    sites: list[_Site] = field(default_factory=list)

    def create_task(self, node: ast.Call, to: Translator) -> Operand:
        if to.require_thread() is not self.block:
            message = "only the `async with` block can create tasks. Open another TaskGroup here, or use gather()"
            raise to.refuse(node, message)
        keywords = keywords_of(node, to)
        if len(node.args) != 1 or isinstance(node.args[0], ast.Starred) or keywords.keys() - {"name"}:
            raise to.refuse(node, "create_task() takes a call, and optionally a name: create_task(fetch(url))")
        binder = bound_calls.Binder(to, saves_names=True)
        call = binder.coroutine(node.args[0])
        for name in keywords.values():
            to.discard(expression(name, to))
        task = to.temporary(Task)
        to.assign(task, tree.New(to.class_id(Task, node), {"_outcome": tree.ListDisplay([])}))
        values = (each.code for each in binder.values)
        entry = tree.TupleDisplay([len(self.sites), tree.Attribute(task, "_outcome"), *values])
        to.emit(listing := tree.Do(ir.method(self.calls, "append", entry)))
        self.sites.append(_Site(call, binder, task, listing, to.context))
        return Computed(task, Task)


def block(item: ast.withitem, translate_body: Callable[[], None], to: Translator) -> None:
    call, target = item.context_expr, item.optional_vars
    assert isinstance(call, ast.Call)
    to.require_thread()
    scope = to.context.scope.owner_of(target.id) if isinstance(target, ast.Name) else None
    if call.args or call.keywords or not isinstance(target, ast.Name) or scope is None:
        raise to.refuse(call, "write `async with asyncio.TaskGroup() as group:`, with a local name")
    to.has_shared_objects = True  # The arguments of its tasks may be one object.
    calls, earlier = to.temporary(), scope.names.get(target.id)
    to.assign(calls, tree.ListDisplay([]))
    with concurrency.new_thread(to) as thread:
        group = TaskGroup(calls, thread)
        scope.names[target.id] = Known(group)
        scope.expired.pop(target.id, None)
        translate_body()
    _refuse_late_steps(thread.body, {id(each.listing) for each in group.sites}, has_tasks=False)
    step = concurrency.group_step([thread.name], "create-tasks", call, to)
    step.node.start_multiple_threads.group.is_task_group = True
    if group.sites:
        _run_tasks(group, call, to)
    del scope.names[target.id]
    scope.names |= {target.id: earlier} if earlier else {}
    scope.expired[target.id] = f"the TaskGroup {target.id!r} has finished. Open another one"


def _refuse_late_steps(statements: ir.Block, listings: set[int], *, has_tasks: bool) -> bool:
    """Returns whether a task may have been created after these statements."""
    for statement in statements:
        if isinstance(statement, ir.Step) and has_tasks and not _ends_thread(statement):
            raise statement.refuse(
                "the block of a TaskGroup cannot wait once it has created a task. Move this before the first "
                "create_task(), after the block, or into a coroutine of its own"
            )
        # In a loop, a step before create_task() comes after it in the next round.
        repeated = walker.walk(statement) if isinstance(statement, ir.While | ir.For) else [statement]
        has_tasks = has_tasks or any(id(each) in listings for each in repeated)
        for inner in ir.blocks_of(statement):
            has_tasks = _refuse_late_steps(inner, listings, has_tasks=has_tasks)
    return has_tasks


def _ends_thread(step: ir.Step) -> bool:
    return step.node.HasField("exit") or step.node.compensates


def _run_tasks(group: TaskGroup, node: ast.Call, to: Translator) -> None:
    """All tasks share a ThreadSpec, so that they start in the order of their creation. Each selects its own site."""
    branches: list[sharing.Branch] = []
    with concurrency.new_thread(to) as thread:
        entry, selection = to.temporary(), ir.Inlined()
        to.emit(tree.Assign(entry, tree.Item(group.calls, tree.BranchIndex())))
        for number, site in enumerate(group.sites):
            start, context = len(to.accesses), site.context
            with to.collecting(place=context.place, calls=context.calls) as body:
                to.announce()
                _run_task(site, entry, group, to)
            is_this = tree.Compare("==", tree.Item(entry, _SITE), number)
            assert context.place is not None
            is_last = site is group.sites[-1]
            selection.body += body if is_last else [context.place, ir.If(is_this, [*body, ir.Return(selection)])]
            branches.append(sharing.Branch(thread, sharing.accesses_since(start, thread, to), is_repeated=True))
        to.emit(selection)
    sharing.check(branches, to, is_asyncio=True)
    start_node = Node(start_multiple_threads={"thread_spec_name": thread.name, "group": {"is_task_group": True}})
    with after_waiters(node, to):
        step = to.step("task-group", start_node, node)
    to.argument(step, start_node.start_multiple_threads.group.count, ir.call("len", group.calls), "int")


def _run_task(site: _Site, entry: Variable, group: TaskGroup, to: Translator) -> None:
    site.binder.restore([tree.Item(entry, _FIRST_VALUE + index) for index in range(len(site.binder.values))])
    source, threads = site.context.scope.source, len(to.threads)
    with to.within(scope=Scope(source, Counter())):
        result = to.code(awaited(site.call, to), site.call)
    to.masking.on_assignment(site.task, result)
    to.emit(tree.Do(ir.method(tree.Item(entry, _OUTCOME), "append", result)))
    for each in walker.walk([*to.context.block, *(x for thread in to.threads[threads:] for x in thread.body)]):
        if isinstance(each, Variable) and each.thread is group.block:
            name = repr(each.name.rpartition(".")[2]) if "." in each.name else "a computed option"
            problem = f"this task uses {name}, which no longer exists when the task starts"
            raise source.error(site.call, f"{problem}. Pass it to a coroutine as an argument")
