"""The second oracle: real asyncio on a virtual clock, for the constructs and stimuli that asyncio has too.

The same history must leave the same marks and have the same outcome. Where Konik is documented to differ, or where
asyncio leaves the result to its scheduling, the oracle declines the history.
"""

import asyncio
import builtins
from collections import Counter, defaultdict

from tests.explorer import constructs, library, variants
from tests.explorer.constructs import Group
from tests.explorer.laws.rules import history_rule
from tests.explorer.ledger import CANCELLATIONS
from tests.explorer.stimuli import Abort, Fail, Send, Start, Succeed, Time

SCOPE = "run1"


@history_rule
def run_agrees_with_asyncio(space, history):
    ledger = history[-1].node.ledger
    if not ledger.generation or not all(type(each.stimulus) in _STIMULI for each in history[1:]):
        return
    if not all(type(site.construct) in _CONSTRUCTS for site in ledger.program.sites.values()):
        return
    if ledger.dropped or any(each.was_held for each in ledger.steps):
        return
    model = _Model(ledger.program)
    expected = model.play(history)
    if expected is None:
        return
    marks = {(each.site.number, each.word, _comparable(each.word, each.value)) for each in ledger.marks}
    outcome = None if ledger.outcome is None else _comparable("caught", " ".join(ledger.outcome)).strip()
    for site, word, value in expected[0] - marks:
        yield f"in asyncio, site {site} {word} {value}".rstrip()
    for site, word, value in marks - expected[0]:
        yield f"unlike in asyncio, site {site} {word} {value}".rstrip()
    if outcome != expected[1]:
        yield f"the outcome is {outcome!r}, and in asyncio {expected[1]!r}"


def _comparable(word, value):
    if word == "caught" and value.startswith(CANCELLATIONS):
        return "CancelledError"
    if value.startswith("ExceptionGroup ") and not value.startswith(("ExceptionGroup run", "ExceptionGroup unhandled")):
        return "ExceptionGroup TimeoutError"  # The text of every other exception is a call.
    return "TimeoutError" if word == "caught" and value.startswith("NotInTime") else value


def _described(error):
    has_text = isinstance(error, ConnectionError | ValueError | ExceptionGroup)
    return f"{type(error).__name__} {error}" if has_text else type(error).__name__


def _first_exception(error):
    return _first_exception(error.exceptions[0]) if isinstance(error, ExceptionGroup) else error


class _VirtualLoop(asyncio.BaseEventLoop):
    """An event loop without I/O. It stops when it would block."""

    now_s = 0.0

    def __init__(self):
        super().__init__()
        self._selector = self

    def time(self):
        return self.now_s

    def select(self, timeout):
        if timeout is None or timeout > 0:
            self.stop()
        return []

    def _process_events(self, events):
        pass


