"""What a rule is. Each law is a module of rules, and each rule yields one sentence for each violation."""

from typing import Any, NamedTuple

from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.task_run_pb2 import TaskRun
from tests.explorer.constructs import Swallow
from tests.explorer.ledger import CANCELLATIONS, LEAVES, Ledger
from tests.explorer.stimuli import Stimulus

TRANSITION_RULES, HISTORY_RULES = [], []


class Transition(NamedTuple):
    before: Ledger
    stimulus: Stimulus
    after: Ledger
    cluster: Any
    """It is in the state after the stimulus. A rule that sends commands must fork it."""

    @property
    def is_same_run(self):
        return self.before.generation == self.after.generation

    @property
    def new_attempts(self):
        known = {(each.key, each.scheduled) for each in self.before.attempts}
        return [each for each in self.after.attempts if (each.key, each.scheduled) not in known]

    @property
    def new_marks(self):
        return self.after.marks - self.before.marks

    @property
    def ended_steps(self):
        ended = {each.id for each in self.before.steps if each.outcome is not None and self.is_same_run}
        return [each for each in self.after.steps if each.outcome is not None and each.id not in ended]


class Violation(NamedTuple):
    rule: str
    """The names of the law's module and of the rule's function."""
    detail: str


def rule(function):
    """Registers a function of one `Transition`."""
    TRANSITION_RULES.append(function)
    return function


def history_rule(function):
    """Registers a function of a `search.Space` and of a whole history, which is a list of `search.Edge`."""
    HISTORY_RULES.append(function)
    return function


def violations(rules, *arguments):
    """Returns the first violation of each rule."""
    return [
        Violation(f"{each.__module__.rpartition('.')[2]}.{each.__name__}", detail)
        for each in rules
        if (detail := min(each(*arguments), default=None)) is not None
    ]


def uncancelled(steps, cluster):
    """Returns those open steps that are outside clean-up, unless they only wait for a cancelled task to end."""
    return [
        each
        for each in steps
        if each.kind in LEAVES and not each.is_cleanup
        if each.kind != "task" or not cluster.get("GetTaskRun", TaskRunId.FromString(each.work), TaskRun).cancelled
    ]


def caught_cancellations(ledger):
    """The sites whose `except` has caught an abort or a deadline."""
    return {each.site for each in ledger.marked("caught") if each.value.startswith(CANCELLATIONS)}


def has_swallowed_cancellation(ledger):
    """As in asyncio, code that catches a cancellation and continues may then wait for as long as it likes."""
    return any(site.is_a(Swallow) for site in caught_cancellations(ledger))
