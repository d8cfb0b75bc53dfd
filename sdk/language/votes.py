"""The workflow code behind `ask.several`. The compiler inlines it, so a change here changes the users' workflows.

`statemachine/runs/votes.py` finds the seats and the outcome by the shape of these branches.

It has no annotations, because the compiler would let them replace the types of the caller's arguments.
"""
# mypy: disable-error-code="no-untyped-def, no-untyped-call, arg-type, return-value"
# pyright: basic, reportArgumentType=false

from uuid import uuid4

from konik.api.programs.steps.forms import SEATS
from konik.sdk.language.primitives import NO_SEATS, NotInTime, first, parallel, wait_until


def several(
    form,
    *,
    count,
    group,
    until=None,
    notes=None,
    reminders=(),
    deadline=None,
    title=None,
    show=None,
    initial=None,
    exclude=(),
    notify=None,
    escalate=(),
    due=None,
    comments=False,
    secret=False,
    _has_deadline,
):
    if count < 1:
        raise ValueError(NO_SEATS)
    answers, key = [], SEATS + uuid4().hex

    def take_seat():
        answer = ask_seat(
            form,
            group=group,
            notes=notes,
            reminders=reminders,
            deadline=deadline,
            title=title,
            show=show,
            initial=initial,
            exclude=exclude,
            distinct=key,
            notify=notify,
            escalate=escalate,
            due=due,
            comments=comments,
            secret=secret,
        )
        answers.append(answer)

    def ask_all():
        for _ in parallel(range(count)):
            take_seat()

    def collect():
        if until is None:
            ask_all()
        else:
            first(lambda: ask_all(), lambda: wait_until(lambda: len(answers) > 0 and until(answers)))

    if _has_deadline:  # The compiler sets it, so that only one of the two branches is compiled.
        try:
            collect()
        except NotInTime as error:
            keep_answers(error, answers)
            raise
    else:
        collect()
    return answers


# The compiler translates the calls of these two itself.


def ask_seat(form, *, secret, **options):
    """Like `ask.answer`. With `secret`, the form belongs to a secret ballot."""


def keep_answers(error, answers):
    """Sets `error.answers`, which a workflow cannot do with an assignment."""
