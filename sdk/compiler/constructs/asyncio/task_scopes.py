"""Starts the threads of `asyncio.create_task`, once the whole workflow is translated.

A thread cannot continue while its children run. The rest of a task's *scope*, which is the innermost function, timeout
or loop body with a step, therefore becomes a branch too. Beside it, one branch for each `create_task` starts its tasks.
The variables and compensations of the moved code stay those of the original thread.

    reserve()                           reserve()
    task = create_task(ship())          with parallel():
    charge()                                queue.append(task := Future()); charge(); wait_until(task.done)
    await task                              for each in parallel(queue): each.outcome = ship()

A task cannot outlive its scope, so a run that would continue without one stops (`abandoned_tasks.py`).

A failed step of a task can be rescued at the task's `await`, unless the task has `finally`, `undo` or a semaphore, may
be abandoned, or has its `gather` or whole function inside `try`. It cannot be in a workflow that calls `done()`,
`result()` or `exception()`, nor under `as_completed`.

A run that has taken a step in an `if`, `match` or `try` cannot migrate to code that adds `create_task` to that
statement, because the statement becomes a branch.
"""

from collections.abc import Iterator
from dataclasses import replace

from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs import tree, walker
from konik.sdk.compiler import effects, ir
from konik.sdk.compiler.constructs.asyncio import abandoned_tasks, awaitables
from konik.sdk.compiler.constructs.asyncio.abandoned_tasks import TaskScope, has_cleanup, only_exit
from konik.sdk.compiler.constructs.asyncio.awaitables import GATHER_INSTEAD, OUTLIVES_SCOPE, TaskSite
from konik.sdk.compiler.constructs.steps import concurrency
from konik.sdk.compiler.constructs.steps.asyncio_waits import wait_unless
from konik.sdk.compiler.constructs.steps.deadlines import DEADLINE_REACHED
from konik.sdk.compiler.constructs.steps.waits import let_others_run
from konik.sdk.compiler.ir import Block, Thread, Variable
from konik.sdk.compiler.translation.asyncio_objects import Future
from konik.sdk.compiler.translation.translator import Translator

_Jump = ir.Return | tree.Break | tree.Continue


class WorkflowReturned(BaseException):
    """Aborts the tasks that are still running when the workflow returns, as `asyncio.run` cancels them."""

    __module__ = "konik.sdk.compiler.constructs.task_scopes"  # Stored modules have this path.


def start_tasks(to: Translator) -> None:
    sites, scopes = _sites(to), list[TaskScope]()
    # Inner threads come first, so that an outer scope finds the awaits inside their tasks.
    for thread in to.threads[::-1] if sites else ():
        for site in _unscoped(thread.body, sites, scopes, to):
            raise site.source.error(site.node, OUTLIVES_SCOPE)
    for thread in (each for each in to.threads if each.parent is None or each.is_handler):
        abandoned_tasks.guard_clauses(thread.body, thread, [each for each in scopes if not each.is_last], to)
    for scope in scopes:
        _set_rivals(scope, to)
        for site in scope.sites:
            if not abandoned_tasks.warn_if_abandoned(site, scope, to):
                _defer_failure(site, scope, to)
        for branch in scope.branches if scope.tallies else ():
            abandoned_tasks.count_after_failed_groups(branch.body, branch, scope, to)


