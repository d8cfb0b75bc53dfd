"""A search finds names as people type them, and says what it has skipped."""

import random
import re
from dataclasses import dataclass
from datetime import timedelta
from unicodedata import normalize
from zlib import crc32

import pytest

from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest, RunWfRequest
from konik.sdk import Masked, Words, sleep, stage, task, to_value, workflow
from konik.statemachine import limits, version
from konik.statemachine.context import Reader
from konik.statemachine.indexing import index_keys, indexes, word_entries
from konik.statemachine.queries.shared.typed_text import TypedText, folded
from konik.statemachine.storage import keys
from konik.statemachine.values.text import latin_ascii, words
from konik.statemachine.values.text.render import index_text
from konik.testing import Cluster
from tests.earlier_versions import activate
from tests.engine import invariants
from tests.engine.workshop import compiled
from tests.security.principals import act_as_reader
from tests.workflows.searches import ids, paged_ids, pages, start

HOUR = timedelta(hours=1)
REPORT = (
    "The water came through the ceiling of Mrs Okafor while nobody was at home, and ruined the piano of Mr Ødegård."
)

TYPED = {
    "Ada Okafor": ["okafor", "OKAF", "okafor ada", "Okafor, A.", "okafor,ada", "adaokafor", "okafor*"],
    "John F. Kennard": ["john kennard", "kennard j", "j.kennard"],
    "Anna Berger-Lindner": ["lindner", "berger lindner", "lindner-berger", "bergerlindner anna", "berger\u2013lindner"],
    "Jean-Luc Moreau": ["jean luc", "luc", "moreau jeanluc"],
    "Nora O'Dowd": ["odowd", "o\u2019dowd nora", "o dowd", "dowd"],
    "Sean OMalley": ["o'malley sean"],
    "Jan van der Meer (Utrecht)": ["vandermeer", "utrecht", "(utrecht) meer"],
    "7 Long Street, 10115 Berlin": ["long street 10115", "street, 10115 berlin", "berlin longstreet"],
    "Søren Kjærby": ["kjaerby", "KJÆRBY soren"],
    "Léa Lebœuf": ["leboeuf", normalize("NFD", "lebœuf léa")],
    "محمّد حسن": ["محمد", "حسن محمد"],
    "Jón Þór Guðnason": ["gudnason", "thor jon"],
    normalize("NFD", "Jörg Müller-Weiß"): ["muller", "weiss müller"],
    "ben.ito@bakery.com": ["ito", "ito@bakery.com", "@bakery.com", "bakery.com ben"],
    "+49 (30) 555\u20110199": ["5550199", "0199"],
    "山田\u3000太郎": ["太郎", "太郎 山田"],
}


@dataclass
class Person:
    first_name: str
    last_name: str
    pin: Masked[str] = "secret"
    note: str = ""


@workflow(retention=HOUR)
def case(customer: str) -> None:
    sleep(HOUR)


@workflow(retention=HOUR)
def member(person: Person) -> None:
    stage("Waiting for documents")
    sleep(HOUR)


@workflow(retention=HOUR)
def family(name: str) -> None:
    case(name)
    name = "other"
    sleep(HOUR)


@workflow(searchable=[Words("report")])
def claim(report: str) -> None:
    pass


@task(retention=HOUR)
def greet(name: str) -> None:
    pass


@task
def pair(first: str, second: str) -> None:
    pass


def visit(wf):
    guest = wf.declare_str("guest").searchable()
    wf.sleep(3600)
    guest.assign("Ben Ito")


@pytest.fixture
def cluster():
    cluster = Cluster(case, member, family, claim, greet, pair)
    cluster.engine.call("PutWfSpec", compiled(visit, "visit"))
    return cluster


def start_visit(cluster, id, guest):
    cluster.engine.call("RunWf", RunWfRequest(wf_spec_name="visit", id=id, variables={"guest": to_value(guest)}))


def values(cluster, text):
    found = cluster.find(text, limit=100)
    assert not found.is_incomplete
    return [run.value for run in found.runs]


def word_keys(cluster):
    stored = cluster.engine.view.scan(keys.INDEX, keys.after(keys.INDEX))
    letters = indexes.INPUT_WORDS, indexes.VARIABLE_WORDS, indexes.CHILD_IDS
    return [key for key, _ in stored if index_keys.letter(key) in letters]


@pytest.mark.parametrize("kind", ["input", "argument", "variable"])
def test_a_name_is_found_as_people_type_it_and_shown_whole(cluster, kind):
    for number, name in enumerate(TYPED):
        if kind == "variable":
            start_visit(cluster, f"r{number}", name)
        else:
            cluster.start((case if kind == "input" else greet).options(id=f"r{number}"), name)
    found = {text: values(cluster, text) for texts in TYPED.values() for text in texts}
    assert found == {text: [name] for name, texts in TYPED.items() for text in texts}
    assert [values(cluster, text) for text in ("kafor", "ada kennard", "com")] == [[], [], []]


