"""The auditor's list of answered forms, and its export."""

import csv
import io
import json
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime, timedelta
from itertools import product
from typing import Annotated

import pytest

from konik.api.exports import export
from konik.api.exports.csv_file import quoted
from konik.api.inputs.escapes import CONTROL
from konik.api.pb.forms_pb2 import AnswerList, ListAnswersRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import PermissionDenied, Var, ask, task, workflow
from konik.sdk.cli import exports
from konik.statemachine import limits
from konik.statemachine.indexing import index_keys, indexes
from konik.statemachine.machine import Machine
from konik.statemachine.storage import keys, tables
from konik.testing import Cluster
from tests.earlier_versions import cluster_of_version, with_language
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.inboxes import TERMS, Vote, agree, bank, dated, grant, login, undated, vote

TITLE = '=1+1 "Zoë"\x1b[2J'
GIVEN = (
    ("a", undated, (), "Ada", "Ada"),
    ("b", dated, (), "ada", "portal"),
    ("c", agree, (TERMS,), "Strauß", "portal"),
    ("d", undated, (), "adam", "adam"),
    ("007", vote, (TITLE, 1, "credit", None), "bob", "ada"),
)


@dataclass
class Login:
    is_valid: bool
    pin: Annotated[str, Var(masked=True)]


@task
def login_with(is_valid: bool) -> Login:
    return Login(is_valid, "1111" if is_valid else "2222")


@workflow
def verify() -> bool:
    given = ask(Login, group="credit", show=login_with(True), initial=login_with(False))
    return given.is_valid


@workflow
def ignores() -> None:
    ask(Login, group="credit")


def runs(cluster, **filters):
    pages = [cluster.answers(limit=2, **filters)]
    while pages[-1].next:
        pages.append(cluster.answers(limit=2, after=pages[-1].next, **filters))
    return [each.run for page in pages for each in page.forms]


def is_indexed(cluster):
    entries = cluster.engine.view.scan(keys.INDEX, keys.after(keys.INDEX))
    return indexes.ANSWERS in {index_keys.letter(key) for key, _ in entries}


@pytest.fixture(scope="module")
def office():
    """The forms open in the reverse order of their answers, and one stays open."""
    cluster = bank(undated, dated, agree, vote)
    cluster.start(undated)
    ids = {id: cluster.forms(cluster.start(of.options(id=id), *inputs))[0].id for id, of, inputs, *_ in GIVEN[::-1]}
    for id, of, _, user, caller in GIVEN:
        cluster.skip(timedelta(minutes=1))
        with cluster.called_by(caller):
            cluster.answer(replace(TERMS, remark="a\nb") if of is agree else Vote(True), user, id=ids[id])
    return cluster


def test_every_combination_of_filters_selects_its_answers(office):
    times = {each.run: each.answered for each in office.answers().forms}
    tick, least, most = timedelta(microseconds=1), datetime.min.replace(tzinfo=UTC), datetime.max.replace(tzinfo=UTC)
    periods = (None, None), (least, most), (times["b"], times["d"]), (times["b"] + tick, times["d"] + tick)
    users = None, " ADA ", "Portal", "STRAUSS", " "
    for (since, until), user, name in product(periods, users, (None, "undated", "dated")):
        assert runs(office, since=since, until=until, user=user, workflow=name) == [
            id
            for id, of, _, *people in reversed(GIVEN)
            if (since or least) <= times[id] < (until or most) and name in (None, of.name)
            if user is None or user.strip().casefold() in map(str.casefold, people)
        ]


def test_a_filter_reads_no_other_answer(office):
    for filters in ({"user_id": "adam"}, {"wf_spec_name": "agree"}):
        page = office.engine.get("ListAnswers", ListAnswersRequest(limit=1, **filters), AnswerList)
        assert len(page.results) == 1 and not page.HasField("bookmark")


