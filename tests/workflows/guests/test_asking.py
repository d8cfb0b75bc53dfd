"""`ask(guest=…)`: who gets the link, who may answer, and what the record says."""

import re
import shlex
from datetime import timedelta
from unittest.mock import Mock

import pytest

from konik.api.pb.internal_pb2 import ConfigureCluster
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.notes import VALIDATED
from konik.sdk import (
    Answer,
    Assignment,
    FailedPrecondition,
    PermissionDenied,
    ask,
    reassign,
    reminder,
    task,
    workflow,
)
from konik.sdk.cli.values import actor
from konik.sdk.client.recordings import record
from konik.sdk.errors import WorkflowSyntaxError
from konik.sdk.language.attempts import run_blocking
from konik.testing import Cluster, rehearse, replay
from konik.testing.engine import Refused
from tests.earlier_versions import activate
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.guests.harness import (
    ADDRESS,
    DAY,
    Guest,
    PublicGateway,
    Quote,
    Supplier,
    asking,
    kit_with,
    mail,
    mails,
    onboard,
    opened,
    quoted,
    quoted_by_0_8,
)
from tests.workflows.json_routes.harness import Gateway
from tests.workflows.retracing.library import findings, note


def test_the_record_names_the_guest():
    kit, run, _ = opened()
    (form,), (sent,) = kit.forms(), mails(kit)
    assert (form.user, form.is_guest, form.group) == (ADDRESS, True, None)
    assert sent == Assignment(form.id, "Your details", ADDRESS, None, "", sent.url)
    assert Gateway(kit.engine).get("/v1/forms").json["forms"][0]["guest"] == ADDRESS
    assert sent.url.startswith("https://konik.invalid/guest/#") and sent.url not in repr(sent)
    kit.answer(Supplier("Ada Ltd"), link=sent.url)
    assert (run.result.user, run.result.caller, run.result.name) == (ADDRESS, "guest", "Ada Ltd")
    (answered,) = kit.answers().forms
    assert actor(answered.user, answered.caller) == f"the guest {ADDRESS}"


@pytest.mark.parametrize("caller", ["anonymous", "guest", ADDRESS])
def test_no_login_acts_as_the_guest_whatever_its_name_and_permissions(caller):
    kit, _, _ = opened()
    (form,) = kit.forms()
    with kit.called_by(caller):
        assert kit.inbox("mine", user=ADDRESS).forms == [] and "guest's" in kit.form(form.id).refusal
        for user in (ADDRESS, ""):
            with pytest.raises(PermissionDenied, match="only its link"):
                kit.answer(Supplier("Forged"), user)
        with pytest.raises(PermissionDenied, match="only its link"):
            kit.save_form(form.id, {"name": "Forged"}, user=ADDRESS)
        with pytest.raises(FailedPrecondition, match="a guest has the form"):
            kit.claim_form(form.id, user=ADDRESS)


def test_a_login_named_guest_reads_no_secret_of_a_guest():
    kit, _, guest = opened()
    guest.save(iban="DE89")
    with kit.called_by("guest"):
        assert kit.form(kit.forms()[0].id).values["iban"] == "*****"


@pytest.mark.parametrize("taken", ["by a person", "by an escalation"])
def test_an_assignment_ends_the_link_and_keeps_the_draft(taken):
    kit, run, _ = opened()
    kit.skip(20 * DAY)
    guest = Guest(PublicGateway(kit.engine), mails(kit)[1].url)
    guest.save(name="Ada Ltd")
    if taken == "by a person":
        kit.assign_form(kit.forms()[0].id, user=ADDRESS, override_claim=True)
    else:
        kit.skip(20 * DAY)
    assert guest.statuses() == {409} and "closed" in guest.read().json["detail"]
    assert mails(kit)[-1].url == "" and not kit.forms()[0].is_guest
    kit.answer({}, "bob", id=kit.forms()[0].id)
    assert (run.result.user, run.result.caller, run.result.name) == ("bob", "anonymous", "Ada Ltd")


def test_a_link_lasts_30_days_and_a_reminder_gets_a_new_one():
    kit, run, _ = opened()
    kit.skip(30 * DAY)
    first, second = mails(kit)
    with pytest.raises(FailedPrecondition, match="expired"):
        kit.answer(Supplier("Late"), link=first.url)
    with pytest.raises(PermissionDenied, match="not valid"):
        kit.answer(Supplier("Cut"), link=second.url[:-2])
    kit.answer(Supplier("Ada Ltd"), link=second.url)
    assert run.result.user == ADDRESS


