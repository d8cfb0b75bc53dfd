"""Runs a workflow on CPython: the old code up to the start of a round, and the new code from there.

It reads no plan. `safety.py` and the ledgers decide where a run must switch, and where it must not. Where the manual
allows both, it follows the switches and moves that the runs have made.
"""

import ast
import inspect
import sys
from collections import defaultdict
from contextlib import contextmanager
from copy import deepcopy
from datetime import UTC, datetime, timedelta
from functools import lru_cache, partial
from heapq import heappop, heappush
from itertools import count
from math import inf
from types import SimpleNamespace
from typing import NamedTuple

from konik.sdk import Aborted, Task
from konik.sdk.language.primitives import NotInTime
from tests.migrations.cluster import KEY
from tests.migrations.comparison import Violation
from tests.migrations.rounds import safety
from tests.migrations.rounds.variables import FirstValues, has_step
from tests.migrations.rounds.versions import Version, blocks, original

STATEMENTS_MAX = 2_000
MILLISECOND = timedelta(milliseconds=1)
_EPOCH = datetime.fromtimestamp(0, UTC)
_LOCK, _CLEANUP = "lock", "cleanup"
_first_values = lru_cache(FirstValues)


class Release(NamedTuple):
    version: Version
    numbers: dict[str, tuple[int, int]]
    """The major version and the revision of each of its workflows."""


class Rule(NamedTuple):
    release: Release
    required: dict[tuple, safety.RequiredSwitch | None]
    """By the numbers of each old version with other code."""
    consents: list[str]
    """Those that the operator has given for the edit itself."""


class ObservedSwitch(NamedTuple):
    time_ms: int
    has_waited: bool
    """Whether its round started earlier."""
    loop: str
    call: int | None
    """Which call of its helper function the loop is in, if that is known."""
    added: frozenset[str]
    """The variables that the run's history lists as new."""


class Opportunity(NamedTuple):
    """A run with a rule has started a round, or has been woken at the first wait of one."""

    workflow: str
    old: tuple
    rule: Rule
    loop: str
    call: int
    is_at_wait: bool
    is_taken: bool


class Undecided(Exception):
    """The oracle does not model this case. The argument says why."""


class _Leave(BaseException):
    """Ends the execution of a version. No further statement of it runs, not even in `finally`."""


class _Cancelled(BaseException):
    """The argument is the deadline of the `timeout` block."""


class _Wait(NamedTuple):
    mailbox: tuple | None
    due_ms: float


def _is_repeatable(statement):
    """Whether it only overwrites a helper's variable, which nobody outside sees. The round can then begin again."""
    match statement:
        case ast.Assign([ast.Name(name)], value) if name.startswith("helper"):
            return all(getattr(each, "id", "") != name for each in ast.walk(value))
    return False


