"""Law 11: a form that a migration opens again keeps the times that it had from when it was first asked."""

from datetime import timedelta
from functools import cache

import pytest

from konik.api.pb.forms_pb2 import Form, GetFormRequest
from konik.sdk import ask, reassign, reminder, task, workflow
from konik.sdk.client.open_forms import FormId
from konik.testing import Cluster
from tests.workflows.reviews import Review, fetch

DAY = timedelta(days=1)
AGAIN = ["again:review"]


@task
def nudge(day: int) -> None:
    pass


@cache
def asking(title="Asess", days=7, show="claim 7", second=5):
    @workflow(name="settle")
    def settle() -> None:
        fetch()
        ask(
            Review,
            group="adjusters",
            title=title,
            show=show,
            due=2 * DAY,
            deadline=days * DAY,
            reminders=[reminder(DAY, nudge, 1), reminder(second * DAY, nudge, 5)],
            escalate=[reassign(2 * DAY, group="seniors"), reassign(6 * DAY, group="heads")],
        )

    return settle


@cache
def voting(title="Asess", days=7):
    @workflow(name="settle")
    def settle() -> None:
        fetch()
        ask.several(
            Review,
            count=2,
            group="adjusters",
            title=title,
            due=2 * DAY,
            deadline=days * DAY,
            reminders=[reminder(DAY, nudge, 1), reminder(5 * DAY, nudge, 5)],
            escalate=[reassign(2 * DAY, group="seniors"), reassign(6 * DAY, group="heads")],
        )

    return settle


def on_day(day, flow):
    kit = Cluster(flow)
    run = kit.start(flow)
    kit.skip(day * DAY)
    return kit, run


def migrate(kit, flow, accept=AGAIN):
    kit.deploy(flow, force=True)
    return kit.migrate(flow, accept=accept)


def course(kit, run, days):
    """Returns what people see on each of the next days."""
    seen = []
    for _ in range(days):
        forms = [(form.user, form.group, form.created, form.due) for form in kit.forms()]
        seen.append((run.status, forms, [call[1] for call in kit.calls if call[0] == "nudge"]))
        kit.skip(DAY)
    return seen


@pytest.mark.parametrize("flow", [asking, voting])
@pytest.mark.parametrize("day", [0.5, 2, 3, 6.5])
def test_a_corrected_title_changes_no_time(flow, day):
    kit, run = on_day(day, flow())
    assert migrate(kit, flow("Assess")).moved
    expected = course(*on_day(day, flow("Assess")), 9)
    assert course(kit, run, 9) == expected and expected[-1][2][-1] == 5


@pytest.mark.parametrize("flow", [asking, voting])
def test_later_migrations_count_from_the_first_form_too(flow):
    kit, run = on_day(1.5, flow())
    for later, accept in ((flow("Asses"), AGAIN), (flow("Asses", 8), []), (flow("Assess", 8), AGAIN)):
        assert migrate(kit, later, accept).moved
        kit.skip(DAY)
    assert migrate(kit, flow("Assess", 9), []).moved
    assert course(kit, run, 7) == course(*on_day(4.5, flow("Assess", 9)), 7)


def test_an_escalation_is_not_repeated_after_a_claim():
    kit, _ = on_day(3, asking())
    kit.claim_form(kit.forms()[0].id, user="ada")
    migrate(kit, asking("Assess"))
    (form,) = kit.forms()
    stored = kit.engine.get("GetForm", GetFormRequest(user_task_run_id=FormId.parse(form.id).task), Form).user_task_run
    assert (form.user, form.group) == ("ada", "seniors")
    assert not any(event.assigned.is_escalation for event in stored.events)


def test_what_falls_due_before_a_paused_run_opens_the_form_happens_then():
    kit, run = on_day(1.5, asking())
    run.pause()
    assert migrate(kit, asking("Assess")).moved
    kit.skip(5 * DAY)
    run.resume()
    kit.skip(DAY / 4)
    assert course(kit, run, 2) == course(*on_day(6.75, asking("Assess")), 2)


def test_a_deadline_that_has_passed_needs_its_own_consent():
    kit, run = on_day(4, asking())
    assert not migrate(kit, shorter := asking("Assess", days=3)).moved
    assert kit.migrate(shorter, accept=[*AGAIN, "timing:review"]).moved
    kit.skip(DAY / 24)
    assert run.status != "RUNNING"


def test_a_reminder_that_would_be_sent_again_needs_its_own_consent():
    kit, _ = on_day(5.5, asking())
    assert not migrate(kit, later := asking("Assess", second=6), [*AGAIN, "timing:review"]).moved
    assert kit.migrate(later, accept=[*AGAIN, "timing:review", "again:nudge"]).moved


@pytest.mark.parametrize("repair", ["other data", "rewind", "migration and rewind"])
def test_a_step_that_is_asked_again_gets_new_times(repair):
    kit, run = on_day(4, asking())
    first = kit.forms()[0]
    run.pause()
    if repair == "other data":
        assert migrate(kit, asking(days=3, show="claim 8")).moved
    else:
        assert repair == "rewind" or migrate(kit, asking("Assess")).moved
        run.rewind(fetch)
    run.resume()
    (form,) = kit.forms()
    assert form.created >= first.created + 4 * DAY and form.due == form.created + 2 * DAY