def test_an_answer_has_what_was_shown_proposed_and_answered(office):
    (found,) = office.answers(workflow="agree").forms
    details = asdict(office.form(found.id)) | {"workflow": "agree"}
    assert asdict(found) == {name: details[name] for name in asdict(found)}
    assert (found.shown, found.initial["remark"], found.values["remark"]) == ({"price": "1"}, None, "a\nb")


def test_a_caller_gets_only_the_forms_that_it_may_read(office):
    grant(office, "nora", ("VIEW", "terms"), ("ANSWER", ""))
    with office.called_by("nora"):
        assert (runs(office), runs(office, user="ada"), office.answers(limit=1).next) == (["c"], [], None)
    with login(office, "ada"), pytest.raises(PermissionDenied):
        office.answers()


def listed(flow, answer, language, **replaced):
    """Returns the answer as it is listed if the module has only what that language version records."""
    cluster = Cluster(flow)
    cluster.answer(answer, "ada", id=cluster.forms(cluster.start(flow))[0].id)
    ((key, raw),) = cluster.engine.view.scan(keys.WF_SPEC, keys.after(keys.WF_SPEC))
    spec = tables.WF_SPECS.parse(raw)
    spec.module = json.dumps(json.loads(with_language(spec.module, language)) | replaced)
    cluster.engine.view.put(key, spec.SerializeToString())
    cluster.engine.machine = Machine(cluster.engine.view, print)  # It has cached no plan.
    (found,) = cluster.answers().forms
    return found


@pytest.mark.parametrize(("language", "is_valid"), [(6, True), (4, True), (3, "*****")])
def test_masked_fields_stay_masked_also_in_the_modules_of_earlier_releases(language, is_valid):
    found = listed(verify, Login(True, "3333"), language)
    assert {each["pin"] for each in (found.shown, found.initial, found.values)} == {"*****"}
    assert found.values["is_valid"] == is_valid


@pytest.mark.parametrize(("language", "replaced"), [(6, {}), (4, {}), (4, {"classes": {}}), (3, {})])
def test_an_answer_that_no_code_reads_stays_masked(language, replaced):
    assert listed(ignores, Login(True, "3333"), language, **replaced).values["pin"] == "*****"


@pytest.mark.usefixtures("any_version")
def test_earlier_answers_are_found_after_an_upgrade_and_leave_with_their_runs():
    cluster = cluster_of_version(5)
    cluster.deploy(undated, dated)
    started = {"a": undated, "b": dated, "c": dated}
    ids = {id: cluster.forms(cluster.start(of.options(id=id)))[0].id for id, of in started.items()}
    for id in "ab":
        cluster.answer(Vote(True), "Ada", id=ids[id])
    assert not is_indexed(cluster)
    cluster.engine.call("konik.RaiseVersion", RaiseVersion(version=6))
    for _ in range(10):
        cluster.engine.wait(limits.BACKGROUND_PAUSE_MS / 1000)
    cluster.answer(Vote(True), "ada", id=ids["c"])
    found = cluster.answers(workflow="dated", user="ADA").forms
    assert [(x.run, x.workflow, x.caller) for x in found] == [("c", "dated", "anonymous"), ("b", "dated", None)]
    for id in ids:
        cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=WfRunId(id=id)))
    assert not is_indexed(cluster)


def read(text):
    return next(csv.reader([quoted(text)]))[0]


def test_text_stays_text_in_a_spreadsheet():
    for text in ("=A1", "+49 30", "-1", "@SUM(1)", " =1", "\uff1d1", "007", "9" * 20, "1e5", "TRUE", "dec-12", "'a"):
        assert read(text) == f"'{text}"
    for text in ("Zoë", "loan-17", "Maria: 5000", 'a, "b"\nc; d', "王"):
        assert read(text) == text
    assert read('a;=1\r\n"+2\t@3\r=4') == "a;'=1\n'\"+2\t'@3\\u000d=4"
    assert not CONTROL.search(read("".join(map(chr, range(0x3000)))))
    assert len(read("😀" * 20_000).encode("utf-16-le")) // 2 < 32_767 and "(cut" in read("a" * 32_001)


