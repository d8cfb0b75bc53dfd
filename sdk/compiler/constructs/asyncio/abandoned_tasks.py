"""Stops a run that would recover from an exception without a task that asyncio keeps running.

An exception that leaves a scope (`task_scopes.py`) aborts all its tasks. asyncio cancels only those that are being
awaited. Each `try` around a scope therefore counts the others, and its clauses raise if there are any.

    try: await with_tasks()         tally = Tally()
    except KeyError: recover()      try: with_tasks()
                                    except KeyError: (stop() if tally.unawaited else recover())
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import pairwise, takewhile

from konik.api.programs import tree, walker
from konik.api.programs.steps.traits import traits_of
from konik.api.programs.tree import Expression, Statement
from konik.sdk.compiler import effects, ir
from konik.sdk.compiler.constructs.asyncio.awaitables import TaskSite
from konik.sdk.compiler.ir import Block, Thread
from konik.sdk.compiler.translation.asyncio_objects import Tally, Unsupported, method
from konik.sdk.compiler.translation.translator import Translator

_ADVICE = (
    "Wait for all tasks there, with `await asyncio.gather(*tasks, return_exceptions=True)`. To cancel the other calls "
    "instead, gather them without create_task(), or race them with first()"
)
_ABANDONED = (
    "this task was still running when its function, timeout or round of the loop ended, and the workflow cannot "
    f"continue without it. {_ADVICE}"
)

Path = tuple[Statement, ...]
"""A statement, after the statements and groups around it."""


@dataclass(eq=False)
class TaskScope:
    sites: list[TaskSite]
    branches: list[Thread]
    """The rest of the scope, and then one that starts the tasks of each site."""
    statement: ir.Try
    """Runs the branches."""
    tallies: list[Expression]
    """The variables in which its tasks are counted. The scope's code contains this list."""
    is_last: bool
    """Whether its end counts as the end of the workflow."""
    is_closed: ir.Variable
    """True once the rest of the scope has finished."""
    closing: Block
    """Runs next, before the scope looks for tasks that are still running."""
    exits: list[Statement]
    """The jumps after which the workflow continues outside the scope."""


def stop(site: TaskSite, to: Translator) -> Block:
    """Returns code that fails at the line of the site."""
    error = tree.NewException(to.class_id(Unsupported, site.node), [_ABANDONED])
    return [*filter(None, [site.context.place]), tree.RaiseError(error)]


def warn_if_abandoned(site: TaskSite, scope: TaskScope, to: Translator) -> bool:
    """Warns, and returns True, if the scope's code shows a way to `stop`.

    The site's tasks count as running from their creation to their last `await`, or to the end of a loop or a gather()
    around that. Meanwhile the code must not jump out, skip the `await`, or raise what the workflow recovers from. An
    `if` that tests the tasks themselves, such as `if not tasks: return`, is trusted.
    """
    paths = list(paths_in(scope.branches[0].body, to))
    created = next(path for path in paths if path[-1] is site.listing)
    waits = [path for path in paths if any(path[-1] is each.alternative for each in site.waits)]
    if scope.is_last or not waits:
        return False

    def is_trusted(path: Path) -> bool:
        tests = [each.test for each in path if isinstance(each, ir.If) and not _has(created, each)]
        return site in to.call_flows.sites_in(to.call_flows.read(tests, ()))

    around = [each for each in waits[-1][:-1] if not _has(created, each)]
    loops = [each for each in around if isinstance(each, ir.For | ir.While | ir.Step)]
    above = takewhile(lambda pair: not _has(loops, pair[0]), pairwise(waits[-1]))
    guarding = [each for each, part in above if isinstance(each, ir.Try) and _has(each.body, part)]
    skipping = [each for each in guarding if any(x.target and _recovers(x, scope, to) for x in each.handlers)]
    start = next(index for index, path in enumerate(paths) if path is created)
    end = max(index for index, path in enumerate(paths) if path is waits[-1] or (loops and _has(path, loops[0])))
    is_abandoned = len(waits) == 1 and any(isinstance(x, ir.If) for x in around) and not is_trusted(tuple(around))
    for *outer, statement in paths[start : end + bool(loops)]:
        if _has(scope.exits, statement) or (isinstance(statement, tree.Break) and loops and _has(outer, loops[0])):
            is_abandoned |= not is_trusted(tuple(outer))
        elif _can_raise(statement, scope) and (scope.tallies or any(_has(outer, each) for each in skipping)):
            inner = (each for each in outer if isinstance(each, ir.Try) and not _has(skipping, each))
            is_abandoned |= not any("Exception" in clause.classes for each in inner for clause in each.handlers)
    if is_abandoned:
        problem = "this task can still be running when its function, timeout or round of the loop ends"
        to.warn(site.node, f"{problem}, and the run then fails. {_ADVICE}", site.source)
    return is_abandoned


