"""The lists of an inbox, and the client's methods on a form."""

import json
from contextlib import nullcontext
from datetime import timedelta
from decimal import Decimal
from unittest.mock import Mock

import pytest

from konik.api.pb.forms_pb2 import FormList, ListFormsRequest
from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.user_task_pb2 import DeleteUserTaskRunCommentRequest, EditUserTaskRunCommentRequest
from konik.cluster.callers.watches import ReadTracker
from konik.sdk import FailedPrecondition, InvalidArgument, NotFound, PermissionDenied
from konik.sdk.client.open_forms import FormId
from konik.statemachine import limits
from konik.statemachine.indexing import index_keys, indexes
from konik.statemachine.storage import keys
from konik.testing.engine import MemoryView
from tests.earlier_versions import cluster_of_version
from tests.workflows.inboxes import (
    KEYS,
    TERMS,
    Card,
    Part,
    Vote,
    Wallet,
    agree,
    bank,
    dated,
    grant,
    login,
    opened,
    runs,
    undated,
    vote,
    wallet,
)


@pytest.fixture(scope="module")
def office():
    """Its tests change no form."""
    cluster = bank(vote, undated, agree)
    cluster.start(undated.options(id="undated"))
    cluster.skip(timedelta(seconds=1))
    cluster.start(agree.options(id="terms"), TERMS)
    opened(cluster, "late", 9)
    opened(cluster, "slash", 2, "/credit")
    opened(cluster, "foreign", 1, "/eu/credit")
    opened(cluster, "claimed", 4, user="carol")
    opened(cluster, "direct", 3, None, "carol")
    opened(cluster, "colleague", 5, user="dave")
    return cluster


@pytest.mark.parametrize(
    ("group", "listed"),
    [
        (None, "undated foreign late slash terms claimed colleague direct"),
        ("credit", "undated late terms claimed colleague"),
        ("/credit", "slash"),
        ("", ""),
    ],
)
def test_the_forms_of_a_group_have_its_exact_name_and_the_oldest_comes_first(office, group, listed):
    assert " ".join(form.run for form in office.forms(group=group)) == listed


def test_listing_the_forms_of_a_group_makes_no_call_for_each(monkeypatch):
    cluster = bank(vote)
    for number in range(20):
        opened(cluster, f"loan-{number}", group="/")
    query = Mock(wraps=cluster.engine.machine.query)
    monkeypatch.setattr(cluster.engine.machine, "query", query)
    assert len(cluster.forms(group="/")) == 20
    assert query.call_count <= 3


@pytest.mark.parametrize("acl", [("ANSWER", ""), ("READ", "vote")])
def test_a_caller_that_may_read_only_some_forms_gets_no_partial_list(acl):
    cluster = bank(vote)
    grant(cluster, "sam", acl)
    with login(cluster, "sam"), pytest.raises(PermissionDenied):
        cluster.forms(group="credit")


def test_a_person_sees_their_own_boxes_with_the_most_urgent_form_first(office):
    with login(office, "carol"):
        assert runs(office, "mine") == "direct claimed"
        assert runs(office, "groups") == "slash late undated terms"
        assert runs(office) == "slash direct claimed colleague late undated terms"
        assert [office.inbox(box, limit=0).count for box in ("mine", "groups", "open", "answered")] == [2, 4, 7, 0]


def test_a_person_cannot_read_the_forms_of_others(office):
    (foreign,), (own,) = office.forms("foreign"), office.forms("direct")
    with login(office, "carol"):
        for read in (
            lambda: office.inbox("mine", user="dave"),
            lambda: office.inbox("groups", groups=["credit", "eu/credit"]),
            lambda: office.form(foreign.id),
            lambda: office.form(own.id, user="dave"),
        ):
            with pytest.raises(PermissionDenied):
                read()