def test_an_export_has_each_answer_once_and_reports_its_progress(office, monkeypatch, tmp_path):
    connect(monkeypatch, office)
    monkeypatch.setattr(export, "PAGE_ROWS", 2)
    monkeypatch.setattr(exports, "LINE_EVERY_S", 0)
    file, listed = tmp_path / "answers", office.answers().forms
    progress = konik("form", "export", "--to", str(file)).stderr.splitlines()
    assert (progress[0], progress[-1]) == ("2 answers so far", "exported 5 answers")
    assert file.read_bytes().startswith(b"\xef\xbb\xbfanswered,")
    rows = list(csv.DictReader(io.StringIO(file.read_text("utf-8-sig"))))
    assert [each["run"] for each in rows] == ["'007", *"dcba"]
    assert (rows[0]["title"], rows[2]["values.remark"]) == ('\'=1+1 "Zoë"\\u001b[2J', listed[2].values["remark"])

    assert "--force" in konik("form", "export", "--to", str(file), code=1).stderr
    konik("form", "export", "--format", "jsonl", "--to", str(file), "--force")
    for line, form in zip(map(json.loads, file.read_bytes().splitlines()), listed, strict=True):
        assert line | {each: datetime.fromisoformat(line[each]) for each in ("answered", "created")} == asdict(form)
        assert list(line) == list(dict.fromkeys(column.partition(".")[0] for column in rows[0]))


def test_a_generated_id_is_exported_as_it_is():
    id = "01a2d97ce0237c11b5f0a3d2e4c6b798"
    for text in (id, f"{id}_child", f"{id}~0-1~17", "550e8400-e29b-41d4-a716-446655440000"):
        assert read(text) == text
    for text in ("0012", "12e345", "1e-5", "1dec2027", "1-Okt-27", "1jan27 5pm", "2027-01-01T10:00Z", "(5)", "$5"):
        assert read(text) == f"'{text}"


def test_the_suffix_chooses_the_default_format(office, monkeypatch, tmp_path):
    connect(monkeypatch, office)
    for name, options, is_json in ("a.jsonl", (), True), ("b.JSON", (), True), ("c.jsonl", ("--format=csv",), False):
        konik("form", "export", "--to", str(tmp_path / name), *options)
        assert (tmp_path / name).read_bytes().startswith(b"{") == is_json


def test_an_empty_result_says_what_is_searched(office, monkeypatch, tmp_path):
    connect(monkeypatch, office)
    for command, user in product((["answers"], ["export", f"--to={tmp_path}/a", "--force"]), ("ad", "ada")):
        assert ("whole name" in konik("form", *command, "--user", user).stderr) == (user == "ad")


def test_a_bound_is_a_datetime_a_date_or_a_timedelta(office):
    day, recently = office.now.astimezone().date(), timedelta(seconds=90)
    assert runs(office, since=recently) == runs(office, since=day, until=day)[:2] == ["007", "d"]
    assert runs(office, until=recently) == list("cba") and not runs(office, since=day + timedelta(days=1))
    assert office.step_times(dated, since=timedelta(hours=1), until=day).runs == 1
    assert office.inbox(due_before=day).forms == office.inbox(due_before=-recently).forms == []
    for wrong, error in ("7d", TypeError), (-recently, ValueError), (office.now.replace(tzinfo=None), ValueError):
        with pytest.raises(error, match="since"):
            office.answers(since=wrong)


def test_the_command_lists_answers(office, monkeypatch):
    connect(monkeypatch, office)
    printed = konik("form", "answers", "--limit", "3")
    assert all(each in printed.stdout for each in ("Strauß, through portal", "shown: ", "proposed: ", "\\x1b"))
    assert "--limit" in printed.stderr
    assert json.loads(konik("form", "answers", "--user", "BOB", "--json").stdout)["title"] == TITLE
    assert konik("form", "answers", "--since", "2030-01-01").stdout == "no answers\n"
    assert "--user is empty" in konik("form", "answers", "--user", "", code=2).stderr