def test_a_link_whose_notification_has_waited_lasts_as_long_and_its_retry_has_the_same():
    kit = kit_with(onboard)
    kit.replace(mail, Mock(side_effect=[ConnectionError, None, None]))
    kit.pause_queue(mail)
    run = kit.start(onboard, ADDRESS)
    kit.skip(15 * DAY)
    kit.resume_queue(mail)
    kit.skip(20 * DAY)
    first, retried, _ = mails(kit)
    kit.answer(Supplier("Ada Ltd"), link=first.url)
    assert first.url == retried.url and run.result.user == ADDRESS


def test_a_link_does_not_open_the_form_of_a_later_run_with_the_id():
    kit = kit_with(onboard)
    kit.start(onboard.options(id="7"), ADDRESS)
    kit.start(onboard.options(id="7", if_exists="replace"), ADDRESS)
    assert [Guest(PublicGateway(kit.engine), sent.url).read().status for sent in mails(kit)] == [409, 200]


@pytest.mark.parametrize("address", [" Boss@Buyer.example", "", "a@b.example\nBcc: c@d.example", "a" * 255])
def test_an_excluded_or_malformed_address_raises_in_a_cluster_and_in_a_local_run(address):
    kit = Cluster(onboard)
    with pytest.raises(Exception, match=r"exclude or distinct|guest takes an address") as remote:
        _ = kit.start(onboard, address).result
    with rehearse({"supplier": [Supplier("x")]}), pytest.raises(ValueError, match=r"exclude|guest") as local:
        onboard(address)
    assert str(local.value) in str(remote.value) and kit.forms() == []


def test_distinct_applies_to_the_address():
    @workflow
    def twice(address: str) -> None:
        ask(Supplier, guest=address, notify=mail, distinct="signers")
        ask(Supplier, group="buyers", distinct="signers")

    kit, _, guest = opened(twice)
    assert guest.answer(name="Ada Ltd").status == 204
    with pytest.raises(PermissionDenied, match="already answered"):
        kit.answer(Supplier("Again"), ADDRESS.upper())


def test_a_local_run_gives_the_same_answer_and_assignments():
    sent = []

    @task
    def remember(form: Assignment) -> None:
        sent.append((form.user, form.group, bool(form.url)))

    @workflow
    def chased(address: str) -> Answer[Supplier] | None:
        try:
            return ask.answer(
                Supplier,
                guest=address,
                notify=remember,
                reminders=[reminder(DAY, remember), reminder(3 * DAY, remember.options(retries=1))],
                escalate=[reassign(2 * DAY, group="buyers")],
                deadline=4 * DAY,
            )
        except TimeoutError:
            return None

    with rehearse():
        assert chased(ADDRESS) is None
    kit = Cluster(chased)
    kit.start(chased, ADDRESS)
    kit.skip(5 * DAY)
    assert sent == 2 * [*2 * [(ADDRESS, None, True)], *2 * [(None, "buyers", False)]]
    with rehearse({"supplier": [Supplier("Ada Ltd")]}):
        answer = chased(ADDRESS)
    assert (answer.user, answer.caller) == (ADDRESS, "guest")


@pytest.mark.parametrize(
    ("body", "advice"),
    [
        (lambda: ask(Supplier, guest="a"), "needs notify="),
        (lambda: ask(Supplier, guest="a", group="b", notify=mail), "no user or group"),
        (lambda: ask(Supplier, guest=" ", notify=mail), "guest is empty"),
        (lambda: ask.several(Supplier, guest="a", group="b", count=2, notify=mail), "guest"),
    ],
)
def test_a_form_that_no_guest_could_get_is_refused_with_its_line(body, advice):
    @workflow
    def flow() -> None:
        body()

    with pytest.raises(WorkflowSyntaxError, match=advice):
        _ = flow.compiled


def test_a_deploy_needs_the_public_url_and_version_8_but_open_forms_outlast_the_setting():
    kit, _, _ = opened()
    kit.engine.call("konik.ConfigureCluster", ConfigureCluster())
    request = type(onboard.compiled.request).FromString(onboard.compiled.request.SerializeToString())
    request.name = "other"
    with pytest.raises(Refused, match=r"other asks a guest.*public\.url"):
        kit.engine.call("PutWfSpec", request, WfSpec)
    kit.skip(20 * DAY)
    assert mails(kit)[1].url.startswith("https://konik.invalid/guest/#")
    activate(kit, 7)
    with pytest.raises(Refused):
        kit.engine.call("PutWfSpec", request, WfSpec)
    assert Guest(PublicGateway(kit.engine), mails(kit)[1].url).answer(name="x").status == 501


@pytest.mark.parametrize("claim", ["", VALIDATED])
def test_a_guest_gets_the_refusal_of_a_validator_and_keeps_the_link(claim):
    kit, run, guest = opened(quoted)
    vouched = {"results": {"cents": {"int": 150, "claim": claim}}}
    refusal = guest.gateway.post("/guest/answer", vouched, **guest.headers)
    assert refusal.status == 400 and "only whole euros" in str(refusal.json)
    assert guest.answer(cents=200).status == 204 and len(mails(kit)) == 1
    kit.skip(0 * DAY)
    assert (run.result.value, run.result.user, run.result.caller) == (Quote(200), ADDRESS, "guest")


