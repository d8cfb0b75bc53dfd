"""A form in a local run. `rehearse` supplies its answer: an instance of its class, or an `Answer` with a name."""

from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any, Final, cast
from uuid import uuid4

from konik.api.programs.steps import forms
from konik.sdk.language import rehearsal
from konik.sdk.language.forms import Answer, Assignment, CommentedAnswer, Escalation
from konik.sdk.language.tasks import Task

ANONYMOUS: Final = "anonymous"

_LINK: Final = "https://konik.invalid/guest/#local"


def needs_assignment(task: Task[Any]) -> bool:
    """Whether a reminder without arguments passes the form's `Assignment` to this task."""
    return next((parameter.annotation for parameter in task.parameters if not parameter.is_context), None) is Assignment


def delay_of(time: timedelta | datetime) -> timedelta:
    return time - datetime.now(UTC) if isinstance(time, datetime) else time


@dataclass
class LocalForm:
    name: str
    title: str
    excluded: Collection[str]
    distinct: str | None
    notify: Task[Callable[..., Any]] | None
    guest: str | None
    id: str = field(default_factory=lambda: f"{rehearsal.run_id()}~{uuid4().hex}~0")
    _assignment: Assignment = field(init=False)

    def check(self, user: str | None, escalations: Sequence[Escalation]) -> None:
        """Raises the ValueError that the cluster would raise."""
        forms.checked_excluded(self.excluded, ValueError)
        forms.check_distinct(self.distinct, ValueError)
        if self.guest is not None:
            forms.check_guest(self.guest, ValueError)
        self._four_eyes.check_user(user or self.guest, ValueError)
        for escalation in escalations:
            forms.checked_escalation((escalation.user, escalation.group), ValueError)

    @property
    def _four_eyes(self) -> forms.FourEyes:
        def has_answered(user: str) -> bool:
            return (self.distinct, forms.folded(user)) in rehearsal.distinct_answers()

        return forms.FourEyes(self.name, self.excluded, self.distinct, has_answered)

    def open(self, user: str | None, group: str | None) -> None:
        self._announce(Assignment(self.id, self.title, user or self.guest, group, "", _LINK if self.guest else ""))

    def escalate(self, user: str | None, group: str | None) -> None:
        if assignee := self._four_eyes.allowed(user, group):
            self._announce(Assignment(self.id, self.title, *assignee, ""))

    def _announce(self, assignment: Assignment) -> None:
        self._assignment = assignment
        if self.notify is not None:
            with suppress(Exception):
                self.notify(assignment)

    def remind(self, reminder: Callable[[Assignment], object]) -> None:
        reminder(self._assignment)

    def take_answer(self, deadline: timedelta | None, late: Exception) -> object:
        """Skips the answers that the cluster would refuse."""
        while True:
            given = rehearsal.take_event(self.name, deadline, late)
            if not isinstance(given, Answer) or not self._four_eyes.refusal([given.user]):
                return cast(object, given)

    def accept(self, given: object, user: str | None, *, has_comments: bool) -> Answer[Any]:
        if not isinstance(given, Answer):
            caller = forms.GUEST if self.guest else ANONYMOUS
            given = Answer(given, user or self.guest or "somebody", caller, datetime.now(UTC))
        answer = cast(Answer[object], given)
        if self.distinct is not None:
            rehearsal.distinct_answers().add((self.distinct, forms.folded(answer.user)))
        if has_comments and not isinstance(answer, CommentedAnswer):
            return CommentedAnswer(answer.value, answer.user, answer.caller, answer.time, [])
        return answer
