"""Laws 19 and 12: a repair that opens a form again keeps the work on it, and no answer reaches another question."""

from dataclasses import dataclass, field
from datetime import timedelta

import pytest

from konik.api.pb.forms_pb2 import Form, GetFormRequest
from konik.api.pb.internal_pb2 import RaiseVersion
from konik.sdk import FailedPrecondition, ask, first, parallel, restart, sleep, task, undo, workflow
from konik.sdk.client.open_forms import FormId
from konik.statemachine import version
from konik.statemachine.storage import keys
from konik.testing import Cluster
from tests.workflows.json_routes.harness import Gateway
from tests.workflows.reviews import Review, fetch

HOUR = timedelta(hours=1)
DRAFT = {"note": "two hours of work"}
KEPT = ("ada", DRAFT, 1)
EMPTY = (None, {}, 0)


@dataclass
class Verdict:
    note: str
    reasons: list[str] = field(default_factory=list)


@task
def release() -> None:
    pass


@task
def score() -> int:
    raise ConnectionError


def work_on(kit, form):
    kit.claim_form(form.id, user="ada")
    kit.save_form(form.id, DRAFT, user="ada")
    kit.comment_on_form(form.id, "the plumber confirms it", user="ada")
    return form


def work(kit):
    """Returns the claim, the draft and the number of comments of each open form, in the order of the branches."""
    forms = sorted(kit.forms(), key=lambda form: int(FormId.parse(form.id).task.user_task_guid.split("-")[0]))
    return [(shown.user, shown.values, len(shown.comments)) for shown in (kit.form(form.id) for form in forms)]


def titled(kit, title):
    (form,) = (form for form in kit.forms() if form.title == title)
    return form


def settling(title="Assess", notes="", show="claim 7", form=Review, initial=None):
    @workflow(name="settle")
    def settle() -> str:
        fetch()
        return ask(form, group="adjusters", title=title, notes=notes, show=show, initial=initial).note

    return settle


def opened(flow, *inputs, **options):
    kit = Cluster(flow, **options)
    run = kit.start(flow, *inputs)
    return kit, run, work_on(kit, kit.forms()[0])


def migrate(kit, flow):
    kit.deploy(flow, force=True)
    report = kit.migrate(flow, accept=["again:review", "arguments:review", "extra:review"])
    assert report.moved, report


@pytest.mark.parametrize("change", [{"title": "Assess a claim"}, {"notes": "Call the plumber first"}])
def test_a_corrected_title_or_note_keeps_the_work_and_the_link(change):
    kit, _, old = opened(settling())
    migrate(kit, settling(**change))
    (new,) = kit.forms()
    assert work(kit) == [KEPT] and kit.form(old.id).id == new.id != old.id
    assert {name: getattr(new, name) for name in change} == change


@pytest.mark.parametrize("change", [{"show": "claim 8"}, {"form": Verdict}, {"initial": {"note": ""}}])
def test_another_class_or_other_data_is_another_question(change):
    kit, _, old = opened(settling())
    migrate(kit, settling(**change))
    assert work(kit) == [(None, change.get("initial", {}), 0)] and kit.form(old.id).status == "cancelled"


@pytest.mark.parametrize("change", [{"title": "Pay twice"}, {"notes": "Pay twice"}])
@pytest.mark.parametrize("answer", [Review("yes"), {"note": "yes"}])
def test_an_answer_to_the_earlier_title_is_refused(change, answer):
    kit, run, old = opened(settling())
    migrate(kit, settling(**change))
    with pytest.raises(FailedPrecondition, match="has another title or other notes"):
        kit.answer(answer, "ada", id=old.id)
    assert "another title" in Gateway(kit.engine).post(f"/v1/forms/review/{old.id}?user=ada", DRAFT).json["detail"]
    assert work(kit) == [KEPT]
    kit.answer({}, "ada", id=kit.form(old.id).id)
    assert run.result == DRAFT["note"]