class World:
    """The clock, the stimuli, and what the runs have done."""

    def __init__(self, now_ms, stimuli, moves, observed):
        self.now_ms, self.moves = now_ms, moves
        """By a run's number and its count of switches: the last version to which retracing moves it."""
        self.observed, self.opportunities = observed, []
        """`observed` is by a run's number and the numbers of its new version."""
        self.agenda, self._order = [], count()
        for time_ms, name, *arguments in stimuli:
            self.schedule(time_ms, partial(getattr(self, name), *arguments))
        self.calls, self.published, self.switches, self.waits, self.features = [], [], [], [], set()
        self.runs, self.rules, self.mailboxes = [], {}, defaultdict(list)
        self.blocks = []
        """The deadlines, locks and `finally` blocks around the current statement, including those of parent runs."""
        self.cancellations = []
        """Each exception that has cancelled a wait, after the index of its block, or -1 for the whole run."""
        self.sleeping_handlers, self.statements = set(), 0
        self.is_stopped, self._error = False, None

    def ending(self, release, inputs):
        """Returns the result, or the name of the exception, with its time. Returns None if the run still waits."""
        try:
            outcome = Run(self, release, "flow", inputs).result()
        except (Exception, Aborted, _Leave) as error:
            outcome = type(error).__name__
        if self._error:
            raise self._error
        return None if self.is_stopped else (outcome, self.now_ms)

    def stop(self, error=None):
        """Ends the execution in a way that the workflow cannot catch."""
        self.is_stopped, self._error = True, self._error or error
        raise _Leave

    def schedule(self, time_ms, action):
        heappush(self.agenda, (time_ms, next(self._order), action))

    def advance(self):
        self.now_ms, _, action = heappop(self.agenda)
        action()

    # Stimuli

    def send(self, event, content):
        self.mailboxes[event, KEY].append((self.now_ms, content))

    def interrupt(self, event, content):
        self.mailboxes[event, 0].append((self.now_ms, content))
        self.start_handlers()
        self.runs[0].try_again()

    request = interrupt

    def start_handlers(self):
        """An event without a handler stays in its mailbox, where the handler of a later version finds it."""
        root = self.runs[0]
        while filled := [(self.mailboxes[each, 0], each) for each in root.handlers if self.mailboxes[each, 0]]:
            mailbox, event = min(filled)
            self.waits.append(self.now_ms)
            self.features.add("a handler after the switch" if root.switches else "a handler before the switch")
            with root.handling():
                started = root.handlers[event](mailbox.pop(0)[1])
            if inspect.isgenerator(started):
                self.sleeping_handlers.add(started)
                self._resume(started)

    def _resume(self, handler):
        if handler not in self.sleeping_handlers:
            return  # An abort has ended it.
        with self.runs[0].handling():
            duration = next(handler, None)
        if duration is None:
            self.sleeping_handlers.remove(handler)
            self.runs[0].try_again()
        else:
            self.schedule(self.now_ms + duration // MILLISECOND, partial(self._resume, handler))

    def assign(self, name, value):
        root = self.runs[0]
        (name,) = (each for each in root.version.variables if original(each) == f"flow.{name}")
        root.names[name] = value
        root.pinned.add(original(name))
        root.try_again()

    def abort(self):
        self.require_no_cleanup(self.blocks)
        self.sleeping_handlers.clear()
        self.cancel(-1, Aborted())

    def cancel(self, index, error):
        self.cancellations.append((index, error))
        raise error

    def require_no_cleanup(self, blocks):
        if _CLEANUP in blocks:
            self.stop(Undecided("a cancellation during clean-up"))

    def set_rules(self, rules):
        self.rules = self.rules | rules

    def move(self, number, release):
        for run in self.runs[number : number + 1]:
            run.release = release

    def switch_waiting_runs(self):
        for run in self.runs:
            run.switch_at_wait()


class Run:
    def __init__(self, world, release, workflow, inputs):
        self.world, self.release, self.workflow, self.number = world, release, workflow, len(world.runs)
        world.runs.append(self)
        self._spec = workflow.replace("_", "-")
        self.version = world.moves.get((self.number, 0), release.version)
        self.inputs, self.pinned, self.switches, self._owed = inputs, set(), 0, []
        self._path, self._sought, self._is_leaving, self._is_handling = [], (), False, False
        self._has_child = False
        self._has_tried = False
        """Whether a switch was refused. The run then also tries whenever it is woken at the first wait of a round."""
        self._hidden = {}
        """By a statement's id: the sequence and position of a `for`, a block's deadline, or a `try`'s exception."""
        self._round, self._first_wait, self._wait_start_ms, self._has_jumped = None, None, None, False
        """`_round` is the path of the loop whose round has begun, until that round has taken a step."""
        self._left_loop = None
        """The id of a loop that a switch at its first wait has ended. An outer loop must lead back to that wait."""
        self._steps, self._ledgers = {}, []
        """The steps of each loop's current round; and the rounds before and after each switch without a consent."""
        self._load(self.version, self._arguments(self.version))

    def result(self):
        try:
            result = self._execute()
            while self.number == 0 and self.world.sleeping_handlers:
                self.world.advance()
            return result
        except Exception, Aborted, _Cancelled:
            self._check_exception()
            for task, arguments in reversed(self._owed):
                self.world.features.update(["compensations after the switch"] * self.switches)
                self.names.get(task.args[0].function.__name__, task)(*arguments)
            raise
        finally:
            self._check_return(None)
            self._check_ledgers()

    def _execute(self):
        while True:
            try:
                return self._function(**self.inputs)
            except _Leave:
                if self.world.is_stopped:
                    raise
                self._is_leaving = False

    def _arguments(self, version):
        """An input keeps the default that the run has got."""
        function = version.flow.function.__globals__[self.workflow].function
        parameters = inspect.signature(function).parameters
        self.inputs = {name: self.inputs.get(name, each.default) for name, each in parameters.items()}
        return {f"{self.workflow}.{name}": deepcopy(value) for name, value in self.inputs.items()}

    def _load(self, version, variables):
        module = version.flow.function.__globals__
        self.version, self.handlers, self._is_racing = version, {}, False
        self.names = module | variables
        self.names |= {name: partial(self._call, each) for name, each in module.items() if isinstance(each, Task)}
        self.names |= {name: SimpleNamespace(wait=partial(self._receive, name)) for name in ("paid", "queued", "own")}
        self.names |= {
            "RUN": self,
            "workflow": lambda **_: self._define,
            "interrupt": lambda event, **_: partial(self.handlers.__setitem__, event.name),
            "datetime": SimpleNamespace(now=self._now),
            "logging": SimpleNamespace(info=lambda *_: None),
            "progress": SimpleNamespace(throw=self._publish),
            "undo": lambda task, *arguments: self._owed.append((task, arguments)),
            "sleep": lambda until: self._wait(_Wait(None, self._due_ms(until))),
            "first": self._first,
            "parallel": lambda items, limit: items,
            "timeout": self._due_ms,
            "lock": lambda: _LOCK,
        }
        exec(version.code, self.names)

    def _define(self, function):
        if function.__name__ == self.workflow:
            self._function = function
        return partial(self._child, function.__name__)

    @contextmanager
    def handling(self):
        """A handler's exception cancels the workflow's step. If that step is a child, the child is aborted."""
        body, self._path, self._is_handling = self._path, [], True
        try:
            yield
        except Exception as error:
            self.world.require_no_cleanup(self.world.blocks)
            if not self._has_child:
                raise
            self.world.cancellations.append((-1, error))
            raise Aborted from None
        finally:
            self._path, self._is_handling = body, False

    # Steps

    def _step(self, kind):
        if not self._is_handling:
            self._check_return(self._round[-1].id if self._round and kind == "wait" else None)
            self._round = self._wait_start_ms = None
            for each in self._path:
                self._steps.get(each.id, []).append((kind, self._path[-1].id))

    def _let_handlers_start(self):
        if not self._is_handling and self.number == 0 and self._path:
            self.world.start_handlers()

    def _call(self, task, *arguments):
        self._step("call")
        self.world.calls.append((self.world.now_ms, task, deepcopy(arguments)))
        self._let_handlers_start()
        return task.function(*arguments)

    def _publish(self, content):
        self._step("call")
        self.world.published.append((self.number, self.world.now_ms, content))
        self._let_handlers_start()

    def _child(self, name, key, given):
        """A child is a run of its own, so its clean-up cannot replace the exception that has cancelled its parent."""
        self._step("call")
        world = self.world
        if self.number == 0 and not self._is_handling and any(world.mailboxes[each, 0] for each in self.handlers):
            # Both start in the same millisecond, and nothing defines the order of their calls.
            world.stop(Undecided("the handler of a stored interrupt starts together with a child"))
        depth, earlier, self._has_child = len(world.blocks), len(world.cancellations), True
        try:
            return Run(world, self.release, name, {"key": key, "given": given}).result()
        finally:
            self._has_child = False
            own = [error for index, error in world.cancellations[earlier:] if index < depth]
            if own and not world.is_stopped:
                # Only the root has handlers, and only it sees their exceptions.
                raise Aborted() if self.number and isinstance(own[-1], Exception) else own[-1]

    def _now(self, zone):
        """A round that a switch starts again keeps its start time until its first step."""
        return _EPOCH + (self._wait_start_ms or self.world.now_ms) * MILLISECOND

    def _due_ms(self, until):
        if isinstance(until, datetime):
            return (until - _EPOCH) // MILLISECOND
        return (self._wait_start_ms or self.world.now_ms) + until // MILLISECOND

    def _receive(self, event, key, timeout=None):
        """A timeout that has passed when its wait starts still lets the wait poll, and ends it a millisecond later."""
        due_ms = max(self._due_ms(timeout), self.world.now_ms + 1) if timeout else inf
        return self._wait(_Wait((event, key), due_ms))

    def _first(self, *branches):
        self._is_racing = True
        waits = [each() for each in branches]
        self._is_racing = False
        return self._wait(*waits)

    def _wait(self, *waits):
        if self._is_racing:
            return waits[0]
        start_ms = self._wait_start_ms or self.world.now_ms
        self._first_wait = self._round and (self._round, start_ms, self._wait_arguments(self._round))
        self._step("wait")
        try:
            self._let_handlers_start()
            return self._outcome(waits)
        finally:
            self._first_wait = None
            self.world.waits.append(self.world.now_ms)

    def _outcome(self, waits):
        world, timer = self.world, min(waits, key=lambda each: each.due_ms)
        keys = [key for each in waits if each.mailbox for key in (each.mailbox, (each.mailbox[0], self.number))]
        deadlines = [each for each in world.blocks if isinstance(each, int)]
        due_ms = min([timer.due_ms, *deadlines])
        # A wait for one event also polls if a switch has started it after its block's deadline.
        polls = len(waits) == 1 and timer.mailbox and self._first_wait and self._first_wait[1] < due_ms <= world.now_ms
        polled_ms = world.now_ms + 1 if polls else 0
        while not (filled := [world.mailboxes[key] for key in keys if world.mailboxes[key]]):
            if [timer.due_ms, world.agenda[0][0], *deadlines].count(due_ms) > 1:
                world.stop(Undecided("timers that tie"))
            if world.agenda[0][0] < due_ms:
                world.advance()
                continue
            world.now_ms = max(world.now_ms, due_ms, polled_ms)
            if due_ms in deadlines:
                index = world.blocks.index(due_ms)
                world.require_no_cleanup(world.blocks[index:])
                world.blocks[index] = None
                world.cancel(index, _Cancelled(due_ms))
            if timer.mailbox:
                raise NotInTime
            return None
        if not timer.mailbox and timer.due_ms < min(filled)[0][0]:
            return None  # A switch has started a sleep that was over before the event.
        return min(filled).pop(0)[1]

    # What the rewritten code calls. A `number` is that of a statement.

    def is_seeking(self):
        return bool(self._sought)

    def executes(self, number):
        self._continue_leaving()
        self.world.statements += 1
        if self.world.statements > STATEMENTS_MAX:
            self.world.stop(Undecided("a very long run"))
        return not self._sought or self.version.statements[number] in self._sought

    def _continue_leaving(self):
        if self._is_leaving or self.world.is_stopped:
            raise _Leave

    @contextmanager
    def statement(self, number):
        path, statement, round = self._path, self.version.statements[number], self._round
        path.append(statement)
        self._has_jumped = isinstance(statement, ast.Return | ast.Break | ast.Continue)
        try:
            yield
        finally:
            path.pop()
            if not self._is_leaving and isinstance(statement, ast.For | ast.While):
                self._steps.pop(statement.id, None)
        if not self._is_handling and isinstance(statement, ast.Assign | ast.AugAssign | ast.For | ast.While):
            # A loop replaces `_round` even if it has no step.
            if round and self._helper_calls(round) and (self._round is round or not has_step(statement)):
                self._round = round
            elif not _is_repeatable(statement):
                self._round = None

    def _helper_calls(self, round):
        """Returns the round's open calls of top-level helpers. They get immutable arguments, and share no variable."""
        version, inside = self.version, self._path[len(round) :]
        return [each.value for each in inside if getattr(version.helper(each), "name", "") in version.top_level]

    def bind(self, function, *arguments):
        if not self._sought and function != self.workflow:
            self.names.update(zip(self.version.parameters[function], arguments, strict=True))

    def seeks_in(self, number, block):
        return any(each in self._sought for each in blocks(self.version.statements[number])[block])

    def _kept(self, number, value):
        """Stores a statement's hidden state, or returns the old version's while a loop is sought."""
        statement = self.version.statements[number]
        if not self._sought:
            self._hidden[statement.id] = value
        elif statement.id not in self._hidden:
            self.world.stop(Violation("a run stands only in blocks that it has entered", f"line {statement.lineno}"))
        return self._hidden[statement.id]

    def items(self, number, sequence):
        state = self._kept(number, SimpleNamespace(sequence=sequence, taken=0))
        while (is_inside := self.passes_head(number)) or state.taken < len(state.sequence):
            state.taken += not is_inside
            yield state.sequence[state.taken - 1]

    @contextmanager
    def block(self, number, value):
        value, blocks = value if value == _LOCK else self._kept(number, value), self.world.blocks
        if value == _LOCK and _LOCK in blocks:
            self.world.stop(Undecided("a lock inside itself"))
        blocks.append(value)
        try:
            yield
        except _Cancelled as cancelled:
            raise (NotInTime() if cancelled.args == (value,) else cancelled) from None
        finally:
            blocks.pop()

    def raise_again(self, number):
        """Leads to a sought loop in an `except` or `finally` block."""
        if self._sought and not self.seeks_in(number, 0) and (error := self._kept(number, None)):
            raise self.world.stop(error) if isinstance(error, Undecided) else error

    def sought_class(self, number):
        self._continue_leaving()
        return BaseException if self.seeks_in(number, -1) else ()

    def catch(self, number):
        self._check_exception()
        self._kept(number, sys.exception())

    def _check_exception(self):
        if isinstance(error := sys.exception(), NameError):
            is_misplaced = "round_" in str(error) or "error_" in str(error) or not self.switches
            violation = Violation("each variable has a value after a switch", str(error))
            self.world.stop(Undecided("an edit reads a variable outside its block") if is_misplaced else violation)

    @contextmanager
    def cleanup(self, number):
        self._continue_leaving()
        self._kept(number, Undecided("a switch in `finally` after a jump") if self._has_jumped else sys.exception())
        self.world.blocks.append(_CLEANUP)
        try:
            yield
        finally:
            self.world.blocks.pop()

    def passes_head(self, number):
        """Begins a round. Returns True instead if the sought loop is inside this one's current round."""
        loop, path = self.version.statements[number], tuple(self._path)
        if self._sought and loop is not self._sought[-1]:
            return True
        if not self._is_handling:
            if not self._sought:
                if self._may_switch() and self._takes_opportunity(path, is_at_wait=False):
                    self._switch(path)
                self._steps[loop.id] = []
            self._sought, self._round = (), path
        return False

    # The switch

    def _paths(self, version, loop):
        return [each for each in version.paths(version.functions[self.workflow].body) if each[-1].id == loop.id]

    @property
    def _rule(self):
        return self.world.rules.get(self._spec)

    @property
    def _observed(self):
        return self.world.observed.get((self.number, self._rule.release.numbers[self._spec]))

    def _may_switch(self):
        if not self._rule or self.release.numbers[self._spec] not in self._rule.required:
            return False
        self._has_tried = True
        if self.number == 0 and self.world.sleeping_handlers:
            self.world.features.add("a running handler delays the switch")
            return False
        return True

    def _takes_opportunity(self, path, is_at_wait):
        rule, numbers, loop = self._rule, self.release.numbers[self._spec], path[-1]
        call, required, seen = self._paths(self.version, loop).index(path), rule.required[numbers], self._observed
        is_required = bool(required) and required.loop == loop.id and (required.is_at_wait or not is_at_wait)
        here = self.world.now_ms, is_at_wait and self._first_wait[1] < self.world.now_ms, loop.id
        is_seen = bool(seen) and seen[:3] == here and seen.call in (call, None)
        is_taken = is_required or is_seen
        if is_at_wait and not self._would_begin_round(path):
            if not is_seen:
                return False
            self._left_loop = loop.id
        self.world.features.update(["a required switch"] * is_required)
        self.world.opportunities.append(Opportunity(self._spec, numbers, rule, loop.id, call, is_at_wait, is_taken))
        return is_taken

    def _wait_arguments(self, round):
        """Computes the wait's durations and its helpers' arguments again. A handler or `set` may have changed them."""
        calls = [each for each in ast.walk(self._path[-1]) if isinstance(each, ast.Call)]
        found = [each.args[0] for each in calls if getattr(each.func, "id", "") == "sleep"]
        found += [each for call in self._helper_calls(round) for each in call.args]
        return [eval(compile(ast.Expression(each), "argument", "eval"), self.names) for each in found]

    def try_again(self):
        if self._has_tried:
            self.switch_at_wait()

    def switch_at_wait(self):
        if self._first_wait and self._may_switch():
            path, start_ms, arguments = self._first_wait
            if self._wait_arguments(path) != arguments or not self._takes_opportunity(path, is_at_wait=True):
                return
            self._wait_start_ms = start_ms
            if isinstance(path[-1], ast.For):
                self._hidden[path[-1].id].taken -= 1
            self.world.features.add("at the first wait")
            self._switch(path)

    def _would_begin_round(self, path):
        """Returns whether the new condition of a `while` would have started the present round."""
        version = self._rule.release.version
        if not self._paths(version, path[-1]) or not isinstance(loop := self._target(version, path)[-1], ast.While):
            return True
        # The generator's conditions read only the loop's counter, which a switch keeps.
        return eval(original(ast.unparse(loop.test)), {original(x): self.names.get(x) for x in self.version.variables})

    def _target(self, version, path):
        ids = {each.id for each in path}
        return max(self._paths(version, path[-1]), key=lambda it: len(ids & {each.id for each in it}))

    def _switch(self, path):
        world, loop = self.world, path[-1]
        self.release, self.switches = self._rule.release, self.switches + 1
        world.switches.append((self.number, world.now_ms, self.release.numbers[self._spec]))
        world.features.update(self._features(path))
        before, self._steps[loop.id] = self._steps.get(loop.id, []), []
        if not self._rule.consents:
            self._ledgers.append((before, self._steps[loop.id]))
        # A later move by retracing acts as if the run had switched straight to the fixed code.
        version = world.moves.get((self.number, self.switches), self.release.version)
        target = self._target(version, path)
        self._load(version, self._carried(path, version, target))
        self._sought, self._is_leaving, self._has_tried = target, True, False
        raise _Leave

    def _features(self, path):
        kinds = ["helper" if self.version.helper(each) else type(each).__name__.lower() for each in path]
        facts = {"in a child": self.number, "after set": self.pinned, "second switch": self.switches > 1}
        facts["before the first round"] = path[-1].id not in self._steps
        return [f"{kinds[-1]} loop", *(f"inside {each}" for each in kinds[:-1]), *filter(facts.get, facts)]

    def _carried(self, path, version, target):
        """Returns the variables with which the new version continues."""
        old = _first_values(self.version, self.workflow, path, frozenset(self.pinned))
        new = _first_values(version, self.workflow, target, frozenset(self.pinned))
        values = {original(name): self.names[name] for name in self.version.variables if name in self.names}
        exec(old.code, earlier := self.version.flow.function.__globals__ | self._arguments(self.version))
        first = version.flow.function.__globals__ | self._arguments(version)
        exec(new.code, first)
        # A total that an earlier switch has turned into a constant is reset only by another first value.
        constant = {original(name): repr(earlier[name]) for name in old.constant}
        # A renamed variable keeps its value, unless the operator has accepted its reset.
        consents, listed = self._rule.consents, self._observed.added if self._observed else ()
        accepted = {name for name in listed if f"reset:{name}" in consents}
        reset = {name for name in version.variables - self.version.variables if name.rpartition(".")[2] in accepted}
        recomputed = {it for it in new.constant if constant.get(original(it)) not in (None, repr(first[it]))} | reset
        kept = {name: values[original(name)] for name in version.variables - recomputed if original(name) in values}
        is_unasked = not consents and version is self._rule.release.version
        if is_unasked and (danger := safety.danger(self.version, path[-1], version, target[-1], recomputed)):
            self.world.stop(Violation("a dangerous switch needs a consent", danger))
        if recomputed:
            self.world.features.add("a recomputed value differs")
        # A new name for a kept list must not become a second list.
        lists = {id(first[name]): value for name, value in kept.items() if isinstance(first.get(name), list)}
        added = {name: lists.get(id(first[name]), first[name]) for name in first.keys() & version.variables}
        added |= {name: kept[source] for name, source in new.copies.items() if isinstance(kept.get(source), list)}
        return added | kept | {name: first[name] for name in recomputed & first.keys()}

    def _check_return(self, waiting_loop):
        left, self._left_loop = self._left_loop, None
        if left not in (None, waiting_loop):
            self.world.stop(Violation("a run that switches at a wait keeps waiting there", f"loop {left}"))

    def _check_ledgers(self):
        """A call and a wait that each round has once must alternate across a switch."""
        for before, after in self._ledgers:
            periodic = [each for each in before if before.count(each) == after.count(each) == 1]
            for call, wait in ((a, b) for a in periodic for b in periodic if (a[0], b[0]) == ("call", "wait")):
                self.world.features.add("a periodic call in the ledger")
                ledger = [each for each in (*before, *after) if each in (call, wait)]
                if ledger[:2] != ledger[2:]:
                    self.world.stop(Violation("a periodic call is made once in each period", str(ledger)))
