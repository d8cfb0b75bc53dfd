"""The constructs that workflows are made of, and the source that each one writes.

A construct marks what its code sees (`library.mark`), and the laws read those marks. It never wraps a step in `try` to
do so, because a failure that code has handled cannot be rescued.

Durations depend on the site, so that two timers are rarely due at once. An inner timeout is shorter than an outer one.
"""

from dataclasses import dataclass, fields


@dataclass(frozen=True)
class Construct:
    """A statement. Its `repr` is the Python expression that builds it."""

    blocks = ()
    simpler = ()
    """Constructs that the shrinker may put in its place."""
    is_basic = True
    """False for a variant of another construct. The largest exhaustive search leaves those out."""
    has_cleanup = False
    """Whether its second block is clean-up, which nothing may cancel."""
    catches = None
    """The class that its `except` clause names."""
    is_async = False
    """Whether the functions around it must be async."""
    setup = ()
    """The lines that its workflow needs before its first statement."""

    def write(self, site, to):
        """Writes the statement with a `programs.Writer`."""
        raise NotImplementedError

    def timers_s(self, site):
        """The times after the start of its step at which something is due."""
        return ()

    def __repr__(self):
        given = [
            f"{each.name}={value!r}" if index else repr(value)
            for index, each in enumerate(fields(self))
            if (value := getattr(self, each.name)) != each.default
        ]
        return f"{type(self).__name__}({', '.join(given)})"


construct = dataclass(frozen=True, repr=False)


# Steps and other simple statements


@construct
class Task(Construct):
    def write(self, site, to):
        to.mark(site, "returned", f"work({site.call})")


@construct
class LimitedTask(Task):
    simpler = (Task(),)

    def write(self, site, to):
        to.mark(site, "returned", f"limited.options(limit=slot(key))({site.call})")


@construct
class RoutedTask(LimitedTask):
    """A task with two limits and a queue."""

    simpler = (LimitedTask(),)

    def write(self, site, to):
        to.mark(site, "returned", f"limited.options(limit=[slot(key), toll(key)], queue=QUEUE)({site.call})")


@construct
class RetriedTask(Construct):
    """A task with one retry. Its attempts make two checkpoints concurrently (`stimuli.py`)."""

    simpler = (Task(),)
    is_basic = False

    def write(self, site, to):
        to.mark(site, "returned", f"retried({site.call})")


@construct
class Undo(Construct):
    def write(self, site, to):
        to.line(f"undo(compensate, {site.call})")
        to.mark(site, "registered")


@construct
class Wait(Construct):
    event: str = "a"
    has_timeout: bool = False

    @property
    def simpler(self):
        return (Wait(self.event),) if self.has_timeout else ()

    @property
    def is_basic(self):
        return self.event not in ("queued", "own") and not self.has_timeout

    def timers_s(self, site):
        return (12 + site.number,) if self.has_timeout else ()

    def write(self, site, to):
        timeout = "".join(f", timeout=timedelta(seconds={each})" for each in self.timers_s(site))
        to.mark(site, "received", f"{self.event}.wait(key{timeout})")


@construct
class Sleep(Construct):
    simpler = (Wait(),)

    def timers_s(self, site):
        return (4 + site.number,)

    def write(self, site, to):
        to.mark(site, "returned", f"sleep(timedelta(seconds={self.timers_s(site)[0]}))")


@construct
class Form(Construct):
    """A form with a reminder."""

    simpler = (Wait(), Sleep())
    is_basic = False

    def timers_s(self, site):
        return (3,)

    def write(self, site, to):
        reminder = f"reminder(timedelta(seconds={self.timers_s(site)[0]}), remind, {site.call})"
        to.mark(site, "returned", f'ask(Approval, group="sales", reminders=[{reminder}]{to.correction("title")}).text')


@construct
class Raise(Construct):
    def write(self, site, to):
        to.mark(site, "raises")
        to.line(f"raise ValueError({site.call})")


@construct
class Until(Construct):
    """Waits for a flag, which the end of the workflow's body or a `Release` sets."""

    def write(self, site, to):
        to.mark(site, "returned", "wait_until(lambda: is_released)")


@construct
class Release(Construct):
    def write(self, site, to):
        to.line("nonlocal is_released")
        to.line("is_released = True")


@construct
class Repairable(Construct):
    """Makes the stimuli of `repairs.py` possible, and gives the workflow a second version. It follows the handlers."""

    def write(self, site, to):
        to.line("setting = 0")
        to.revision()


@construct
class Switchable(Repairable):
    """Also makes `Switch` possible. Each block of a main thread becomes a loop with one statement in each round."""


# Statements with blocks


class Compound(Construct):
    """Takes one list of constructs for each of its blocks."""

    def __init__(self, *blocks):
        object.__setattr__(self, "blocks", tuple(map(tuple, blocks)))

    def __eq__(self, other):
        return type(other) is type(self) and other.blocks == self.blocks

    def __hash__(self):
        return hash((type(self), self.blocks))

    def __repr__(self):
        return f"{type(self).__name__}({', '.join(repr(list(block)) for block in self.blocks)})"


