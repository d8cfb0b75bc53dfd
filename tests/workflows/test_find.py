"""One search over the ids, inputs and variables of all workflows and jobs."""

from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from konik.api.pb.metadata_requests_pb2 import DeleteWfSpecRequest
from konik.api.pb.overview_pb2 import RunMatchList
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.sdk import Event, InvalidArgument, PermissionDenied, Var, task, workflow
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.indexing.index_keys import bounded_text
from konik.statemachine.queries.shared import skip_scans
from konik.statemachine.queries.shared.skip_scans import is_whole
from konik.statemachine.queries.shared.typed_text import folded
from konik.statemachine.storage import keys
from konik.testing import Cluster
from tests.engine.workshop import compiled
from tests.security.principals import act_as_reader
from tests.workflows.searches import LINK, ids, paged_ids, pages, parcel, start

moved = Event("moved", str)


@dataclass
class Customer:
    name: str
    id: int = 0


@workflow
def loan(customer: Customer) -> None:
    moved.wait("never")


@workflow
def renamed(name: str) -> None:
    name = "other"
    loan(Customer(name))


@task
def mail(name: str, address: str = "") -> None:
    pass


@pytest.fixture
def cluster():
    cluster = Cluster(loan, renamed, mail)
    cluster.engine.call("PutWfSpec", compiled(parcel, "parcel"))
    return cluster


def test_equal_matches_come_first_and_then_the_newest_of_any_workflow(cluster):
    start(cluster, "ada", loan, Customer("Ben"))
    start(cluster, "r1", loan, Customer("ada"))
    start(cluster, "r2", mail, "ADA", "ada@example.com")
    start(cluster, "r3", parcel, "Ada")
    start(cluster, "r4", loan, Customer("Ada"))
    start(cluster, "r5", loan, Customer("ADAM", 4711))
    start(cluster, "ada-2", mail, "Nevada")
    assert [(x.id, x.workflow, x.source, x.field, x.value) for x in cluster.find("ada").runs] == [
        ("ada", "loan", "id", "", "ada"),
        ("r4", "loan", "input", "customer.name", "Ada"),
        ("r3", "parcel", "variable", "address", "Ada"),
        ("r2", "task:mail", "input", "name", "ADA"),
        ("r1", "loan", "input", "customer.name", "ada"),
        ("r5", "loan", "input", "customer.name", "ADAM"),
        ("ada-2", "task:mail", "id", "", "ada-2"),
    ]
    assert paged_ids(cluster, "ada") == ["ada", "r4", "r3", "r2", "r1", "r5", "r2", "ada-2"]
    assert [cluster.find("ada", limit=each).has_more for each in (6, 7)] == [True, False]
    assert (ids(cluster, "ada", workflow=mail), ids(cluster, "47")) == (["r2", "ada-2"], ["r5"])
    for text in " \t", "*":
        with pytest.raises(InvalidArgument, match="no letter or digit"):
            cluster.find(text)


def test_case_accents_and_blanks_do_not_matter(cluster):
    typed = {
        "Straße": "STRASS",
        "GROSS": "groß",
        "İpek": "ipek",
        "Łukasz": "lukasz",
        "Søren": "SOREN",
        "O\u2019Brien": "o'brien",
        "Işık": "IŞIK",  # noqa: RUF001
        "Οδυσσέας": "ΟΔΥΣΣΕΑΣ",
        "Jos\xe9": "jose\u0301",
        "Zoe\u0308 Li": "ZO\xcb L",
        "王伟": "王",
        " Chen  Wei": "\u202achen\xa0wei\n",
        "DE893704": "de89 37",
    }
    for stored in typed:
        cluster.start(mail, stored)
    assert [[x.value for x in cluster.find(text).runs] for text in typed.values()] == [[each] for each in typed]


def test_long_values_and_ids_are_compared_to_their_end(cluster):
    for name in ("ada", "ben"):
        start(cluster, f"loan-{name}", loan, Customer(LINK + name))
        start(cluster, f"parcel-{name}", parcel, LINK + name)
        start(cluster, "x" * 90 + name, renamed, "é" * 30 + name)
    for text in (LINK + "ada", LINK.upper() + "AD"):
        assert ids(cluster, text) == paged_ids(cluster, text) == ["parcel-ada", "loan-ada"]
    assert len(ids(cluster, LINK)) == 4
    parent, child = ids(cluster, "x" * 90 + "ben")
    assert (ids(cluster, "E" * 30 + "B"), ids(cluster, child.upper())) == ([parent], [child])


def test_a_variable_is_found_by_its_current_value(cluster):
    start(cluster, "r1", parcel, "Oslo")
    cluster.skip(timedelta(hours=1))
    assert (ids(cluster, "oslo"), ids(cluster, "lima")) == ([], ["r1"])
    fields = [each.field for text in ("quit", "SEE " + LINK, "hunter") for each in cluster.find(text).runs]
    assert fields == ["sender.town", "notes.link"]


def test_old_versions_are_found_until_their_values_are_masked():
    @workflow(name="login")
    def plain(secret: str) -> None:
        moved.wait("never")

    @workflow(name="login")
    def hidden(secret: Annotated[str, Var(masked=True)]) -> None:
        moved.wait("never")

    cluster = Cluster(plain)
    start(cluster, "r1", plain, "hunter")
    cluster.deploy(hidden)
    start(cluster, "r2", hidden, "hunter")
    assert ids(cluster, "hunt") == ["r1"]
    cluster.migrate(hidden)
    assert pages(cluster, "hunt") == [RunMatchList(unsearched=["login: secret"])]
    inputs = indexes.all_inputs("default")
    assert cluster.engine.view.first(inputs, keys.after(inputs)) is None


