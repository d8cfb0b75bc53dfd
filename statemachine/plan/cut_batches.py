"""Whether code reads a batch of events although an exception is raised after `collect` has returned it.

Any read that the exception leaves counts. But if the exception also skips a read, the batch is not fully processed, so
other code must take over: it passes the events to a step if the skipped code does, and otherwise reads them in an
`except` or `finally` clause. The events reach the code if the answer is yes, and otherwise return to their queue.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from konik.api.programs import tree
from konik.api.programs.walker import find, names_in
from konik.statemachine.plan.batch_reads import BatchRead, Names, Start, dependents, reads, with_aliases
from konik.statemachine.plan.batches import CollectCall
from konik.statemachine.plan.clauses import is_finally
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.node_code import code_of

_TIMED_OUT: Final = frozenset(("NotInTime", "TaskFailed", "TimeoutError", "OSError", "Exception", "BaseException"))
"""The classes of the exception that a `timeout` block raises."""


class Raise(NamedTuple):
    """An exception that a thread raises in place of `node`. The `try` statements around `within` get it."""

    thread: str
    node: str
    within: str
    classes: Collection[str]
    expired: str | None = None
    """The clause of the `timeout` block that has expired, if it is known."""


def is_read(plan: Plan, batch: CollectCall, passed: Sequence[str], raised: Sequence[Raise]) -> bool:
    """The programs `passed` run first. Then the batch's thread raises, and after it each thread above that branch."""
    spec, thread, receivers = plan.spec, raised[0].thread, plan.programs.batch_uses.receivers
    stored, whole = _stored(batch, passed)
    around = plan.programs.clauses[thread].edges(batch.first)
    clauses = [Start(thread, edge.sink_node_name, True) for edge in around if is_finally(edge)]
    clauses += (start for each in raised for start in _clauses(plan, each))
    regular = [Start(thread, raised[0].node)]
    for group in raised[1:]:
        edges = spec.thread_specs[group.thread].nodes[group.node].outgoing_edges
        regular += (Start(group.thread, edge.sink_node_name) for edge in edges)

    def reads_from(starts: Iterable[Start]) -> set[BatchRead]:
        return {read for each in starts for read in reads(spec, each, stored)}

    def is_passed_on(starts: Iterable[Start], names: Names) -> bool:
        return any(any(receivers(spec, each.thread, each.node, names, in_finally=each.is_finally)) for each in starts)

    remaining, intended = reads_from(clauses), reads_from(regular)
    # In a later round of a loop, the programs that have already run for this batch serve another one.
    skipped = {each for each in intended if each.thread != thread or each.node not in passed}
    skipped = (skipped | reads(spec, regular[0], stored, until=batch.first)) - remaining
    substitutes = (remaining - intended) | reads_from(each for each in clauses if each.is_finally)
    needs_step = is_passed_on([Start(thread, batch.end)], batch.names) or is_passed_on(regular[1:], whole)

    def is_taken_over(names: Names) -> bool:
        return is_passed_on(clauses, names) or (not needs_step and any(each.name in names for each in substitutes))

    return bool(remaining) and (is_taken_over(whole) or all(is_taken_over(frozenset([x.name])) for x in skipped))


def _stored(batch: CollectCall, passed: Sequence[str]) -> tuple[Names, Names]:
    """Returns the names that depend on the batch after these programs, and those that have all its events."""
    found, changed = dependents((each for name in passed for each in batch.code(name)), batch.names)
    stored = with_aliases(batch.assignments, changed) | found
    return stored, with_aliases(batch.assignments, changed & batch.holders) | (found & batch.holders)


def _clauses(plan: Plan, raised: Raise) -> Iterator[Start]:
    """Yields the `except` and `finally` clauses that the exception enters."""
    classes = frozenset(raised.classes)
    for edge in plan.programs.clauses[raised.thread].edges(raised.within):
        start = Start(raised.thread, edge.sink_node_name, is_finally(edge))
        if edge.only_if or (edge.classes and classes.isdisjoint(edge.classes)):
            continue
        if edge.classes == ["DeadlineReached"]:
            if raised.expired in (None, start.node):
                classes = _TIMED_OUT
            continue
        yield start
        if not start.is_finally and not _raises_again(plan, start):
            return


def _raises_again(plan: Plan, clause: Start) -> bool:
    nodes = plan.spec.thread_specs[clause.thread].nodes
    statements = code_of(nodes[clause.node])
    caught = [each.target for each in find(statements, tree.Assign) if isinstance(each.value, tree.Caught)]
    for edge in nodes[clause.node].outgoing_edges:
        for read in reads(plan.spec, Start(clause.thread, edge.sink_node_name), frozenset(names_in(caught))):
            statements += code_of(plan.spec.thread_specs[read.thread].nodes[read.node])
    raised = find(statements, tree.RaiseError)
    return any(isinstance(each.error, tree.Assignable) and each.error in caught for each in raised if not each.cause)
