"""Counts the attempts of the tasks that have failed lately, so that an alert can name them. Nothing is stored."""

from collections import Counter
from collections.abc import Iterable
from typing import Final

from konik.statemachine.context import Counted

TASKS_MAX: Final = 100

_OUTCOMES: Final = {f"taskattempt_running_to_{each}": each for each in ("success", "exception", "error")}


class FailingTasks:
    """A task is counted from its first error on. Beyond TASKS_MAX, the one whose last error is oldest is dropped."""

    def __init__(self) -> None:
        self.outcomes: dict[tuple[str, str], Counter[str]] = {}
        """By tenant and TaskDef, in the order of their last errors."""

    def add(self, counted: Iterable[Counted]) -> None:
        for subject, change, _ in counted:
            if change in _OUTCOMES:
                tenant, _, task_def = subject
                task, outcome = (tenant, task_def), _OUTCOMES[change]
                if outcome == "error":
                    self.outcomes[task] = self.outcomes.pop(task, Counter())
                    if len(self.outcomes) > TASKS_MAX:
                        del self.outcomes[next(iter(self.outcomes))]
                if task in self.outcomes:
                    self.outcomes[task][outcome] += 1