class _Model:
    """Interprets a program with asyncio. Each method that is named in `_CONSTRUCTS` is one construct."""

    def __init__(self, program):
        self.program, self.loop, self.root = program, _VirtualLoop(), None
        self.marks, self.calls, self.queues, self.waiters = set(), {}, defaultdict(asyncio.Queue), set()
        self.counts, self.sent = Counter(), Counter()
        self.outcome = None
        """The task cannot hold it, because a task that returns with a pending cancellation counts as cancelled."""
        self.declined = None
        """The reason why this history cannot be compared."""

    def play(self, history):
        """Returns the marks and the outcome, or None."""
        try:
            for earlier, edge in zip(history, history[1:], strict=False):
                if self.declined is None:
                    _STIMULI[type(edge.stimulus)](self, edge.stimulus, earlier.node.ledger, edge.node.ledger)
                    self.loop.run_forever()
            return None if self.declined else (set(self.marks), self.outcome)
        finally:
            while tasks := asyncio.all_tasks(self.loop):
                for each in (*tasks, *self.calls.values()):
                    each.cancel()
                self.loop.run_forever()
            self.loop.close()

    def decline(self, reason):
        self.declined = reason

    def mark(self, site, word, value=""):
        self.marks.add((site.number, word, str(value)))

    # Stimuli

    def on_start(self, stimulus, before, after):
        async def run():
            self.outcome = await self.main()

        self.root = self.loop.create_task(run())

    def on_send(self, stimulus, before, after):
        for each in set(after.sent) - set(before.sent):
            self.queues[each.name].put_nowait(each.content)

    def on_report(self, stimulus, before, after):
        call = stimulus.subject(before)
        self.calls.pop(call).set_result(stimulus.succeeds)

    def on_time(self, stimulus, before, after):
        if before.is_next_timer_tied():
            self.decline("two timers are due at once")
        self.loop.now_s += (after.now_ms - before.now_ms) / 1000

    def on_abort(self, stimulus, before, after):
        self.root.cancel()

    # Constructs

    async def main(self):
        try:
            await self.block(self.program.body)
        except ExceptionGroup as error:
            cause = _first_exception(error)
            return f"ExceptionGroup {'TimeoutError' if isinstance(cause, TimeoutError) else cause}"
        except BaseException as error:
            return _described(error)
        return ""

    async def block(self, sites):
        for site in sites:
            await _CONSTRUCTS[type(site.construct)](self, site)

    async def task(self, site):
        """A cancelled task is awaited until it stops, as an `async def` function with clean-up of its own would be."""
        call = f"{SCOPE}/{site.number}"
        report = self.calls[call] = self.loop.create_future()
        try:
            await asyncio.shield(report)
        except asyncio.CancelledError:
            try:
                if await asyncio.shield(report):
                    self.decline("Konik delivers the result of a cancelled task")
            except asyncio.CancelledError:
                self.decline("Konik waits for a task however often it is cancelled")
            raise
        if not report.result():
            raise ConnectionError(call)
        self.mark(site, "returned", call)

    async def wait(self, site):
        name = site.construct.event
        if name in self.waiters or site.inside(Group) and not self.queues[name].empty():
            self.decline("concurrent branches race for an event")
        if name == "own" and site.inside(constructs.Child):
            self.decline("an event for the run does not reach its children")
        self.waiters.add(name)
        try:
            async with asyncio.timeout(next(iter(site.construct.timers_s(site)), None)):
                self.mark(site, "received", await self.queues[name].get())
        finally:
            self.waiters.discard(name)

    async def sleep(self, site):
        self.mark(site, "returned", await asyncio.sleep(*site.construct.timers_s(site)))

    async def raise_(self, site):
        if site.inside(Group) and not self.starts_like_asyncio(site):
            self.decline("a branch may fail before or after the others have started")
        self.mark(site, "raises")
        raise ValueError(f"{SCOPE}/{site.number}")

    def starts_like_asyncio(self, site):
        """Whether it is in one TaskGroup, whose tasks start nothing that a cancellation could find unstarted."""
        outer = site.inside(Group)[-1]
        starters = Group | constructs.Child | constructs.Task
        return outer.is_a(variants.Tasks) and not any(each.is_a(starters) for each in outer.within[1:])

    async def count(self, site):
        groups = site.inside(Group)
        if groups and any(each.is_a(Group | constructs.Child) for each in groups[-1].within[1:]):
            self.decline("nested branches that are ready at once may move in any order")
        self.counts[run := next(iter(site.inside(constructs.Child)), None)] += 1
        self.mark(site, "counted", " ".join([str(self.counts[run])] * 3))

    async def emit(self, site):
        self.sent[site.construct.method] += 1
        if site.inside(Group) or self.sent[site.construct.method] > library.mail.queue:
            self.decline("a send takes a turn, and the recipient may refuse it")
        self.mark(site, "sent", None)

    async def child(self, site):
        self.mark(site, "returned", await self.block(site.blocks[0]))

    async def reused_id(self, site):
        await self.child(site)
        self.mark(site, "refused")

    async def timeout(self, site):
        self.mark(site, "begins")
        async with asyncio.timeout(site.construct.limit_s(site)):
            await self.block(site.blocks[0])

    async def catch(self, site):
        try:
            await self.block(site.blocks[0])
        except getattr(builtins, site.construct.catches) as error:
            self.mark(site, "caught", _described(error))
            if site.construct.has_cleanup:
                await self.cleanup(site, error)
                raise
            self.on_cancellation_lost(site, error)

    async def finally_(self, site):
        error = None
        try:
            await self.block(site.blocks[0])
        except BaseException as raised:
            error = raised
            raise
        finally:
            self.mark(site, "finally")
            await self.cleanup(site, error)

    async def cleanup(self, site, error):
        """Runs the block in a task of its own, to notice a cancellation from outside."""
        block = self.loop.create_task(self.block(site.blocks[1]))
        try:
            await asyncio.shield(block)
        except asyncio.CancelledError:
            self.decline("Konik does not cancel clean-up")
            raise
        except Exception:
            self.on_cancellation_lost(site, error)
            raise

    def on_cancellation_lost(self, site, error):
        if isinstance(error, asyncio.CancelledError) and site.inside(constructs.Timeout | Group | constructs.Child):
            self.decline("Konik raises a lost cancellation again after the block, or at the block's next step")

    async def branch(self, site, index):
        await self.block(site.blocks[index])
        self.mark(site, "ends", index)
        return index

    async def parallel(self, site):
        try:
            async with asyncio.TaskGroup() as group:
                for index in range(len(site.blocks)):
                    group.create_task(self.branch(site, index))
        except ExceptionGroup as errors:
            if asyncio.current_task().cancelling() > 1:
                self.decline("a TaskGroup that has failed drops a cancellation from outside")
            raise errors.exceptions[0] from None
        self.mark(site, "joined")

    async def gather(self, site):
        try:
            await self.parallel(site)
        except Exception:
            self.decline("Konik raises the failure of a gather only when its other calls have finished")
            raise

    async def tasks(self, site):
        try:
            async with asyncio.TaskGroup() as group:
                tasks = [group.create_task(self.branch(site, index)) for index in range(len(site.blocks))]
        except ExceptionGroup:
            if asyncio.current_task().cancelling() > 1:
                self.decline("a TaskGroup that has failed drops a cancellation from outside")
            raise
        self.mark(site, "joined", [each.result() for each in tasks])

    async def first(self, site):
        branches = [self.loop.create_task(self.branch(site, index)) for index in range(len(site.blocks))]
        try:
            done, _ = await asyncio.wait(branches, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for each in branches:
                each.cancel()
            try:
                await asyncio.gather(*branches, return_exceptions=True)
            except asyncio.CancelledError:
                self.decline("Konik delivers the winner of a cancelled `first`")
                raise
        self.mark(site, "won", done.pop().result())


_STIMULI = {
    Start: _Model.on_start,
    Send: _Model.on_send,
    Succeed: _Model.on_report,
    Fail: _Model.on_report,
    Time: _Model.on_time,
    Abort: _Model.on_abort,
}

_CONSTRUCTS = {
    constructs.Task: _Model.task,
    constructs.Wait: _Model.wait,
    constructs.Sleep: _Model.sleep,
    constructs.Raise: _Model.raise_,
    constructs.Child: _Model.child,
    constructs.Timeout: _Model.timeout,
    constructs.Deadline: _Model.timeout,
    constructs.Catch: _Model.catch,
    constructs.Swallow: _Model.catch,
    constructs.Reraise: _Model.catch,
    constructs.Finally: _Model.finally_,
    constructs.Parallel: _Model.parallel,
    constructs.First: _Model.first,
    variants.Count: _Model.count,
    variants.Emit: _Model.emit,
    variants.SleepByCalendar: _Model.sleep,
    variants.NamedChild: _Model.child,
    variants.ReusedId: _Model.reused_id,
    variants.FirstOfItems: _Model.first,
    variants.StoredCalls: _Model.gather,
    variants.Tasks: _Model.tasks,
}
