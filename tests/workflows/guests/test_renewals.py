"""A guest has a working link, or one is on its way, or the run is an incident."""

from unittest.mock import Mock

import pytest

from konik.sdk import Assignment, ask, parallel, reminder, task, workflow
from konik.statemachine import limits, version
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version
from tests.workflows.guests.harness import ADDRESS, DAY, Supplier, mail, mails, onboard

MINUTE = DAY / 1440


@task
def tell_buyer(form: Assignment) -> None: ...


@task(retries=1000)
def mail_patiently(form: Assignment) -> None: ...


@workflow
def tender(days: int) -> str:
    later = reminder(20 * DAY, tell_buyer)
    return ask(Supplier, guest=ADDRESS, notify=mail, reminders=[later], deadline=days * DAY).name


def with_failed_mail():
    kit = Cluster(tender)
    server = Mock(side_effect=ConnectionError("to https://example.com/guest/#link"))
    kit.replace(mail, server)
    run = kit.start(tender, 60)
    kit.skip(DAY)
    return kit, run, server


@pytest.mark.parametrize(("days", "links"), [(30, 1), (31, 2), (70, 3)])
def test_the_latest_link_works_until_the_deadline(days, links):
    kit = Cluster(tender)
    run = kit.start(tender, days)
    kit.skip(days * DAY - MINUTE)
    kit.answer(Supplier("Acme"), link=mails(kit)[-1].url)
    kit.skip(60 * DAY)
    assert (run.result, len(mails(kit)), kit.incidents()) == ("Acme", links, [])


def test_a_reminder_that_has_sent_a_link_postpones_the_renewal():
    kit = Cluster(onboard)
    kit.start(onboard, ADDRESS)
    kit.skip(39 * DAY)
    assert len(mails(kit)) == 2


def test_a_failed_mail_is_an_incident_whose_rescue_sends_a_link():
    kit, run, server = with_failed_mail()
    (incident,) = kit.incidents()
    assert (incident.state, incident.step) == ("stuck", "form supplier")
    assert "ConnectionError" in incident.error and "#link" not in incident.error
    kit.sync_client().rescue_incident(incident)
    kit.skip(DAY)
    (incident,) = kit.incidents()
    server.side_effect = None
    server.return_value = None
    kit.sync_client().rescue_incident(incident)
    assert not kit.incidents()
    kit.answer(Supplier("Acme"), link=mails(kit)[-1].url)
    assert run.result == "Acme"


@pytest.mark.parametrize("end", ["reassigned", "aborted", "terminated", "timed out"])
def test_the_incident_ends_with_the_guests_assignment(end):
    kit, run, _ = with_failed_mail()
    match end:
        case "reassigned":
            kit.assign_form(kit.forms()[0].id, group="buyers", override_claim=True)
        case "aborted":
            kit.abort(run)
        case "terminated":
            kit.terminate(run)
        case _:
            kit.skip(60 * DAY)
    kit.skip(DAY)
    assert "stuck" not in [incident.state for incident in kit.incidents()]


def test_a_failed_reminder_is_no_incident_but_a_failed_renewal_is():
    @workflow
    def reminded() -> None:
        ask(Supplier, guest=ADDRESS, notify=mail, reminders=[reminder(7 * DAY, mail)])

    kit = Cluster(reminded)
    kit.start(reminded)
    kit.skip(DAY)
    kit.replace(mail, Mock(side_effect=ConnectionError))
    kit.skip(28 * DAY)
    assert not kit.incidents()
    kit.skip(2 * DAY)
    assert [incident.state for incident in kit.incidents()] == ["stuck"]


def test_a_mail_that_is_being_retried_is_an_incident_until_it_is_sent():
    @workflow
    def patient() -> None:
        ask(Supplier, guest=ADDRESS, notify=mail_patiently)

    kit = Cluster(patient)
    kit.replace(mail_patiently, Mock(side_effect=ConnectionError))
    kit.start(patient)
    kit.skip(MINUTE)
    (incident,) = kit.incidents()
    assert (incident.state, incident.step) == ("retrying", mail_patiently.name)
    kit.replace(mail_patiently, Mock(return_value=None))
    kit.sync_client().rescue_incident(incident)
    assert not kit.incidents()


def test_a_guest_who_never_answers_gets_a_limited_number_of_links():
    kit = Cluster(tender)
    kit.start(tender, 1000)
    kit.skip(500 * DAY)
    assert len(mails(kit)) == limits.GUEST_LINKS_MAX and "expired" in kit.incidents()[0].error


def test_a_guest_who_has_signed_cannot_answer_the_other_form_so_it_is_an_incident():
    @workflow
    def twice() -> None:
        for _ in parallel(range(2)):
            ask(Supplier, guest=ADDRESS, notify=mail, distinct="signers")

    kit = Cluster(twice)
    kit.start(twice)
    kit.skip(MINUTE)
    kit.answer(Supplier("Acme"), link=mails(kit)[0].url)
    kit.skip(40 * DAY)
    assert len(mails(kit)) == 2 and "distinct" in kit.incidents()[0].error


def test_a_run_of_an_earlier_language_gets_a_new_link_only_after_its_migration():
    with sdk_of_any_version("-earlier"):
        kit = cluster_of_version(version.STUCK_FORMS.version - 1)
        kit.deploy(tender)
        run = kit.start(tender, 60)
    activate(kit, version.KNOWN)
    kit.skip(35 * DAY)
    assert len(mails(kit)) == 1
    kit.deploy(tender)
    assert run.migrate().moved
    kit.skip(MINUTE)
    kit.answer(Supplier("Acme"), link=mails(kit)[-1].url)
    assert run.result == "Acme"