@pytest.mark.parametrize("step", [fetch, "review"])
def test_every_rewind_keeps_the_work_and_the_first_link(step):
    kit, run, old = opened(settling())
    for _ in range(3):
        run.rewind(step)
        assert work(kit) == [KEPT]
    form = kit.engine.get("GetForm", GetFormRequest(user_task_run_id=FormId.parse(old.id).task), Form)
    assert form.user_task_run.first.id == FormId.parse(old.id).task
    kit.answer({}, "ada", id=old.id)
    assert run.result == DRAFT["note"]


def test_a_rewind_that_compensates_keeps_the_work():
    @workflow
    def reserving() -> None:
        fetch()
        undo(release)
        ask(Review, group="adjusters", notes="Assess")

    kit, run, _ = opened(reserving)
    run.rewind(fetch, compensate=True)
    assert work(kit) == [KEPT]


def test_a_migration_between_a_rewind_and_the_form_keeps_the_work():
    kit, run, _ = opened(settling())
    run.pause()
    run.rewind(fetch)
    migrate(kit, settling(title="Assess a claim"))
    run.resume()
    assert work(kit) == [KEPT]


def test_an_earlier_step_with_the_same_question_gets_no_work():
    @workflow
    def twice() -> None:
        fetch()
        ask(Review, group="adjusters")
        ask(Review, group="adjusters")

    kit = Cluster(twice)
    run = kit.start(twice)
    kit.answer(Review("first"))
    work_on(kit, kit.forms()[0])
    run.rewind(fetch, accept=["discard:review"])
    assert work(kit) == [EMPTY]
    kit.answer(Review("first"))
    assert work(kit) == [KEPT]


def test_a_step_that_the_new_code_puts_in_front_gets_no_work():
    @workflow(name="settle")
    def before() -> None:
        fetch()
        ask(Review, group="adjusters", title="Assess")

    @workflow(name="settle")
    def after() -> None:
        fetch()
        ask(Review, group="adjusters", title="Check the policy")
        ask(Review, group="adjusters", title="Assess")

    kit, run, _ = opened(before)
    run.pause()
    run.rewind(fetch)
    migrate(kit, after)
    run.resume()
    assert work(kit) == [EMPTY]
    kit.answer(Review("covered"))
    assert work(kit) == [KEPT]


@workflow
def in_turn(verb: str) -> None:
    for item in fetch():
        ask(Review, group="adjusters", title=f"{verb} the {item}")


@workflow
def in_rounds(verb: str) -> None:
    fetch()
    while True:
        ask(Review, group="adjusters", title=verb)


@pytest.mark.parametrize("flow", [in_turn, in_rounds])
@pytest.mark.parametrize("verb", ["Assess", "Check"])
def test_work_waits_for_its_round(flow, verb):
    kit = Cluster(flow)
    run = kit.start(flow, "Assess")
    kit.answer(Review("first"))
    work_on(kit, kit.forms()[0])
    run.set("", ["stale:review"], verb=verb)
    run.rewind(fetch, accept=["discard:review"])
    for expected in (EMPTY, KEPT, EMPTY):
        assert work(kit) == [expected]
        kit.answer(Review("done"), "ada")


def at_once(verb="Assess", order=1):
    @workflow(name="settle")
    def settle() -> None:
        for item in parallel(fetch()[::order]):
            ask(Review, group="adjusters", title=f"{verb} the {item}")

    return settle


@pytest.mark.parametrize("flow", [in_turn, at_once()])
def test_work_does_not_pass_to_another_item_in_its_place(flow):
    kit, run, _ = opened(flow, *["Assess"] * (flow is in_turn))
    kit.replace(fetch, lambda: ["wall"])
    run.rewind(fetch)
    assert work(kit) == [EMPTY]