def test_a_reader_sees_all_forms_or_those_of_a_user_and_groups(office):
    assert office.inbox().count == 8
    assert runs(office, user="dave", groups=["eu/credit"]) == "foreign colleague"
    assert runs(office, "groups", groups=["/credit", "credit"]) == "slash late undated terms"
    assert runs(office, groups=[]) == runs(office, "groups") == ""


def test_acls_for_single_names_limit_the_rows_and_the_count(office):
    grant(office, "nina", ("ANSWER", "terms"))
    grant(office, "otto", ("READ", "terms"), ("ANSWER", "vote"))
    with login(office, "nina", "eu/credit"):
        assert (runs(office), runs(office, name="vote"), office.inbox().count) == ("", "", 0)
    with login(office, "otto", "eu/credit"):
        assert (runs(office), runs(office, name="vote"), office.inbox().count) == ("foreign terms", "foreign", 2)
        assert runs(office, groups=["credit"]) == "terms"


def test_filters_fill_a_page_although_the_cluster_ends_its_own_early(office, monkeypatch):
    monkeypatch.setattr(limits, "FORMS_COUNTED_MAX", 7)
    monkeypatch.setattr("konik.statemachine.queries.shared.pagination.PAGE_RESULTS_MAX", 1)
    page = office.inbox(title="LOAN C")
    assert [each.title for each in page.forms] == ["Loan claimed", "Loan colleague"]
    assert (page.next, page.count, page.is_count_capped) == (None, 7, True)
    for due in page.forms[0].due, page.forms[0].due - office.now:
        assert runs(office, due_before=due) == "foreign slash direct"
    assert runs(office, name="terms") == "terms"


def test_a_title_is_found_by_its_words_in_any_order_and_typed_as_ascii():
    cluster = bank(vote)
    for id, title in {"a": "Loan for Jörg Müller-Kjærby", "b": "Loan for Nora O'Dowd", "c": "王伟的贷款"}.items():
        cluster.start(vote.options(id=id), title, 1, "credit", None)
    typed = {"muller": "a", "kjaerby jorg": "a", "odowd, LOAN": "b", "for loan": "a b", "贷款": "c"}
    typed |= {"nora muller": "", "*": ""}
    assert {text: runs(cluster, title=text) for text in typed} == typed


@pytest.mark.parametrize(("limit", "most"), [("FORMS_COUNTED_MAX", 3), ("PAGE_BYTES_MAX", 1)])
def test_a_count_has_no_form_that_the_box_does_not_list(monkeypatch, limit, most):
    cluster = bank(agree)
    for _ in range(5):
        cluster.start(agree, TERMS)

    def count(user):
        page = cluster.inbox("groups", user=user, groups=["credit"], limit=0)
        return page.count, page.is_count_capped

    assert (count("sam"), count("carol")) == ((0, False), (5, False))
    monkeypatch.setattr(limits, limit, most)
    assert (count("sam"), count("carol")) == ((0, True), (most, True))


def test_wrong_arguments_are_refused(office):
    for error, arguments in (
        (ValueError, {"box": "all"}),
        (ValueError, {"user": ""}),
        (ValueError, {"due_before": TERMS.at.replace(tzinfo=None)}),
        (TypeError, {"groups": "credit"}),
        (InvalidArgument, {"limit": -1}),
        (InvalidArgument, {"after": "?"}),
        (InvalidArgument, {"box": "mine", "after": office.inbox(limit=1).next}),
    ):
        with pytest.raises(error):
            office.inbox(**arguments)


def test_a_row_has_no_values(office):
    (row,) = office.engine.get("ListForms", ListFormsRequest(name="terms"), FormList).results
    assert not (row.initial or row.events or row.HasField("shown"))


def test_a_live_inbox_does_not_wake_for_every_entry(office):
    with login(office, "carol"):
        office.inbox()
        reads = ReadTracker(office.engine.view)
        assert office.engine.machine.query("ListForms", "default", office.engine.principal, b"", reads).body
    assert keys.META not in reads.prefixes