def test_the_words_can_be_in_several_inputs_but_not_in_a_masked_one(cluster):
    start(cluster, "r1", member, Person("Ada Maria", "Okafor", "top hunter", REPORT))
    assert values(cluster, "okafor maria ada") == ["Ada Maria"]
    assert values(cluster, "piano") == [REPORT]
    assert ids(cluster, "documents ada") == ["r1"]
    assert values(cluster, "hunter") == values(cluster, "ada hunter") == []
    assert not any(b"hunter" in key for key in word_keys(cluster))


def test_a_last_word_ranks_as_equal_and_another_order_comes_last(cluster):
    for number, name in enumerate(["Ada Okafor", "Okafor, Ada", "Dr Ada Okaforo", "Dr Ada Okafor", "Ada B. Okafor"]):
        start(cluster, f"r{number}", case, name)
    assert paged_ids(cluster, "ada okafor") == ["r3", "r0", "r2", "r4", "r1"]


def test_a_child_is_found_by_the_id_that_its_parent_shows(cluster):
    start(cluster, "r1", family, "Ada")
    child = ids(cluster, "ada", workflow=case)[0]
    own = child.removeprefix("r1_")
    assert [(run.id, run.source, run.value) for run in cluster.find(own).runs] == [(child, "id", own)]
    assert ids(cluster, own[:8].upper()) == [child]
    assert ids(cluster, own, workflow=family) == []


def test_a_long_text_is_found_by_any_word_even_after_the_run_has_replaced_it(cluster):
    start(cluster, "r1", family, REPORT)
    start_visit(cluster, "r2", REPORT)
    start(cluster, "r3", greet, REPORT)
    for text in "water", "okafor", "odegard", "piano the", "ruined the piano":
        assert values(cluster, text) == [REPORT] * 4
    cluster.skip(HOUR)
    assert [(run.id, run.value) for run in cluster.find("odegard", workflow=family).runs] == [("r1", REPORT)]


def test_a_search_says_that_it_has_not_read_the_long_texts_of_older_runs(cluster, monkeypatch):
    monkeypatch.setattr(limits, "FIND_LONG_TEXTS_MAX", 2)
    start(cluster, "words", claim, REPORT)
    for id in "r1", "r2", "r3":
        start(cluster, id, case, REPORT)
    found = cluster.find("piano")
    assert [run.id for run in found.runs] == ["r3", "r2"]
    assert found.is_incomplete and "Long texts" in found.reasons[0]
    assert sorted(ids(cluster, "the water")) == ["r1", "r2", "r3", "words"]
    assert [(run.id, run.value) for run in cluster.find("ceiling").runs][0] == ("words", REPORT)


def test_the_long_texts_of_one_workflow_have_a_limit_and_hide_no_match_of_another(cluster, monkeypatch):
    monkeypatch.setattr(limits, "FIND_LONG_TEXTS_WORK_MAX", 400)
    start(cluster, "other", greet, REPORT)
    for id, end in ("oldest", "piano"), ("r1", "violin"), ("r2", "violin"), ("r3", "violin"), ("latest", "piano"):
        start(cluster, id, case, "word " * 2_000 + end)
    found = cluster.find("piano")
    assert [run.id for run in found.runs] == ["latest", "other"]
    assert found.is_incomplete and "Choose their workflow" in found.reasons[0]
    assert ids(cluster, "piano", workflow=case) == ["latest", "oldest"]


def test_a_uuid_is_one_word_wherever_it_stands():
    text = "see 123e4567-e89b-12d3-a456-426614174000zebra, ada@example.com"
    found = [
        word for word in ("123e4567e89b", "e89b", "zebra", "com", "example.com") if TypedText(word).matches([text])
    ]
    assert found == ["123e4567e89b", "zebra", "example.com"]


def test_words_beyond_the_limit_of_entries_are_read_by_the_search(cluster):
    letters = " ".join("abcdefghijklmnopqrstuvwx")
    start(cluster, "r1", member, Person(letters, letters[::-1] + " Okafor"))
    assert len(word_keys(cluster)) == limits.WORD_ENTRIES_MAX + 1  # One lists the run for reading.
    assert ids(cluster, "okafor") == ["r1"]


