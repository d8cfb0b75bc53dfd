"""What a random workflow must do, worked out by running it as plain Python.

CPython gives the meaning of the code. This file adds the documented meaning of steps, aborts, timeouts and
compensations, and shares no code with the compiler or with the SDK's local mode.
"""

import ast
import copy
import functools
import math
import sys
import types
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field
from pathlib import Path

from konik.sdk import Aborted, Failure, TaskFailed
from konik.sdk.language.primitives import NotInTime
from konik.sdk.names import dashed

LIBRARY = Path(__file__).with_name("library.py")


@dataclass(frozen=True)
class Disturbance:
    """An abort, an interrupt or a pause, while the task with this number runs or at this time."""

    kind: str
    task: int | None = None
    time_s: float | None = None
    content: int = 0


class DeadlineReached(BaseException):
    pass


@dataclass
class Thread:
    """A workflow or a concurrent branch. Each thread waits for the next one in the list."""

    is_workflow: bool = False
    compensations: list = field(default_factory=list)
    deadlines_s: list = field(default_factory=list)
    is_shielded: bool = False
    pending: BaseException | None = None
    cancellation: BaseException | None = None
    """What its step raises once the thread that it waits for has ended."""
    was_aborted: bool = False

    @property
    def deadline_s(self):
        return min(self.deadlines_s, default=math.inf)


class World:
    def __init__(self, disturbance):
        self.disturbance, self.calls, self.threads, self.now_s, self.handler = disturbance, [], [], 0.0, None
        self.calls_in_children, self.steps = set(), 0

    # Cancellation

    def cancel(self, index, error):
        thread = self.threads[index]
        if thread.is_shielded or thread.cancellation or thread is self.threads[-1]:
            thread.pending = thread.pending or error
            if isinstance(error, Aborted) and thread.cancellation and thread is not self.threads[-1]:
                self.abort(index + 1, str(error))
        else:
            thread.cancellation = error
            self.abort(index + 1, str(error))

    def abort(self, index, reason):
        self.threads[index].was_aborted = True
        self.cancel(index, Aborted(reason))

    def disturb(self):
        disturbance, self.disturbance = self.disturbance, None
        if disturbance.kind == "abort":
            self.abort(0, "stop")
        elif disturbance.kind == "interrupt":
            threads, self.threads = self.threads, [Thread()]
            try:
                self.handler(disturbance.content)
            except Exception as error:
                self.threads = threads
                self.cancel(0, error)
            self.threads = threads

    def raise_pending(self):
        thread = self.threads[-1]
        if thread.pending and not thread.is_shielded:
            error, thread.pending = thread.pending, None
            raise error from None

    def arrive(self):
        """A step is about to start."""
        self.raise_pending()
        self.steps += 1
        if self.threads[-1].deadline_s <= self.now_s:
            raise DeadlineReached

    def wait(self, seconds, is_over=lambda: False):
        """True if `is_over` has ended the wait early."""
        end_s = self.now_s + seconds
        while True:
            self.arrive()
            if is_over():
                return True
            disturbed_s = self.disturbance and self.disturbance.time_s or math.inf
            waiting = [each for each in self.threads[:-1] if not each.cancellation]
            self.now_s = min(end_s, disturbed_s, *(each.deadline_s for each in (*waiting, self.threads[-1])))
            if self.now_s == disturbed_s:
                self.disturb()
            elif late := next((each for each in waiting if each.deadline_s <= self.now_s), None):
                late.cancellation = DeadlineReached()
                self.abort(self.threads.index(late) + 1, "")
            elif self.now_s == end_s:
                return False

    @contextmanager
    def thread(self, is_branch, is_last=True):
        parent = self.threads[-1] if self.threads else None
        self.threads.append(thread := Thread(not is_branch))
        try:
            yield
            if thread.pending and (parent is None or thread.compensations):
                raise thread.pending
            if is_branch and thread.was_aborted and thread.compensations and not is_last:
                raise Aborted
            if is_branch:
                parent.compensations += thread.compensations
        except BaseException:
            thread.is_shielded, thread.deadlines_s = True, []
            while thread.compensations:
                try:
                    thread.compensations.pop()()
                except Exception:
                    pass
            if parent and parent.cancellation:
                error, parent.cancellation = parent.cancellation, None
                raise error from None
            raise
        finally:
            self.threads.pop()

    def finish_step(self):
        """A step has succeeded although it was cancelled."""
        thread = self.threads[-1]
        if not isinstance(thread.cancellation, DeadlineReached):
            thread.pending = thread.pending or thread.cancellation
        thread.cancellation = None


world = World(None)


# The SDK's functions


class task:
    def __init__(self, function):
        self.function = function

    def options(self, retries):
        return self

    def __call__(self, *arguments):
        world.arrive()
        arguments = copy.deepcopy(arguments)  # an interrupt handler may change the originals while the task runs
        world.calls.append((dashed(self.function.__name__), *arguments))
        if any(each.is_workflow for each in world.threads[1:]):
            world.calls_in_children.add(len(world.calls))
        kind = None
        if world.disturbance and world.disturbance.task == len(world.calls):
            kind = world.disturbance.kind
            world.disturb()
        try:
            return self.function(*copy.deepcopy(arguments))
        except Exception as error:
            if kind == "abort":  # the failure of a cancelled task is its cancellation
                world.raise_pending()
            if isinstance(error, Failure):
                raise
            raise type(type(error).__name__, (type(error), TaskFailed), {})(*error.args) from None