def _defer_failure(site: TaskSite, scope: TaskScope, to: Translator) -> None:
    """Lets the task's thread fail at its step, where it can be rescued, if no code of the scope could react to that.

    The engine keeps the failed thread there until the task is awaited. It then fails the scope, as a branch of gather()
    would. If the scope closes first, the thread catches its exception after all, and needs a turn for that. It still
    passes on the exceptions of its own code, and the classes that an `except` around an `await` names.
    """
    called = {x.name for x in to.members if getattr(getattr(x.node, "func", None), "attr", None) == x.name}
    is_inspected = site.kind is not Future or scope.tallies or called & {"done", "exception", "result"}
    has_finally = any(isinstance(x, ir.Try) and x.final for x in effects.nodes_with_branches(site.code, to.threads))
    if is_inspected or has_finally or site.thread.compensations:
        return
    caught = list[str]()
    for *outer, last in (path for each in scope.branches for path in abandoned_tasks.paths_in(each.body, to)):
        for each in outer if any(last is wait.step for wait in site.waits) else ():
            if isinstance(each, ir.Try):
                caught += ["Exception"] if each.final or each.has_cleanup else []
                caught += (name for clause in each.handlers for name in clause.classes or ["Exception"])
            # After a caught failure of gather(), its other tasks would still count as awaited.
            if "Exception" in caught or (caught and isinstance(each, ir.Step)):
                return
    (clause,) = site.clauses
    site.clauses[:0] = [replace(clause, classes=sorted(set(caught)), body=[*clause.body])] if caught else []
    clause.only_if = scope.is_closed
    site.thread.awaited = tree.OrOp([scope.is_closed, tree.UnaryOp("not", tree.Attribute(site.task, "_is_unawaited"))])
    if scope.is_last:
        return
    with to.collecting(thread=scope.branches[0], scope=site.context.scope) as pause:
        let_others_run(site.node, to)
    task = to.local()
    unfinished = tree.Comprehension("list", True, [tree.ForClause(task, site.queue, [_is_running(task)])])
    scope.closing.append(ir.If(unfinished, pause))


def _is_running(task: Variable) -> tree.Expression:
    return tree.Compare("is not", tree.Attribute(task, "_tallies"), None)


def _set_rivals(scope: TaskScope, to: Translator) -> None:
    """Tells the write guards that the tasks run concurrently with each other and with the rest of the scope."""
    rest, tasks = scope.branches[0], [each.thread for each in scope.sites]
    rest.is_asyncio = True
    groups = [effects.branches_of(each, to.threads) for each in walker.find(rest.body, ir.Step)]
    others = [rest, *(each for group in groups for each in group)]
    for each in others:
        each.rivals += tasks
    for each in tasks:
        each.rivals += [*tasks, *others]


def _sites(to: Translator) -> list[TaskSite]:
    """A site has no waits if they have been refused."""
    return [each for each in to.call_flows.sites if isinstance(each, TaskSite) and each.waits]


def _unscoped(block: Block, sites: list[TaskSite], scopes: list[TaskScope], to: Translator) -> Iterator[TaskSite]:
    """Rewrites the scopes inside the block and adds them to `scopes`. Yields the block's other sites."""
    for statement in block:
        yield from (each for each in sites if each.listing is statement)
        for inner in ir.blocks_of(statement):
            found = list(_unscoped(inner, sites, scopes, to))
            if found and inner is _scope_of(statement):
                scopes.append(_rewrite(inner, found, to))
            else:
                yield from found


def _scope_of(statement: tree.Statement) -> Block | None:
    match statement:
        case ir.Inlined(body=body) | ir.For(body=body) if _has_step(body):
            return body
        case ir.While(body=body, before=test) if _has_step([*test, *body]):
            return body
        case ir.Try(body=body, handlers=[clause]) if clause.classes == [DEADLINE_REACHED]:
            return body
        case _:
            return None


def _has_step(block: walker.Code) -> bool:
    return walker.contains(block, ir.Step)


