"""Staff send a guest's link again, or to another address."""

import pytest

from konik.sdk import FailedPrecondition, InvalidArgument, PermissionDenied, ask, configure_values, workflow
from konik.statemachine import limits
from konik.statemachine.entry import Accepted
from konik.statemachine.security import audit
from konik.statemachine.security.identity import CallerIdentity
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.guests.harness import (
    ADDRESS,
    DAY,
    Guest,
    PublicGateway,
    Supplier,
    asking,
    kit_with,
    mail,
    mails,
    onboard,
    opened,
    quoted_by_0_8,
)

OTHER = "bob@supplier.example"


def send_to(kit, address):
    kit.assign_form(kit.forms()[0].id, guest=address, override_claim=True)
    return latest_guest(kit)


def latest_guest(kit):
    kit.skip(0 * DAY)
    return Guest(PublicGateway(kit.engine), mails(kit)[-1].url)


def take(kit):
    kit.assign_form(kit.forms()[0].id, user="sam", override_claim=True)


@pytest.mark.parametrize("before", [lambda kit: None, take, lambda kit: kit.skip(40 * DAY)])
@pytest.mark.parametrize(("address", "draft"), [(ADDRESS.upper(), {"name": "Ada", "iban": "*****"}), (OTHER, {})])
def test_a_new_link_ends_the_earlier_one_and_only_the_same_guest_gets_the_draft(before, address, draft):
    kit, run, first = opened()
    first.save(name="Ada", iban="DE89")
    before(kit)
    second = send_to(kit, address)
    assert first.statuses() == {409} and second.draft() == draft
    assert (mails(kit)[-1].user, mails(kit)[-1].group) == (address, None)
    assert second.answer(iban="*****").status == 204
    answered = run.result.user, run.result.caller, run.result.name, run.result.iban
    assert answered == (address, "guest", *(("Ada", "DE89") if draft else ("Acme", "")))


def test_a_guest_does_not_get_the_draft_of_the_staff():
    kit, _, _ = opened()
    take(kit)
    kit.save_form(kit.forms()[0].id, {"name": "Slow payers"}, user="sam")
    assert send_to(kit, ADDRESS).draft() == {}


def test_another_guest_gets_no_earlier_file_and_a_limit_of_their_own(tmp_path):
    configure_values(objects=tmp_path)
    try:
        kit = kit_with(onboard)
        kit.start(onboard, ADDRESS)
        first = Guest(PublicGateway(kit.engine, files=tmp_path), mails(kit)[0].url)
        file = first.upload(b"passport").json
        first.save(scans=[file])
        assert first.download(file).status == 200
        send_to(kit, OTHER)
        second = Guest(first.gateway, mails(kit)[-1].url)
        assert (first.download(file).status, second.download(file).status) == (409, 404)
        assert int(second.read().json["uploadBytesLeft"]) == limits.GUEST_UPLOAD_BYTES_MAX
    finally:
        configure_values()


def test_a_refused_answer_goes_only_to_its_author():
    kit, _, guest = quoted_by_0_8()
    guest.answer(cents=150)
    kit.skip(0 * DAY)
    with pytest.raises(FailedPrecondition, match="refused answer"):
        send_to(kit, OTHER)
    assert send_to(kit, ADDRESS).answer(cents=200).status == 204


def test_a_wrong_assignment_changes_nothing():
    kit, _, guest = opened()
    id = kit.forms()[0].id
    with pytest.raises(FailedPrecondition, match="override_claim"):
        kit.assign_form(id, guest=OTHER)
    with pytest.raises(InvalidArgument, match="no user or group"):
        kit.assign_form(id, guest=OTHER, group="buyers", override_claim=True)
    for address in ("", "a@b.example\nBcc: c@d.example"):
        with pytest.raises(InvalidArgument, match="guest takes an address"):
            send_to(kit, address)
    with pytest.raises(PermissionDenied, match="is excluded"):
        send_to(kit, "Boss@buyer.example")
    assert guest.read().status == 200 and len(mails(kit)) == 1


def test_a_login_that_may_not_answer_cannot_choose_the_guest():
    kit, _, _ = opened()
    with kit.called_by(CallerIdentity("boss@buyer.example", is_login=True).pack()):
        with pytest.raises(PermissionDenied, match="boss@buyer.example is excluded"):
            send_to(kit, OTHER)


def test_distinct_applies_and_a_step_without_a_guest_gets_none():
    @workflow
    def thrice(address: str) -> None:
        ask(Supplier, guest=address, notify=mail, distinct="signers")
        ask(Supplier, guest=OTHER, notify=mail, distinct="signers")
        ask(Supplier, group="buyers", notify=mail)

    kit, _, guest = opened(thrice)
    guest.answer(name="Ada")
    with pytest.raises(PermissionDenied, match="already answered"):
        send_to(kit, ADDRESS)
    latest_guest(kit).answer(name="Bob")
    with pytest.raises(FailedPrecondition, match="guest="):
        send_to(kit, OTHER)


def test_the_history_has_the_address_until_an_erasure_and_the_audit_trail_never(monkeypatch):
    kit, run, _ = opened()
    connect(monkeypatch, kit)
    konik("assign", kit.forms()[0].id, "--guest", OTHER, "--override-claim", "--reason", "a typo")
    assert f"Your details to {OTHER}" in [action.detail for action in run.history().actions]
    latest_guest(kit).answer(name="Bob")
    records = [audit.record(effect) for effect in kit.engine.effects if isinstance(effect, Accepted)]
    (assigned,) = (record for record in records if record.method == "AssignUserTaskRun")
    assert b"supplier.example" not in assigned.SerializeToString()
    run.erase()
    assert b"supplier.example" not in b"".join([*kit.engine.view.pairs, *kit.engine.view.pairs.values()])


# Laws 12 and 19


def test_a_rewind_keeps_the_corrected_address_and_revives_no_link():
    kit, run, first = opened(asking())
    second = send_to(kit, OTHER)
    second.save(name="Bob")
    run.rewind("note")
    assert latest_guest(kit).draft() == second.draft() == {"name": "Bob"} and mails(kit)[-1].user == OTHER
    send_to(kit, OTHER)
    assert first.statuses() == second.statuses() == {409}


def test_a_new_link_ends_those_of_the_forms_before_a_rewind():
    kit, run, first = opened(asking())
    run.rewind("note")
    second = send_to(kit, ADDRESS)
    take(kit)
    run.rewind("note")
    third = send_to(kit, ADDRESS)
    assert first.statuses() == second.statuses() == {409} and third.read().status == 200


def test_a_rewind_does_not_make_a_draft_the_first_guests():
    kit, run, _ = opened(asking())
    send_to(kit, OTHER).save(name="Bob")
    take(kit)
    run.rewind("note")
    assert send_to(kit, ADDRESS).draft() == {}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "address", "draft"),
    [({"notes": "New terms"}, OTHER, {"name": "Bob"}), ({"other": "eve@x.example"}, "eve@x.example", {})],
)
def test_a_migration_keeps_the_corrected_address_unless_the_code_names_another(change, address, draft):
    kit, _, _ = opened(asking())
    corrected = send_to(kit, OTHER)
    corrected.save(name="Bob")
    kit.deploy(asking(**change))
    assert kit.migrate(asking(**change), accept=["again:supplier"]).moved
    assert latest_guest(kit).draft() == draft and [sent.user for sent in mails(kit)] == [ADDRESS, OTHER, address]
    assert corrected.statuses() == {409}