def workflow(name, deadline=None):
    def decorate(function):
        @functools.wraps(function)
        def run(*arguments):
            if is_child := bool(world.threads):
                world.arrive()
            with world.thread(is_branch=False), timeout(deadline):
                result = function(*arguments)
            if is_child:
                world.finish_step()
            return result

        return run

    return decorate


def each_branch(items, body):
    """A parallel loop with `limit=1`."""
    world.arrive()
    results, thread = [], world.threads[-1]
    for number, item in enumerate(items := list(items), 1):
        if thread.cancellation:
            error, thread.cancellation = thread.cancellation, None
            raise error
        with world.thread(is_branch=True, is_last=number == len(items)):
            results.append(body(item))
    world.finish_step()
    return results


def first(endless, finite):
    return each_branch([finite], lambda option: option())[0]


class Event:
    def __init__(self, name, content):
        pass

    def wait(self, key, timeout):
        world.wait(timeout.total_seconds())
        raise NotInTime


def sleep(duration):
    world.wait(duration.total_seconds())


def wait_until(condition, timeout):
    if not world.wait(timeout.total_seconds(), condition):
        raise NotInTime


@contextmanager
def timeout(limit):
    deadlines_s, outer_s = world.threads[-1].deadlines_s, world.threads[-1].deadline_s
    deadlines_s.append(own_s := world.now_s + limit.total_seconds() if limit else math.inf)
    try:
        yield
    except DeadlineReached:
        if outer_s <= own_s:
            raise
        raise NotInTime from None
    finally:
        deadlines_s.pop()


@contextmanager
def shield():
    thread = world.threads[-1]
    before = thread.is_shielded, thread.deadlines_s
    thread.is_shielded, thread.deadlines_s = True, []
    try:
        yield
    finally:
        thread.is_shielded, thread.deadlines_s = before


@contextmanager
def guarded(caught):
    """The body of a `try`. A handler's exception that it catches is raised at its end, if no step has raised it."""
    thread, steps = world.threads[-1], world.steps
    yield
    is_handlers = len(world.threads) == 1 and isinstance(thread.pending, Exception)
    if is_handlers and isinstance(thread.pending, caught) and world.steps > steps:
        world.raise_pending()


def cleanup_if(error):
    return shield() if isinstance(error, Aborted | DeadlineReached) else nullcontext()


def undo(compensation, *arguments):
    world.threads[-1].compensations.append(lambda: compensation(*arguments))


def interrupt(event):
    return functools.partial(setattr, world, "handler")


# Loading


class Instrument(ast.NodeTransformer):
    """Makes the parts of `try` and parallel loops visible to the functions above, and drops the SDK's import."""

    def visit_ImportFrom(self, node):
        return None if node.module.startswith(("konik", "tests")) else node

    def visit_Try(self, node):
        self.generic_visit(node)
        for handler in node.handlers:
            (block,) = ast.parse("with cleanup_if(sys.exception()): pass").body
            block.body, handler.body = handler.body, [block]
        if node.handlers:
            caught = ", ".join(ast.unparse(each.type) if each.type else "BaseException" for each in node.handlers)
            (block,) = ast.parse(f"with guarded(({caught},)): pass").body
            block.body, node.body = node.body, [block]
        if node.finalbody:
            (block,) = ast.parse("with shield(): pass").body
            block.body, node.finalbody = node.finalbody, [block]
        return node

    def visit_For(self, node):
        self.generic_visit(node)
        if not ast.unparse(node.iter).startswith("parallel("):
            return node
        body, loop = ast.parse(
            f"def body({node.target.id}): pass\neach_branch({ast.unparse(node.iter.args[0])}, body)"
        ).body
        body.body = node.body
        return [body, loop]

    def visit_ListComp(self, node):
        (clause, *_), element = node.generators, ast.unparse(node.elt)
        if not ast.unparse(clause.iter).startswith("parallel("):
            return self.generic_visit(node)
        return (
            ast.parse(f"each_branch({ast.unparse(clause.iter.args[0])}, lambda {clause.target.id}: {element})")
            .body[0]
            .value
        )


def execute(text, namespace):
    exec(compile(ast.unparse(Instrument().visit(ast.parse(text))), "oracle", "exec"), namespace)
    return namespace


@functools.cache
def library():
    sys.modules["oracle_library"] = module = types.ModuleType("oracle_library")
    vars(module).update({name: value for name, value in globals().items() if not name.startswith("__")})
    return execute(LIBRARY.read_text(), vars(module))


def load(text):
    return execute(text, dict(library()))["flow"]


def run(flow, arguments, disturbance=None):
    """The result or the exception, the task calls, and the run's duration in seconds."""
    world.__init__(disturbance)
    try:
        outcome = flow(*arguments)
    except (Exception, Aborted) as error:
        outcome = error
    return outcome, world.calls, world.now_s
