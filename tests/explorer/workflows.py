"""Enumerates all small workflows, and draws larger ones by seed. A workflow is a tuple of constructs.

The size of a workflow is the sum of the sizes in the tables below.
"""

from functools import cache
from itertools import product

from tests.explorer.constructs import (
    ACTIONS,
    Beside,
    Catch,
    Child,
    Deadline,
    Finally,
    First,
    Form,
    OnInterrupt,
    OnRequest,
    Parallel,
    Raise,
    Reraise,
    RetriedTask,
    Sleep,
    Swallow,
    Task,
    Timeout,
    Undo,
    Wait,
)

STATEMENTS = {
    Task(): 1,
    RetriedTask(): 1,
    Undo(): 1,
    Wait(): 1,
    Wait("b"): 1,
    Wait("queued"): 1,
    Wait("own"): 1,
    Sleep(): 1,
    Form(): 1,
    Wait("a", has_timeout=True): 2,
    Wait("queued", has_timeout=True): 2,
    Raise(): 2,
}
"""A variant has size 2, so that it is combined with fewer other constructs."""

WRAPPERS = (Child, Timeout, Catch, Swallow, Reraise, Finally)
GROUPS = (First, Parallel)
CLEANUP = (Task(),)
"""The clean-up block of the enumerated workflows. Drawn ones have others too."""

HANDLERS = (
    *((kind(action),) for kind in (OnInterrupt, OnRequest, Beside) for action in ACTIONS if action != "releases"),
    *((kind("blocks"), kind("releases")) for kind in (OnInterrupt, OnRequest, Beside)),
)
"""Each row has size 1. A handler that releases comes only with one that blocks, since it is otherwise empty."""


def of_size(size, only_basic=False):
    """Returns every workflow of this size that is not redundant."""
    found = [*_bodies(size), *((*handlers, *body) for handlers in HANDLERS for body in _bodies(size - 1))]
    if only_basic:
        found = [workflow for workflow in found if all(each.is_basic for each in flattened(workflow))]
    return [each for each in found if not _is_redundant(each)]


def _bodies(size):
    return [*_blocks(size), *((Deadline(block),) for block in _blocks(size - 1))]


@cache
def _blocks(size):
    if size < 1:
        return []
    longer = (
        (head, *rest)
        for head_size in range(1, size)
        for head, rest in product(_statements(head_size), _blocks(size - head_size))
        if head != Raise()
    )
    return [*((each,) for each in _statements(size)), *longer]


@cache
def _statements(size):
    found = [each for each, own in STATEMENTS.items() if own == size]
    found += [kind(block, *[CLEANUP] * kind.has_cleanup) for kind in WRAPPERS for block in _blocks(size - 1)]
    for left in range(1, size - 1):
        found += [kind(*blocks) for kind in GROUPS for blocks in product(_blocks(left), _blocks(size - 1 - left))]
    return found


def flattened(constructs):
    """Yields the constructs and those in their blocks, in the order of the source."""
    for each in constructs:
        yield each
        for block in each.blocks:
            yield from flattened(block)


def _is_redundant(workflow):
    """Whether it only renames the events of another workflow, or ends before any stimulus can reach it."""
    events = [each.event for each in flattened(workflow) if isinstance(each, Wait) and each.event in ("a", "b")]
    body = flattened(each for each in workflow if not isinstance(each, OnInterrupt))
    return events[:1] == ["b"] or all(each == Undo() or each.blocks for each in body)


def drawn(random, size):
    """Returns a random workflow of about this size."""
    actions = random.sample(sorted(ACTIONS), random.choice((0, 0, 1, 1, 2)))
    handlers = [random.choice((OnInterrupt, OnRequest, Beside))(action) for action in actions]
    return (*handlers, *_drawn_body(random, max(1, size - len(handlers))))


def _drawn_body(random, size):
    block = drawn_block(random, size)
    return (Deadline(block),) if random.random() < 0.2 else block


def drawn_block(random, size):
    block = []
    while size > 0 and Raise() not in block:
        own = random.randint(1, size)
        block.append(_drawn_statement(random, own))
        size -= own
    return tuple(block)


def _drawn_statement(random, size):
    if size == 1:
        return random.choices(list(STATEMENTS), [1 / each for each in STATEMENTS.values()])[0]
    if size > 2 and random.random() < 0.5:
        left = random.randint(1, size - 2)
        return random.choice(GROUPS)(drawn_block(random, left), drawn_block(random, size - 1 - left))
    kind = random.choice(WRAPPERS)
    if kind is Child:
        return Child(_drawn_body(random, size - 1))
    if kind.has_cleanup:
        return kind(drawn_block(random, size - 1), random.choice((CLEANUP, drawn_block(random, 2))))
    return kind(drawn_block(random, size - 1))
