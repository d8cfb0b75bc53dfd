"""Takes the other forms of a `distinct` key away from a person who has just answered one, and so may answer no more."""

from collections.abc import Sequence
from typing import Final

from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.programs.steps.forms import Assignee, folded
from konik.statemachine.context import Context
from konik.statemachine.runs import four_eyes, siblings, user_tasks
from konik.statemachine.runs.incidents import forms
from konik.statemachine.runs.node_type import At, at_node

_NOBODY: Final = (
    "the form's assignee has answered another form with the same distinct key, and it has no group to go back to. "
    "Reassign the form"
)


def on_answered(context: Context, answered: UserTaskRun, names: Sequence[str]) -> None:
    """`names` are those of the person who has answered."""
    if not answered.distinct:
        return
    for form in siblings.of_users(context, answered, names):
        at = _position(context, form)
        if form.HasField("user_group"):
            user_tasks.assign(at, form, None, form.user_group)
        elif at.run.plan.reports_stuck_forms:
            _give_back(at, form)
    if answered.guest and _position(context, answered).run.plan.reports_stuck_forms:
        for form in siblings.of_users(context, answered, [""]):  # A guest's form has no user.
            if folded(form.guest) == folded(answered.guest):
                _give_back(_position(context, form), form)


def _give_back(at: At, form: UserTaskRun) -> None:
    if (assignee := _earlier_assignee(at.run.context, form)) is None:
        forms.join(at, form, _NOBODY, rescuable=False)
    else:
        user_tasks.assign(at, form, *assignee)


def _earlier_assignee(context: Context, form: UserTaskRun) -> Assignee | None:
    """Returns the last group that the form has had, or else its last user who may still answer."""
    assignments = [event.assigned for event in reversed(form.events) if event.HasField("assigned")]
    for assignment in assignments:
        if assignment.old_user_group:
            return None, assignment.old_user_group
    rules = four_eyes.of(context, form)
    for assignment in assignments:
        if assignee := rules.allowed(assignment.old_user_id, None):
            return assignee
    return None


def _position(context: Context, form: UserTaskRun) -> At:
    at = at_node(context, form.node_run_id)
    assert at is not None, f"no thread waits for the UserTaskRun {form.id.user_task_guid}"
    return at