@pytest.mark.parametrize(("order", "expected"), [(1, [EMPTY, EMPTY, KEPT]), (-1, [EMPTY] * 3)])
def test_a_corrected_title_keeps_the_work_with_its_item(order, expected):
    kit = Cluster(flow := at_once())
    kit.start(flow)
    work_on(kit, titled(kit, "Assess the door"))
    migrate(kit, at_once("Check", order))
    assert work(kit) == expected


def test_equal_forms_in_branches_keep_their_own_work():
    @workflow
    def nested() -> None:
        fetch()
        for _ in parallel(range(2)):
            first(lambda: ask(Review, group="adjusters"), lambda: ask(Review, group="adjusters"))

    kit = Cluster(nested)
    run = kit.start(nested)
    work_on(kit, kit.forms()[2])
    before = work(kit)
    run.rewind(fetch)
    assert work(kit) == before and before.count(KEPT) == 1


def test_the_next_round_after_a_timeout_starts_empty_in_a_repaired_run():
    @workflow
    def repeated(amount: int) -> None:
        while True:
            try:
                ask(Review, group="adjusters", deadline=HOUR)
            except TimeoutError:
                sleep(HOUR)

    kit, run, _ = opened(repeated, 1)
    kit.skip(HOUR)
    run.set(amount=2)
    for _ in range(3):
        kit.skip(HOUR)
        assert work(kit) == [EMPTY]
        kit.skip(HOUR)


@workflow
def racing() -> None:
    while True:
        first(lambda: ask(Review, group="adjusters"), lambda: sleep(HOUR))


@workflow
def restarting() -> None:
    try:
        ask(Review, group="adjusters", deadline=HOUR)
    except TimeoutError:
        restart()


@pytest.mark.parametrize("flow", [racing, restarting])
def test_a_question_that_the_code_asks_again_starts_empty(flow):
    kit, _, old = opened(flow)
    kit.skip(HOUR)
    assert work(kit) == [EMPTY] and kit.forms()[0].id != old.id


@workflow
def assess(item: str) -> str:
    return ask(Review, group="adjusters").note


@workflow
def assess_all(items: list[str]) -> list[str]:
    return [assess(item) for item in parallel(items)]


def test_a_rewind_of_the_parent_keeps_the_work_in_its_children():
    @workflow
    def parent() -> list[str]:
        return assess_all(fetch())

    kit = Cluster(parent)
    run = kit.start(parent)
    old = work_on(kit, kit.forms()[1])
    for _ in range(2):
        run.rewind(fetch, compensate=True)
        assert sorted(work(kit), key=KEPT.__eq__) == [EMPTY, EMPTY, KEPT]
    assert kit.form(old.id).run != old.run
    kit.answer({}, "ada", id=old.id)
    for _ in range(2):
        kit.answer(Review("other"))
    assert run.result == ["other", DRAFT["note"], "other"]


@workflow(deadline=HOUR)
def hurried(item: str) -> str:
    return ask(Review, group="adjusters", show=item).note


@workflow
def patient(item: str) -> str:
    try:
        return ask(Review, group="adjusters", show=item, deadline=HOUR).note
    except TimeoutError:
        return "late"


@workflow
def delegating(item: str) -> str:
    return hurried(item)


@pytest.mark.parametrize("child", [hurried, patient, delegating])
def test_a_rewind_of_the_parent_keeps_the_work_on_a_form_that_its_child_has_closed(child):
    @workflow
    def parent() -> None:
        fetch()
        child("roof")
        sleep(24 * HOUR)

    kit, run, old = opened(parent)
    for _ in range(2):
        kit.skip(2 * HOUR)
        run.rewind(fetch)
        assert work(kit) == [KEPT] and kit.form(old.id).status == "open"


def test_the_next_child_starts_empty():
    @workflow
    def parent() -> None:
        patient("roof")
        while True:
            patient("roof")

    kit, _, _ = opened(parent)
    for _ in range(2):
        kit.skip(HOUR)
        assert work(kit) == [EMPTY]
        work_on(kit, kit.forms()[0])