def _rewrite(scope: Block, sites: list[TaskSite], to: Translator) -> TaskScope:
    first, start = sites[0], _start_of_statement(scope, sites[0])
    rest, context = ir.Inlined(scope[start:]), first.context
    _check_waits(rest.body, sites, to)
    _check_clauses(rest.body, first, to)
    for site in sites:
        _check_cleanup(rest.body, site, to)
        _check_semaphores(rest.body, site, to)
    is_last, tallies = _is_last(scope, sites, to), list[tree.Expression]()
    del scope[start:]
    position = {"thread": context.thread, "scope": context.scope, "place": context.place}
    with to.within(block=scope, deadline=context.deadline, **position):
        is_closed, taken = to.temporary(is_lasting=True), to.temporary(is_lasting=True)
        to.announce()
        to.emit(tree.Assign(is_closed, False), tree.Assign(first.latest, tree.ListDisplay([True])), first.setup)
        to.emit(*(tree.Assign(each.latest, first.latest) for each in sites[1:]))
        to.emit(*(tree.Assign(each.queue, tree.ListDisplay([])) for each in sites))
        counted = tree.TupleDisplay(tallies)
        lean = tree.OrOp([counted, False])  # An empty tuple would be one more object for each task to load and count.
        to.emit(*(tree.Assign(each.tallies, lean) for each in sites))
        _keep_order_of_starts(rest.body, first, to)
        jumps: list[_Jump] = []
        _defer_jumps(rest.body, rest, jumps, taken, in_loop=False)
        ends, closing = _ends_of_workflow(jumps, to), ir.Block()
        exits = [x for x in walker.find(rest.body, tree.Assign) if x.target is taken and x.value not in ends]
        rest.body.append(tree.Assign(taken, 0))  # An exception in `finally` may have replaced a jump.
        with concurrency.new_thread(to) as branch:
            to.emit(rest)
            to.announce()
            to.emit(tree.Assign(is_closed, True))
            has_returned = is_last or tree.Compare("in", taken, tree.TupleDisplay(ends))
            if not is_last:
                to.emit(ir.If(tree.UnaryOp("not", has_returned), closing))
            to.emit(*(_end_tasks(each, has_returned, to) for each in sites))
        threads = [branch, *(_starter(each, is_closed, to) for each in sites)]
        with to.collecting() as group:
            concurrency.group_step([each.name for each in threads], "asyncio-tasks", first.node, to)
        to.emit(statement := ir.Try(group, [ir.Handler([to.exception_name(WorkflowReturned, first.node)], None, [])]))
        to.emit(*(ir.If(tree.Compare("==", taken, number), [jump]) for number, jump in enumerate(jumps, 1)))
    return TaskScope(sites, threads, statement, tallies, is_last, is_closed, closing, [*exits])


def _is_last(scope: Block, sites: list[TaskSite], to: Translator) -> bool:
    """Whether the tasks end as they would at the end of the workflow: no step follows, and no code sees clean-up."""
    workflow = to.context.calls[0].inlined
    assert workflow is not None
    if scope is workflow.body:
        return True
    steps = walker.find(workflow.body, ir.Step)
    loops = [each for each in walker.walk(workflow.body) if isinstance(each, ir.For | ir.While)]
    is_repeated = any(block is scope for each in ir.statements_in(loops) for block in ir.blocks_of(each))
    if is_repeated or not steps or not _contains(scope, steps[-1]):
        return False
    return not has_cleanup([scope, *(each.code for each in sites)], to)


def _contains(code: walker.Code, node: tree.Node) -> bool:
    return any(each is node for each in walker.walk(code))


def _end_tasks(site: TaskSite, has_returned: tree.Expression, to: Translator) -> ir.For:
    """Returns the code that raises at the end of the scope if a task of the site is still running."""
    task = to.local()
    error = tree.NewException(to.class_id(WorkflowReturned, site.node), ["the workflow has returned"])
    ending = ir.If(has_returned, [tree.RaiseError(error)], abandoned_tasks.stop(site, to))
    return ir.For(task, site.queue, to.local(), [ir.If(_is_running(task), [ending])])


def _start_of_statement(scope: Block, site: TaskSite) -> int:
    """The whole statement of the source moves, because the output of a step does not reach another thread."""
    start = 0
    for index, statement in enumerate(scope):
        if isinstance(statement, ir.Place):
            start = index
        elif _contains(statement, site.listing):
            break
    return start