def test_answers_are_listed_the_latest_first_and_expired_forms_nowhere():
    cluster = bank(vote)
    ids = {name: opened(cluster, name) for name in "abcd"}
    for name in "bac":
        cluster.answer(Vote(True), "carol", id=ids[name])
        cluster.skip(timedelta(hours=9))
    with login(cluster, "carol"):
        assert (runs(cluster, "answered"), runs(cluster)) == ("c a b", "")
        assert cluster.inbox("answered").forms[0].answered == cluster.now - timedelta(hours=9)
        assert cluster.form(ids["d"]).status == "cancelled"


def test_a_page_reads_as_much_with_many_forms_as_with_few(monkeypatch):
    monkeypatch.setattr(limits, "FORMS_COUNTED_MAX", 3)
    cluster, reads, first = bank(vote), [], MemoryView.first
    monkeypatch.setattr(MemoryView, "first", lambda *arguments: reads.append(1) or first(*arguments))

    def cost(numbers):
        for number in numbers:
            opened(cluster, f"run-{number}")
        reads.clear()
        with login(cluster, "carol"):
            for filters in ({}, {"name": "terms"}, {"due_before": cluster.now}, {"box": "mine"}):
                cluster.inbox(limit=2, **filters)
        return len(reads)

    assert 0 < cost(range(5)) == cost(range(5, 20))


@pytest.mark.usefixtures("any_version")
def test_earlier_forms_are_listed_at_every_moment_of_an_upgrade(monkeypatch):
    monkeypatch.setattr(limits, "INDEXED_LOOKUPS_PER_BATCH", 2)
    cluster = cluster_of_version(5)
    cluster.deploy(undated, dated)
    ids = {name: cluster.forms(cluster.start(undated.options(id=name)))[0].id for name in "abcde"}
    cluster.answer(Vote(True), "carol", id=ids["a"])
    entries = cluster.engine.view.scan(keys.INDEX, keys.after(keys.INDEX))
    assert indexes.RANKED_FORMS not in {index_keys.letter(key) for key, _ in entries}
    after = cluster.inbox(limit=1).next

    cluster.engine.call("konik.RaiseVersion", RaiseVersion(version=6))
    cluster.claim_form(ids["e"], user="carol")
    cluster.start(dated.options(id="urgent"))
    seen = []
    for _ in range(40):
        seen.append(runs(cluster))
        assert (runs(cluster, "answered", user="carol"), runs(cluster, "mine", user="carol")) == ("a", "e")
        cluster.engine.wait(limits.BACKGROUND_PAUSE_MS / 1000)
    assert list(dict.fromkeys(seen)) == ["b c d e urgent", "urgent b c d e"]
    assert cluster.inbox(after=after).forms[0].run == "c"


def test_a_claim_keeps_the_group_and_only_its_owner_releases_it():
    cluster = bank(vote)
    id, direct = opened(cluster, "a"), opened(cluster, "b", group=None, user="carol")
    with login(cluster, "carol"):
        for _ in range(2):
            cluster.claim_form(id)
    for caller in (login(cluster, "dave"), nullcontext()):
        with caller:
            for action in (cluster.claim_form, cluster.release_form):
                with pytest.raises(FailedPrecondition):
                    action(id, user="dave")
    with login(cluster, "carol"):
        for _ in range(2):
            cluster.release_form(id)
        assert runs(cluster, "groups") == "a"
        with pytest.raises(FailedPrecondition, match="no group"):
            cluster.release_form(direct)
    with pytest.raises(InvalidArgument, match="not authenticated"):
        cluster.claim_form(id)
    cluster.assign_form(direct, group="risk", override_claim=True)
    assert runs(cluster, "groups", groups=["risk"]) == "b"