def _can_raise(statement: Statement, scope: TaskScope) -> bool:
    """A group raises only what its branches do, and a condition only if it stands for an `await`."""
    if not isinstance(statement, ir.Step):
        return False
    is_await = any(statement is each.step for site in scope.sites for each in site.waits)
    return is_await or not traits_of(statement.node).awaits_own_run


def paths_in(block: Block, to: Translator, outer: Path = ()) -> Iterator[Path]:
    """Yields the path to each statement of the block and of its branches, in the order of the source."""
    for statement in block:
        yield (path := (*outer, statement))
        branches = effects.branches_of(statement, to.threads) if isinstance(statement, ir.Step) else []
        for inner in (*ir.blocks_of(statement), *(each.body for each in branches)):
            yield from paths_in(inner, to, path)


def _has(statements: Iterable[Statement], statement: Statement) -> bool:
    return any(each is statement for each in statements)


def guard_clauses(block: Block, thread: Thread, scopes: list[TaskScope], to: Translator) -> list[TaskScope]:
    """Changes the `try` statements of the block and of its branches. Returns the scopes inside the block."""
    found: list[TaskScope] = []
    for index, statement in reversed(list(enumerate(block))):
        found += [each for each in scopes if each.statement is statement]
        for inner in ir.blocks_of(statement):
            found += (inside := guard_clauses(inner, thread, scopes, to))
            if isinstance(statement, ir.Try) and inner is statement.body:
                block[index:index] = [x for each in inside for x in _guard(statement, thread, each, to)]
        if isinstance(statement, ir.Step):
            for branch in effects.branches_of(statement, to.threads):
                inside = guard_clauses(branch.body, branch, scopes, to)
                # first() is no part of asyncio, and aborts an option with everything that it has started.
                found += [] if statement.node.start_multiple_threads.group.first else inside
    return found


def _guard(statement: ir.Try, thread: Thread, scope: TaskScope, to: Translator) -> Block:
    """Returns the code that must precede the statement."""
    site = scope.sites[0]
    clauses = [x for x in statement.handlers if x.target is not None and _recovers(x, scope, to)]
    if not clauses:
        return []
    with to.within(thread=thread):
        scope.tallies.append(tally := to.temporary(is_lasting=True))
    for clause in clauses:
        clause.body.insert(0, ir.If(tree.Attribute(tally, "_unawaited"), stop(site, to)))
    return [tree.Assign(tally, tree.New(to.class_id(Tally, site.node), {"_unawaited": 0}))]


def _recovers(clause: ir.Handler, scope: TaskScope, to: Translator) -> bool:
    """Whether the workflow can continue after the clause, in a way that shows that the tasks were aborted."""
    match only_exit(clause):
        case tree.RaiseError():
            return False
        case ir.Return(function) if function is to.context.calls[0].inlined:
            return walker.contains(clause.body, ir.Step) or has_cleanup([each.code for each in scope.sites], to)
        case _:
            return True


def only_exit(clause: ir.Handler) -> Statement | None:
    """Returns the clause's last statement, unless an earlier one can jump out of the clause."""
    nodes = list(walker.walk(clause.body[:-1]))
    outside_loops = walker.walk(clause.body[:-1], descend=lambda node: not isinstance(node, ir.For | ir.While))
    returns = any(isinstance(each, ir.Return) and each.function not in nodes for each in nodes)
    breaks = any(isinstance(each, tree.Break | tree.Continue) for each in outside_loops)
    return None if returns or breaks or not clause.body else clause.body[-1]


def has_cleanup(code: walker.Code, to: Translator) -> bool:
    return any(isinstance(each, ir.Try) and each.has_cleanup for each in effects.nodes_with_branches(code, to.threads))


def count_after_failed_groups(block: Block, thread: Thread, scope: TaskScope, to: Translator) -> None:
    """A gather() that has raised no longer awaits its other tasks."""
    waits = {wait.step.name for site in scope.sites for wait in site.waits}
    for index, statement in enumerate(block):
        for inner in ir.blocks_of(statement):
            count_after_failed_groups(inner, thread, scope, to)
        if not isinstance(statement, ir.Step):
            continue
        branches = effects.branches_of(statement, to.threads)
        for branch in branches:
            count_after_failed_groups(branch.body, branch, scope, to)
        nodes = effects.nodes_with_branches([each.body for each in branches], to.threads)
        has_waits = any(isinstance(each, ir.Step) and each.name in waits for each in nodes)
        if has_waits and statement.node.start_multiple_threads.group.starts_all:
            with to.within(thread=thread):
                error, task = to.temporary(is_lasting=True), to.local()
            count = tree.Do(method(task, "_set_unawaited", scope.sites[0].node, to, True))
            loops = [ir.For(task, each.queue, to.local(), [count]) for each in scope.sites]
            block[index] = ir.Try([statement], [ir.Handler(["Exception"], error, [*loops, tree.RaiseError(error)])])