def _keep_order_of_starts(rest: Block, site: TaskSite, to: Translator) -> None:
    """Tasks of inner scopes, and the coroutines of gather() and TaskGroups, start after the tasks created so far."""
    has_started, nodes = tree.Item(site.latest, 0), list(walker.walk(rest))
    for inner in (each for each in _sites(to) if each.setup in nodes):
        inner.setup.body.append(tree.Assign(tree.Item(inner.latest, 0), has_started))
    # During clean-up the tasks may have been aborted before their start.
    groups = [each for each in nodes if isinstance(each, ir.Step) and not each.may_be_cleanup]
    for thread in (thread for each in groups for thread in effects.branches_of(each, to.threads) if thread.is_asyncio):
        with to.collecting(thread=thread, deadline=None) as waiting:
            to.announce()
            wait_unless(has_started, "earlier-task", site.node, to)
        thread.body[:0] = waiting


def _defer_jumps(block: Block, rest: ir.Inlined, jumps: list[_Jump], taken: Variable, *, in_loop: bool) -> None:
    """A `break` out of the moved code becomes `taken = 1; return` there, and `if taken == 1: break` after the group."""
    for index, statement in reversed(list(enumerate(block))):
        match statement:
            case ir.Return(function) if _contains(rest.body, function):
                pass
            case tree.Break() | tree.Continue() if in_loop:
                pass
            case ir.Return() | tree.Break() | tree.Continue():
                jumps.append(statement)
                block[index : index + 1] = [tree.Assign(taken, len(jumps)), ir.Return(rest)]
            case _:
                body = statement.body if isinstance(statement, ir.For | ir.While) else None
                for inner in ir.blocks_of(statement):
                    _defer_jumps(inner, rest, jumps, taken, in_loop=in_loop or inner is body)


def _ends_of_workflow(jumps: list[_Jump], to: Translator) -> list[int]:
    """Returns the numbers of the jumps that leave the workflow."""
    ends = [to.context.calls[0].inlined, *(each.left for each in to.restarts)]
    return [number for number, jump in enumerate(jumps, 1) if isinstance(jump, ir.Return) and jump.function in ends]


def _starter(site: TaskSite, is_closed: Variable, to: Translator) -> Thread:
    """Returns the branch that runs the site's tasks. It gets its turn when their creator waits."""
    with to.within(place=site.context.place), concurrency.new_thread(to) as thread:
        count, group = to.temporary(), Node()
        with to.collecting() as waiting:
            wait_unless(tree.OrOp([site.queue, is_closed]), "create-task", site.node, to)
        with to.collecting() as body:
            to.emit(tree.Assign(count, ir.call("len", site.queue)))
            group.start_multiple_threads.thread_spec_name = site.thread.name
            step = to.step("parallel", group, site.node)
            to.argument(step, group.start_multiple_threads.group.count, count, "int")
            to.emit(tree.Assign(site.queue, tree.Item(site.queue, tree.SliceIndex(count, None, None))))
        to.emit(ir.While(site.queue, body, before=waiting))
    return thread


# What branches cannot express


def _check_waits(rest: Block, sites: list[TaskSite], to: Translator) -> None:
    code = [*rest, *(statement for each in sites for statement in each.thread.body)]
    steps = [each for each in effects.nodes_with_branches(code, to.threads) if isinstance(each, ir.Step)]
    deadline, inside = sites[0].context.deadline, {each.name for each in steps}
    special = list(effects.nodes_with_branches([x for x in steps if _has_own_cancellation(x, deadline)], to.threads))
    for site in sites:
        for wait in site.waits:
            if wait.step.name not in inside:
                if site is wait.sites[-1] or site.waits[0].step.name not in inside:
                    raise site.source.error(site.node, OUTLIVES_SCOPE)
                wait.exclude(site)  # A later call shares a name with it. If this task does get there, the run stops.
            elif any(each is wait.step for each in special):
                raise wait.step.refuse(
                    "a task cannot be awaited under a timeout of its own, in first(), in a TaskGroup or in clean-up. "
                    "Remove create_task(), or limit the call itself: `create_task(asyncio.wait_for(fetch(x), 5))`"
                )
            elif lost := [each for each in site.borrowed if not awaitables.keeps_value(each, site, wait.context, to)]:
                raise awaitables.lost_variable(lost[0], site)