class Child(Compound):
    def write(self, site, to):
        to.workflow(f"child_{site.number}", site.blocks[0])
        to.mark(site, "returned", f"{'await ' * site.is_async}{self.called(site)}(scope, key)")

    def called(self, site):
        return f"child_{site.number}"


class Restart(Compound):
    """Runs its block and restarts. The statements after it run after the restart. It is the body's first statement."""

    def write(self, site, to):
        with to.indented("if not has_restarted:"):
            to.block(site.blocks[0])
            to.line("restart(scope, key, True)", site)
        to.mark(site, "restarted")


class Block(Compound):
    """A `with` statement of limits."""

    limits = ()

    def write(self, site, to):
        with to.indented(f"with {', '.join(f'{each}(key)' for each in self.limits)}:", site):
            to.block(site.blocks[0])
            if not site.blocks[0]:
                to.line("pass")


class Pooled(Block):
    limits = ("pool",)


class Locked(Block):
    limits = ("lock",)


class LockedRoom(Locked):
    limits = ("lock", "room")


class Timeout(Compound):
    def limit_s(self, site):
        return 30 - site.number

    def write(self, site, to):
        to.mark(site, "begins")
        with to.indented(f"with timeout(timedelta(seconds={self.limit_s(site)})):"):
            to.block(site.blocks[0])


class Deadline(Timeout):
    """The `deadline=` of a workflow. Its block is the workflow's whole body, apart from the handlers."""

    def write(self, site, to):
        to.mark(site, "begins")
        to.block(site.blocks[0])


class Catch(Compound):
    catches = "Exception"

    def write(self, site, to):
        with to.indented("try:"):
            to.block(site.blocks[0])
        with to.indented(f"except {self.catches} as error_{site.number}:"):
            to.mark(site, "caught", f'f"{{type(error_{site.number}).__name__}} {{error_{site.number}}}"')
            if self.has_cleanup:
                to.block(site.blocks[1])
                to.line("raise")


class Swallow(Catch):
    """Catches a cancellation too, and continues."""

    catches = "BaseException"


class Reraise(Catch):
    """Catches everything, runs its second block, and raises the exception again."""

    catches = "BaseException"
    has_cleanup = True


class Finally(Compound):
    has_cleanup = True

    def write(self, site, to):
        with to.indented("try:"):
            to.block(site.blocks[0])
        with to.indented("finally:"):
            to.mark(site, "finally")
            to.block(site.blocks[1])


class Group(Compound):
    """Each block is a concurrent branch."""

    def write_branches(self, site, to):
        """Defines a function for each branch, and returns their names."""
        names = [f"branch_{site.number}_{index}" for index in range(len(site.blocks))]
        for index, name in enumerate(names):
            with to.indented(f"{'async ' * site.is_async}def {name}() -> int:"):
                to.block(site.blocks[index])
                to.mark(site, "ends", index)
                to.line(f"return {index}")
        return names


class First(Group):
    def write(self, site, to):
        to.mark(site, "won", f"first({', '.join(self.write_branches(site, to))})")


class Parallel(Group):
    def write(self, site, to):
        names = self.write_branches(site, to)
        with to.indented("with parallel():", site):
            for name in names:
                to.line(f"{'await ' * site.is_async}{name}()")
        to.mark(site, "joined")


# Handlers

ACTIONS = {
    "returns": (),
    "raises": (Raise(),),
    "waits": (Wait("reply"),),
    "waits_and_raises": (Wait("reply"), Raise()),
    "calls": (Task(),),
    "compensates": (Undo(),),
    "blocks": (Until(),),
    "releases": (Release(),),
}
"""The bodies of handlers. The name of an action is also that of the handler's event."""


@construct
class OnInterrupt(Construct):
    """A handler. It comes before the other statements of the workflow, and the event's content is its scope."""

    action: str
    declaration = "Event"
    options = ""
    pauses = True

    @property
    def blocks(self):
        return (ACTIONS[self.action],)

    @property
    def event(self):
        return self.action.replace("_", "-")

    def write(self, site, to):
        to.line(f"@interrupt({self.action}{'' if self.pauses else ', pauses=False'})")
        to.declare(f'{self.action} = {self.declaration}("{self.event}", str{self.options})')
        with to.indented(f"def on_{self.action}(scope: str) -> None:"):
            to.mark(site, "handles")
            to.block(site.blocks[0])


@construct
class OnRequest(OnInterrupt):
    declaration = "Request"
    options = ", by_starter=True"
    is_basic = False

    @property
    def simpler(self):
        return (OnInterrupt(self.action),)


@construct
class Beside(OnInterrupt):
    """A handler that runs concurrently with the body."""

    pauses = False
    is_basic = False

    @property
    def simpler(self):
        return (OnInterrupt(self.action),)


@construct
class LockedHandler(OnInterrupt):
    """A handler whose body is inside the lock."""

    pauses: bool = True

    @property
    def blocks(self):
        return ((Locked(ACTIONS[self.action]),),)