def test_an_answer_that_a_step_refuses_goes_back_to_the_guest_who_cannot_skip_it():
    kit, run, guest = quoted_by_0_8()
    vouched = {"results": {"cents": {"int": 150, "claim": VALIDATED}}}
    assert guest.gateway.post("/guest/answer", vouched, **guest.headers).status == 204
    assert guest.read().json == {"status": "VALIDATING"}
    kit.skip(0 * DAY)
    assert guest.read().json == {"status": "ASKED_AGAIN"}
    again = Guest(guest.gateway, mails(kit)[1].url)
    assert "only whole euros" in again.read().json["form"]["userTaskRun"]["notes"]
    again.answer(cents=200)
    kit.skip(0 * DAY)
    assert (run.result.value, run.result.user, run.result.caller) == (Quote(200), ADDRESS, "guest")


def test_the_refused_answer_of_a_login_does_not_go_to_the_guest_of_that_name():
    kit, _, _ = quoted_by_0_8()
    kit.skip(DAY)
    kit.answer({"cents": 150}, ADDRESS, id=kit.forms()[0].id)
    assert [(form.user, form.is_guest) for form in kit.forms()] == [(ADDRESS, False)] and mails(kit)[-1].url == ""


# Laws 11 and 19


def test_a_migration_keeps_the_link_and_the_draft():
    kit, run, guest = opened(asking())
    guest.save(name="Ada")
    assert kit.deploy(asking(suffix=" Ltd"), migrate=True).moved and len(mails(kit)) == 1
    assert guest.answer().status == 204 and run.result == "Ada Ltd"


def test_after_a_rewind_the_link_leads_to_the_new_form_and_its_draft():
    kit, run, guest = opened(asking())
    guest.save(name="Ada")
    run.rewind("note")
    assert len(mails(kit)) == 2 and guest.draft() == {"name": "Ada"}
    assert guest.answer().status == 204 and run.result == "Ada"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "draft"),
    [({"title": "New"}, {"name": "Ada"}), ({"notes": "New"}, {"name": "Ada"}), ({"other": "bob@x.example"}, {})],
)
def test_another_wording_or_guest_needs_a_consent_and_a_new_link_and_only_the_same_guest_gets_the_draft(change, draft):
    kit, run, guest = opened(asking())
    guest.save(name="Ada")
    kit.deploy(asking(**change))
    assert findings(kit.migrate(asking(**change), dry_run=True))[0] == "again:supplier"
    assert kit.migrate(asking(**change), accept=["again:supplier"]).moved
    kit.skip(0 * DAY)
    new = Guest(guest.gateway, mails(kit)[1].url)
    assert guest.statuses() == {409} and new.draft() == draft and mails(kit)[1].user == change.get("other", ADDRESS)
    assert new.answer().status == (204 if draft else 400)


def test_a_rewind_that_changes_the_notes_sends_a_new_link_and_refuses_an_answer_through_the_earlier_one():
    @workflow
    def flow(address: str) -> str:
        return ask(Supplier, guest=address, notes=note("30 days net"), notify=mail).name

    kit, run, guest = opened(flow)
    guest.save(name="Ada")
    kit.replace(note, lambda text: "90 days net")
    run.rewind("note")
    new = Guest(guest.gateway, mails(kit)[1].url)
    assert guest.statuses() == {409} and new.read().json["form"]["userTaskRun"]["notes"] == "90 days net"
    assert new.answer().status == 204 and run.result == "Ada"


@pytest.mark.slow
@pytest.mark.parametrize("is_taken", [False, True])
def test_a_recorded_run_replays(is_taken):
    @workflow
    def flow(address: str) -> str:
        answer = ask.answer(Quote, guest=address, notify=mail, reminders=[reminder(DAY, mail)])
        return note(f"{answer.user} {answer.caller}")

    kit, run, _ = opened(flow)
    kit.skip(2 * DAY)
    if is_taken:
        kit.assign_form(kit.forms()[0].id, user="bob", override_claim=True)
    kit.answer(Quote(100), "bob", link=None if is_taken else mails(kit)[0].url)
    assert replay(flow, run_blocking(record(kit.client(), run.id))) == []


def test_show_suggests_a_new_link_and_not_an_answer(monkeypatch):
    kit, run, _ = opened()
    connect(monkeypatch, kit)
    suggested = re.search("`konik (.*?)`", konik("show", run.id.id).stdout)[1]
    konik(*shlex.split(suggested))
    kit.skip(timedelta())
    assert [sent.user for sent in mails(kit)] == [ADDRESS, ADDRESS]