def _has_own_cancellation(step: ir.Step, deadline: Variable | None) -> bool:
    """Whether the step can be cancelled without the tasks, or the tasks without the step."""
    node = step.node
    has_timeout = node.HasField("deadline") and not any(each.code is deadline is not None for each in step.arguments)
    group = node.start_multiple_threads.group
    return has_timeout or group.first or group.is_task_group or step.may_be_cleanup


def _check_clauses(rest: Block, site: TaskSite, to: Translator) -> None:
    """A branch cannot catch what is raised in the thread above it: an abort, or the exception of a handler."""
    interrupts = {each.handler_spec_name for each in to.interrupts if not each.replies}
    handlers = [each for each in to.threads if each.name in interrupts and site.context.thread is to.threads[0]]
    can_fail = any(x.has_steps or walker.contains(x.body, tree.RaiseError) for x in handlers)
    statements = (each for each in walker.walk(rest) if isinstance(each, ir.Try) and _has_step(each.body))
    for clause in (clause for each in statements for clause in each.handlers):
        if clause.classes in ([DEADLINE_REACHED], [WorkflowReturned.__name__]):  # The compiler has written it.
            continue
        problem = "the code around and after create_task() cannot catch"
        if can_fail:
            raise site.source.error(site.node, f"{problem} the exception of an interrupt handler. {GATHER_INSTEAD}")
        if _swallows_abort(clause):
            problem += " an abort without a final `raise`, because an abort also cancels all other tasks"
            raise site.source.error(site.node, f"{problem}. End that clause with `raise`, or catch only Exception")


def _check_cleanup(rest: Block, site: TaskSite, to: Translator) -> None:
    """A task and the code that awaits it are cancelled together. In asyncio that code waits for the task's reaction."""
    statements = (each for each in walker.find(site.code, ir.Try) if _has_step(each.body))
    if any(_swallows_abort(clause) for each in statements for clause in each.handlers):
        message = "a task cannot catch an abort without a final `raise`. Write `except Exception:`"
        raise site.source.error(site.node, message)
    nodes = effects.nodes_with_branches(rest if has_cleanup(site.code, to) else [], to.threads)
    guarded = [each.body for each in nodes if isinstance(each, ir.Try) and each.has_cleanup]
    for wait in site.waits:
        if any(each is wait.step for each in effects.nodes_with_branches(guarded, to.threads)):
            raise wait.step.refuse(
                "this task and the `try` around its `await` both have clean-up, which would run concurrently. Create "
                "and await the task in a helper function, and call that inside the `try`"
            )


def _check_semaphores(rest: Block, site: TaskSite, to: Translator) -> None:
    """The next waiter would continue before the task starts."""
    waits = {each.step.name for each in site.waits}
    for block in (each.body for each in walker.find(rest, ir.Try) if each.final and not each.final.runs_on_failure):
        steps = (each for each in effects.nodes_with_branches(block, to.threads) if isinstance(each, ir.Step))
        if _contains(block, site.listing) and waits.isdisjoint(each.name for each in steps):
            message = "this task would outlive the block of its semaphore. Move `async with` into the task's coroutine"
            raise site.source.error(site.node, message)


def _swallows_abort(clause: ir.Handler) -> bool:
    last = only_exit(clause)
    return clause.catches_abort and not (isinstance(last, tree.RaiseError) and last.error is clause.target)