def test_the_closed_forms_of_dropped_children_leave_nothing_in_their_parent():
    @workflow(keep_steps=10)
    def parent() -> None:
        for number in range(100):
            patient(str(number))

    kit = Cluster(parent)
    run = kit.start(parent)
    kit.skip(20 * HOUR)
    rows = keys.wf_run("default", run.id) + keys.PART_CLOSED_FORM
    assert 0 < len(list(kit.engine.view.scan(rows, keys.after(rows)))) <= 5


def voting(title):
    @workflow(name="settle")
    def settle() -> list[str]:
        fetch()
        return [vote.value.note for vote in ask.several(Review, group="board", count=3, title=title)]

    return settle


@pytest.mark.parametrize("repair", ["rewind", "migration"])
def test_each_voter_keeps_her_seat_and_her_draft(repair):
    kit = Cluster(flow := voting("Aprove"))
    run = kit.start(flow)
    seat = kit.forms()[0]
    for user in ("ada", "bob"):
        kit.save_form(seat.id, {"note": f"by {user}"}, user=user)
    kit.comment_on_form(seat.id, "the plumber confirms it", user="ada")
    before = work(kit)
    if repair == "rewind":
        run.rewind(fetch)
    else:
        migrate(kit, voting("Approve"))
        with pytest.raises(FailedPrecondition, match="has another title or other notes"):
            kit.answer(Review("yes"), "cy", id=seat.id)
    assert work(kit) == before
    for user, answer in (("bob", {}), ("cy", {"note": "by cy"}), ("ada", {})):
        kit.answer(answer, user, id=kit.form(seat.id).id)
    assert run.result == ["by bob", "by cy", "by ada"]


@pytest.mark.parametrize("repair", ["rewind", "migration"])
def test_a_vote_keeps_its_comments_and_its_link_if_its_first_seat_has_answered(repair):
    kit = Cluster(flow := voting("Aprove"))
    run = kit.start(flow)
    vote = kit.forms()[0]
    kit.comment_on_form(vote.id, "the plumber confirms it", user="ada")
    kit.answer(Review("by bob"), "bob", id=vote.id)
    kit.save_form(vote.id, DRAFT, user="ada")
    if repair == "rewind":
        for _ in range(2):
            run.rewind(fetch, accept=["discard:review"])
    else:
        migrate(kit, voting("Approve"))
    own = kit.form(vote.id, user="ada")
    assert (own.status, own.user, own.values, len(own.comments)) == ("open", *KEPT)
    assert kit.form(vote.id, user="cy").values == {}
    request = GetFormRequest(user_task_run_id=FormId.parse(vote.id).task)
    assert kit.engine.get("GetForm", request, Form).user_task_run.results["note"].str == "by bob"
    for user, answer in [("bob", Review("by bob"))] * (repair == "rewind") + [("ada", {}), ("cy", Review("by cy"))]:
        kit.answer(answer, user, id=own.id)
    assert run.result == ["by bob", DRAFT["note"], "by cy"]


def failing(title):
    @workflow(name="settle")
    def settle() -> None:
        with parallel():
            ask(Review, group="adjusters", title=title)
            later()

    return settle


def later():
    sleep(HOUR)
    score()


def test_a_rescue_after_a_corrected_title_keeps_the_work():
    kit, run, _ = opened(failing("Asess"), retries=False)
    kit.skip(2 * HOUR)
    kit.replace(score, lambda: 1)
    kit.deploy(failing("Assess"))
    run.migrate(accept=["arguments:review"])
    run.rescue()
    assert work(kit) == [KEPT] and kit.forms()[0].title == "Assess"


def test_a_form_that_was_closed_before_the_upgrade_keeps_its_work():
    kit, run, _ = opened(failing("Assess"), retries=False)
    kit.engine.view.put(version.KEY, keys.number(7))
    kit.skip(2 * HOUR)
    kit.engine.call("konik.RaiseVersion", RaiseVersion(version=8))
    kit.replace(score, lambda: 1)
    run.rescue()
    assert work(kit) == [KEPT]
