"""The variables that concurrent branches share.

Branches take turns at their steps, as asyncio tasks do at `await`, so `done += 1`, `append` and `d[key] = …` need no
lock. Code that could only lose an update, or that reads like a sequence, is refused. `write_guards.py` covers the
objects that branches share under other names.
"""

import ast
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from konik.sdk.compiler.checks.shared_state import lost_updates
from konik.sdk.compiler.ir import Thread, Variable
from konik.sdk.compiler.translation.translator import Access, Translator

COLLECT = "Collect the results with `[… for … in parallel(…)]`, and combine them afterwards"


class Branch(NamedTuple):
    """What the code of one thread does to the variables of the threads above it."""

    thread: Thread
    accesses: list[Access]
    is_repeated: bool = False
    """Whether several threads run this code at once."""


def accesses_since(start: int, thread: Thread, to: Translator) -> list[Access]:
    """Returns the accesses from this index on that reach outside the thread."""
    found = to.accesses[start:]
    return [each for each in found if each.variable.thread is not None and not each.variable.thread.is_within(thread)]


def on_augmented_assignment(start: int, has_step: bool, to: Translator) -> None:
    """Marks the accesses from this index on, which are those of the target."""
    to.accesses[start:] = [each._replace(is_augmented=True, spans_step=has_step) for each in to.accesses[start:]]


def check(branches: Sequence[Branch], to: Translator, *, is_asyncio: bool = False) -> set[Variable]:
    """Returns the variables that one branch changes and another one uses.

    For asyncio's own constructs, which interleave in Python too, that includes `name = …`.
    """
    users, changers = defaultdict[Variable, set[int]](set), defaultdict[Variable, set[int]](set)
    for index, branch in enumerate(branches):
        branch.thread.is_asyncio = is_asyncio
        branch.thread.rivals = [each.thread for each in branches if each is not branch or each.is_repeated]
        for each in branch.accesses:
            users[each.variable].add(index)
            changers[each.variable].update([index] if each.is_change else ())
    # A branch that runs once for each item shares the variable with its own other threads.
    shared = {
        variable
        for variable, indexes in changers.items()
        if any(branches[index].is_repeated or users[variable] - {index} for index in indexes)
    }
    if not is_asyncio:
        _refuse_assignments(branches)
    for each in (each for branch in branches for each in branch.accesses):
        if each.is_change and each.spans_step and each.variable in shared:
            raise each.source.error(
                each.node,
                f"this reads {_name(each)!r} before its step, so it would overwrite what other branches change "
                "meanwhile. Assign the step's result to a name first",
            )
    if shared and not is_asyncio:
        _refuse_lost_updates(branches, shared, to)
    if shared:
        to.has_shared_objects = True
    return shared


def _refuse_assignments(branches: Sequence[Branch]) -> None:
    assigners = defaultdict[Variable, set[int]](set)
    for index, branch in enumerate(branches):
        for each in (x for x in branch.accesses if x.is_change and not x.is_mutation and not x.is_augmented):
            assigners[each.variable].add(index)
            if branch.is_repeated:
                message = f"all items would change {_name(each)!r} concurrently, so the result would depend on timing"
                raise each.source.error(each.node, f"{message}. {COLLECT}")
    for index, branch in reversed(list(enumerate(branches))):
        for each in branch.accesses:
            if assigners[each.variable] - {index}:
                raise _depends_on_timing(each)


def _refuse_lost_updates(branches: Sequence[Branch], shared: set[Variable], to: Translator) -> None:
    writes = [lost_updates.writes_of(each.thread, shared, to) for each in branches]
    for index, branch in enumerate(branches):
        others = {each for n, found in enumerate(writes) if n != index or branch.is_repeated for each in found}
        for write in writes[index]:
            if lost_updates.is_lost(write, others):
                at = _access_of(write, branch)
                name = write.path[0].name.rpartition(".")[2]
                raise at.source.error(
                    at.node,
                    f"this writes a value that depends on {name!r} from before a step, and other branches change "
                    f"{name!r} meanwhile. Assign the step's result to a name first, and read {name!r} after it",
                )


def _access_of(write: lost_updates.Write, branch: Branch) -> Access:
    """The change that is nearest to the start of the write's statement."""

    def distance(access: Access) -> tuple[bool, bool, int]:
        lines = getattr(access.node, "lineno", 0) - (write.place.line if write.place else 0)
        return write.place is None or access.source.file != write.place.file, lines < 0, abs(lines)

    changes = [each for each in branch.accesses if each.is_change]
    return min([each for each in changes if each.variable is write.path[0]] or changes or branch.accesses, key=distance)


def refuse_sequences(statements: Sequence[ast.stmt], branches: Sequence[Branch], shared: set[Variable]) -> None:
    """Refuses a simple statement of `with parallel():` that reads what only the others change. It would not wait."""
    for statement, branch in zip(statements, branches, strict=True):
        changed = {each.variable for each in branch.accesses if each.is_change}
        # A compound statement, such as a loop, may be waiting for that change on purpose.
        written = set(_evaluated([] if hasattr(statement, "body") else [statement]))
        for each in branch.accesses:
            if each.variable in shared - changed and each.node in written:
                raise _depends_on_timing(each)


def _evaluated(nodes: Iterable[ast.AST]) -> Iterator[ast.AST]:
    """Yields the nodes and their parts, apart from those of lambdas."""
    for node in (each for each in nodes if not isinstance(each, ast.Lambda)):
        yield from (node, *_evaluated(ast.iter_child_nodes(node)))


def _depends_on_timing(access: Access) -> Exception:
    return access.source.error(
        access.node,
        f"another concurrent branch changes {_name(access)!r}, so the result would depend on timing. "
        "Give each branch its own variable, and combine them after the block",
    )


def _name(access: Access) -> str:
    return access.variable.name.rpartition(".")[2]
