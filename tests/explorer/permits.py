"""Campaigns whose workflows have limits."""

from random import Random

from tests.explorer.campaigns import Sampled
from tests.explorer.constructs import (
    Beside,
    Child,
    Compound,
    Deadline,
    Finally,
    First,
    LimitedTask,
    Locked,
    LockedHandler,
    LockedRoom,
    OnInterrupt,
    Parallel,
    Pooled,
    Repairable,
    Restart,
    RoutedTask,
    Switchable,
    Task,
    Undo,
    Until,
)
from tests.explorer.extension import Extension
from tests.explorer.mixed import Mixed


class Limited(Extension):
    """Another campaign, in whose workflows most tasks have a limit, and some statements are inside blocks."""

    addition = "limits"

    def workflow(self, job):
        return _limited(self.plain.workflow(job), Random(f"limits {job}"))


class Locking(Mixed):
    """Small workflows that are dense in blocks, compensations, branches and handlers, and whose tasks often fail."""

    @property
    def name(self):
        return f"locking-{super().name}"

    def __str__(self):
        return f"{Sampled.__str__(self)}, dense in locks"

    def workflow(self, job):
        random = Random(f"locking {job}")
        actions = random.sample(("calls", "compensates", "releases"), random.choice((0, 0, 1, 2)))
        handlers = [random.choice((Beside, Beside, OnInterrupt))(each) for each in actions]
        body = [*_saga(random, depth=2), *[Until()] * ("releases" in actions)]
        repairs = random.choice(([], [], [Repairable()], [Switchable()]))
        return _limited((*handlers, *repairs, *body), random)


def _saga(random, depth):
    kind = random.choice((None, Parallel, First, Child, Finally)) if depth else None
    if kind is None:
        return random.choice(([Task()], [Undo(), Task()], [Task(), Undo(), Task()]))
    blocks = [_saga(random, depth - 1), *([] if kind is Child else [_saga(random, 0)])]
    return [kind(*blocks), *[Task()] * random.randint(0, 1)]


def _limited(workflow, random):
    """A deploy refuses a lock in a pausing handler if the body has blocks too."""
    handlers = [each for each in workflow if isinstance(each, OnInterrupt)]
    body = workflow[len(handlers) :]
    has_blocks = not any(each.pauses for each in handlers) or random.random() < 0.7
    for index, each in enumerate(handlers):
        if type(each) in (OnInterrupt, Beside) and not (each.pauses and has_blocks) and random.random() < 0.7:
            handlers[index] = LockedHandler(each.action, each.pauses)
    return (*handlers, *_with_limits(body, random, (Pooled, Locked, LockedRoom) if has_blocks else ()))


def _with_limits(block, random, kinds):
    """`kinds` has the blocks that may begin here, because a deploy refuses limits that are nested in a cycle."""
    found, rest = [], list(block)
    while rest:
        if kinds and not isinstance(rest[0], Deadline | Repairable | Restart) and random.random() < 0.5:
            kind, count = random.choice(kinds), random.randint(1, len(rest))
            found.append(kind(_with_limits(rest[:count], random, kinds[1:] if kind is Pooled else ())))
            del rest[:count]
        elif isinstance(each := rest.pop(0), Compound):
            found.append(type(each)(*(_with_limits(inner, random, kinds) for inner in each.blocks)))
        else:
            found.append(random.choice((each, LimitedTask(), RoutedTask())) if each == Task() else each)
    return tuple(found)