def test_no_command_reaches_a_form_with_another_time(office):
    id = str(FormId.parse(office.forms("late")[0].id)._replace(scheduled_ms=1))
    for action, *arguments in (
        (office.form,),
        (office.claim_form,),
        (office.release_form,),
        (office.assign_form,),
        (office.save_form, {}),
        (office.comment_on_form, "text"),
    ):
        with pytest.raises(NotFound):
            action(id, *arguments, user="carol")


def test_the_values_of_a_form_travel_through_json_unchanged():
    cluster = bank(agree)
    run = cluster.start(agree, TERMS)
    id = cluster.forms()[0].id
    assert "sam is excluded" in cluster.form(id, user="sam").refusal
    with login(cluster, "carol"):
        form = cluster.form(id)
        assert (form.shown, form.shown_schema["title"], form.refusal) == ({"price": "1"}, "Part", None)
        assert list(form.values) == list(form.schema["properties"])
        cluster.sync_client().answer(form.run, json.loads(json.dumps(form.values)), id=id)
        form = cluster.form(id)
    assert (run.result, form.status, form.user, form.caller) == (TERMS, "answered", "carol", "carol")


def test_a_dict_takes_python_values_and_its_mistakes_are_listed():
    cluster = bank(agree)
    run, price = cluster.start(agree, TERMS), Decimal("12345678901234567.89")
    id, given = cluster.forms()[0].id, vars(TERMS) | {"rate": 2, "parts": [{"price": price}]}
    with pytest.raises(InvalidArgument) as refused:
        cluster.answer(given | {"amount": "1,000", "at": "2030-01-02T10:00", "stamp": "?"}, id=id)
    assert set(refused.value.fields) == {"/amount", "/at", "/stamp"}
    with pytest.raises(InvalidArgument, match="no field 'amuont'"):
        cluster.save_form(id, {"amuont": "1"}, user="carol")
    cluster.answer(given, id=id)
    assert (run.result.rate, run.result.parts) == (2.0, [Part(price)])


def test_a_person_can_clear_a_saved_field_with_a_record():
    cluster = bank(agree)
    run = cluster.start(agree, TERMS)
    id = cluster.forms()[0].id
    with login(cluster, "carol"):
        cluster.save_form(id, {"remark": "unsure", "amount": "3"})
        form = cluster.form(id)
        assert (form.values["amount"], form.initial["amount"], form.values["day"]) == ("3", "10.50", "2030-01-02")
        cluster.sync_client().answer(form.run, TERMS, id=id)
    assert run.result == TERMS


def test_a_dict_sends_no_plain_data_for_a_sealed_part(monkeypatch):
    monkeypatch.setenv("KONIK_SEALING_KEYS", KEYS)
    cluster = bank(wallet)
    id = cluster.forms(cluster.start(wallet))[0].id
    entries = cluster.engine.index
    for plain in ({"pin": "1"}, {"pin": {"$sealed": "1"}}, *({"cards": [x]} for x in ({"number": "1"}, {"n": 1}, "1"))):
        with pytest.raises(InvalidArgument, match="Stored or Sealed"):
            cluster.save_form(id, plain, user="carol")
    assert cluster.engine.index == entries
    cluster.save_form(id, Wallet("1", [Card("2")]), user="carol")
    cluster.answer(cluster.form(id).values, id=id)


def test_comments_are_shown_as_they_were_last_edited():
    cluster = bank(vote)
    id = opened(cluster, "a")
    about = {"user_task_run_id": FormId.parse(id).task, "user_id": "carol"}
    with cluster.called_by("portal"):
        for text in "abc":
            cluster.comment_on_form(id, text, user="carol")
        cluster.engine.call(
            "EditUserTaskRunComment", EditUserTaskRunCommentRequest(user_comment_id=1, comment="A", **about)
        )
        cluster.engine.call("DeleteUserTaskRunComment", DeleteUserTaskRunCommentRequest(user_comment_id=2, **about))
    assert [(x.user, x.caller, x.text) for x in cluster.form(id).comments] == [("carol", "portal", x) for x in "Ac"]