def test_the_variables_of_a_deleted_version_are_found(cluster):
    start(cluster, "r1", parcel, "Oslo")
    cluster.skip(timedelta(hours=1))
    cluster.engine.call("PutWfSpec", compiled(lambda wf: parcel(wf) or wf.sleep(1), "parcel"))
    cluster.engine.call("DeleteWfSpec", DeleteWfSpecRequest(id={"name": "parcel"}))
    start(cluster, "r2", parcel, "Lima")
    assert paged_ids(cluster, "lima") == paged_ids(cluster, "li") == ["r2", "r1"]


@pytest.mark.slow
def test_one_page_covers_500_workflows(cluster, monkeypatch):
    for number in range(500):
        cluster.engine.call("PutWfSpec", compiled(parcel, name := f"parcel-{number}"))
        cluster.engine.call("RunWf", RunWfRequest(wf_spec_name=name, id=f"r{number:03}"))
    found = cluster.find("quito", limit=99)
    assert [x.id for x in found.runs] == [f"r{x:03}" for x in range(499, 400, -1)] and not found.is_incomplete
    monkeypatch.setattr(limits, "FIND_SEEKS_MAX", 2_000)
    assert (found := cluster.find("quito")).is_incomplete and found.runs


@pytest.mark.parametrize("names", ({"name": "loan"}, {"prefix": "lo"}))
def test_neither_results_nor_bookmarks_show_a_forbidden_run(cluster, names):
    for number in range(3):
        start(cluster, f"ada-{number}", loan, Customer(f"Ada {number}"))
        start(cluster, f"ada-{number}-secret", mail, f"Ada {number} secret")
    act_as_reader(cluster, **names)
    assert paged_ids(cluster, "ada") == ["ada-0", "ada-1", "ada-2"] * 2
    assert not any(b"secret" in page.SerializeToString() for page in pages(cluster, "ada"))
    with pytest.raises(PermissionDenied):
        cluster.find("ada", workflow=mail)


def test_a_search_continues_after_its_limit_of_work_or_says_that_it_cannot(cluster, monkeypatch):
    for number in range(12):
        start(cluster, f"run-{number:02}", *((mail, "x") if number < 11 else (parcel, "x")))
    monkeypatch.setattr(limits, "FIND_SEEKS_MAX", 8 * limits.FIND_SEEKS_PER_RUN)
    assert len(paged_ids(cluster, "run", 100)) == 12 and not cluster.find("run").is_incomplete
    act_as_reader(cluster, name="parcel")
    assert cluster.find("run").is_incomplete and ids(cluster, "run-1") == ["run-11"]


def test_the_cost_does_not_grow_with_the_runs(cluster, monkeypatch):
    seeks, first, costs = [], Reader.first, []
    monkeypatch.setattr(Reader, "first", lambda *arguments: seeks.append(1) or first(*arguments))
    for numbers in (range(10, 14), range(14, 40)):
        for number in numbers:
            start(cluster, f"run-{number}", mail, f"Ada {number}", f"Aaron {number}")
        seeks.clear()
        assert ids(cluster, "ada", limit=1) == ["run-10"]
        costs.append(len(seeks))
    assert costs[0] == costs[1]


texts = st.builds(
    str.__add__,
    st.sampled_from(("", "", "s" * 42, "ß" * 21)),
    st.text("sSßẞiIİéEe\u0301Σς \0\1王한\U00010400\U00010428", max_size=4),
)


@pytest.mark.slow
@settings(max_examples=300)
@given(st.lists(st.builds(str.__add__, texts, st.sampled_from(("", "", "z" * 30))), min_size=8, max_size=20))
def test_a_skip_scan_finds_what_reading_every_key_finds(values):
    stored = dict(sorted((bounded_text(each), folded(each)) for each in values))

    def seek(prefix, start):
        return next(((key, b"") for key in stored if key >= start), None)

    for wanted in {text[:length] for text in stored.values() if text for length in (1, 2, 4, 43, 45, 50)}:
        found = skip_scans.matching(seek, b"", wanted)
        confirmed = [key for key in found if is_whole(key) or stored[key].startswith(wanted)]
        assert confirmed == [key for key, text in stored.items() if text.startswith(wanted)]
        equal = [key for key, text in stored.items() if text == wanted and is_whole(key)]
        assert list(skip_scans.matching(seek, b"", wanted, equal=True)) == equal


@pytest.mark.parametrize("flow", [loan, "loan"])
def test_a_workflow_is_given_as_its_function_or_its_name(cluster, flow):
    start(cluster, "r1", loan, Customer("Ada"))
    start(cluster, "r2", mail, "Ada")
    assert ids(cluster, "ada", workflow=flow) == ["r1"]
    assert cluster.answers(workflow=flow).forms == []
    assert cluster.step_times(flow).runs == 1


def test_a_misspelt_workflow_is_an_error(cluster):
    with pytest.raises(InvalidArgument, match="laon"):
        cluster.find("ada", workflow="laon")
    with pytest.raises(InvalidArgument, match="laon"):
        cluster.answers(workflow="laon")