@pytest.mark.slow
def test_the_cost_follows_the_rarest_word_in_either_order(cluster, monkeypatch):
    reads = []
    scan = Reader.scan
    first = Reader.first
    monkeypatch.setattr(Reader, "scan", lambda *range: (reads.append(1) or pair for pair in scan(*range)))
    monkeypatch.setattr(Reader, "first", lambda *range: reads.append(1) or first(*range))
    start(cluster, "rare", greet, "Ada B. Okafor")
    costs = []
    for numbers in range(100, 140), range(140, 220):
        for number in numbers:
            cluster.start(greet.options(id=f"r{number}"), f"Ada Miller {number}")
        reads.clear()
        assert ids(cluster, "ada okafor") == ids(cluster, "okafor ada") == ["rare"]
        costs.append(len(reads))
    assert costs[0] == costs[1]

    monkeypatch.setattr(limits, "FIND_ENTRIES_MAX", 100)
    found = cluster.find("miller ada", limit=200)
    assert found.is_incomplete and "too many" in found.reasons[0] and found.runs
    assert values(cluster, "okafor ada") == ["Ada B. Okafor"]


def test_neither_results_nor_bookmarks_show_the_words_of_a_forbidden_run(cluster):
    for number in range(3):
        start(cluster, f"r{number}", case, "Ada B. Okafor")
        start(cluster, f"secret{number}", greet, "Ada Okafor secret")
        start(cluster, f"secret-{number}", greet, REPORT)
    act_as_reader(cluster, name="case")
    for text in "okafor", "okafor ada":
        assert paged_ids(cluster, text) == ["r2", "r1", "r0"]
        assert not any(b"secret" in page.SerializeToString() for page in pages(cluster, text))


def test_entries_follow_a_variable_and_go_with_their_run(cluster):
    start(cluster, "r1", family, "Ada Okafor")
    start(cluster, "r2", member, Person("Ada", "B. Okafor", note=REPORT))
    start(cluster, "r3", greet, "Ada Okafor")
    start_visit(cluster, "r4", "Ada Okafor")
    invariants.check_indexes(cluster.engine.view)
    cluster.skip(5 * HOUR)
    assert (ids(cluster, "okafor"), ids(cluster, "ito")) == ([], ["r4"])
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id={"id": "r4"}))
    assert word_keys(cluster) == []


def test_stored_runs_are_indexed_after_an_upgrade_and_a_search_says_so_until_then(cluster, monkeypatch):
    monkeypatch.setattr(limits, "INDEXED_LOOKUPS_PER_BATCH", 1)
    activate(cluster, version.INDEXED_WORDS.version - 1)
    start(cluster, "r1", family, "Ada Okafor")
    start_visit(cluster, "r2", "Ada Okafor")
    child = ids(cluster, "ada", workflow=case)[0]
    assert word_keys(cluster) == []
    assert cluster.find("okafor").is_incomplete
    cluster.engine.call("konik.RaiseVersion", RaiseVersion(version=version.INDEXED_WORDS.version))
    assert "upgrade" in cluster.find("okafor").reasons[0]
    cluster.skip(timedelta(minutes=1))
    assert values(cluster, "okafor") == ["Ada Okafor"] * 3
    assert ids(cluster, child.removeprefix("r1_")) == [child]
    invariants.check_indexes(cluster.engine.view)


@pytest.mark.slow
def test_the_index_finds_what_reading_every_run_finds(cluster):
    chance = random.Random(1)
    syllables = ["a", "A", "æ", "e", "e\u0301", "ß", "s", "ss" * 12, ".de", "7", " ", " ", "-", "'", "\0"]

    def text(most):
        return "".join(chance.choices(syllables, k=chance.randint(1, most)))

    stored = {f"r{number}": (text(8), text(20)) for number in range(60)}
    for id, names in stored.items():
        cluster.start(pair.options(id=id), *names)
    for typed in filter(folded, (text(6) for _ in range(150))):
        expected = {id for id, names in stored.items() if TypedText(typed).matches(names)}
        assert set(paged_ids(cluster, typed, 25)) == expected, typed


def test_the_stored_entries_never_change():
    uuid = "123e4567-e89b-12d3-a456-426614174000"
    texts = ["Anna Berger-Lindner", "a.berger-lindner@example.org", "lindner", "b@mail.example.com", f"(of) {uuid}"]
    entries = word_entries.of([*texts, "1 Long Street, Rye", index_text(to_value(REPORT))])
    assert sorted(entries) == [
        word_entries.MORE_WORDS,
        *(uuid, "Berger-Lindner", "Long Street", "Rye", "Street"),
        *("com", "example.com", "example.org", "mail.example.com"),
    ]
    separators = "".join(re.findall(f"[{words.SEPARATORS}]", "".join(map(chr, range(0x20000)))))
    assert crc32(separators.encode()) == 1816516262


def test_what_cldr_reads_as_punctuation_separates_words():
    assert words.split(latin_ascii.SPELLINGS[""]) == []
