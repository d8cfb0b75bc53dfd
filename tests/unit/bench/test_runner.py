"""The runner of `make benchmark`: its parts and options, rounds, ratios, targets and tables."""

import json
import os
import re
import shlex
from contextlib import asynccontextmanager, nullcontext
from dataclasses import asdict
from io import StringIO
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest
from rich.console import Console
from rich.progress import Progress

from konik.bench import machine
from konik.bench.comparison import tables
from konik.bench.comparison.sampling import Sample, Window
from konik.bench.comparison.tables import Row
from konik.bench.report import Report
from konik.bench.rounds import alternate
from konik.bench.scaling import results as scaling
from konik.sdk.errors import KonikError
from scripts.benchmark import __main__ as runner
from scripts.benchmark import session as sessions
from scripts.benchmark.catalogue import DEFAULT, PARTS
from scripts.benchmark.parts import features, release, sizes, state
from scripts.benchmark.session import PEERS, ROOT, Session
from scripts.benchmark.versions import CHECKOUT

PAGE = sessions.PAGE.read_text()
README = sessions.README.read_text()


@pytest.fixture(autouse=True)
def on_a_disk(monkeypatch):
    monkeypatch.setattr(machine, "file_system", lambda path: "ext4")


@pytest.fixture
def session(tmp_path, monkeypatch):
    """It writes to copies of the manual, and a release needs no git."""
    monkeypatch.setattr(sessions, "README", tmp_path / "README.md")
    monkeypatch.setattr(sessions, "PAGE", tmp_path / "performance.md")
    sessions.PAGE.write_text(PAGE)
    sessions.README.write_text(README)
    monkeypatch.setattr(release, "versions", lambda against: {CHECKOUT: "new", "0.1": "old"})
    return Session(tmp_path, Console(file=StringIO()), writes_manual=True)


def give_samples(session, samples):
    """Replaces the measurement with one sample for each subject."""

    async def given(subjects, *arguments):
        return {name: [sample] for name, sample in zip(subjects, samples, strict=True)}

    session.alternate = given


def missed(session):
    return [re.fullmatch(r": (.*) \(.*", target)[1] for target in session.missed]


def refusal(capsys, arguments):
    with pytest.raises(SystemExit, match="2"):
        runner.parse(arguments.split())
    return capsys.readouterr().err


def test_an_unknown_part_lists_the_parts_with_one_line_each(capsys):
    complaint, *lines = refusal(capsys, "jobs nonsense").splitlines()
    assert "'nonsense'" in complaint and [line[2:].split()[0] for line in lines] == list(PARTS)


def test_without_a_part_the_default_ones_run_and_littlehorse_is_warmed_up_first():
    assert runner.parse([]).parts == list(DEFAULT)
    assert runner.parse(["--littlehorse", "a:1"]).parts == ["warm-up", *DEFAULT]


@pytest.mark.parametrize(
    ("arguments", "cause"),
    [("jobs --copied 1", "only to these parts: disk"), ("--rounds 0", "positive"), ("--seconds soon", "'soon'")],
)
def test_a_wrong_option_is_refused(capsys, arguments, cause):
    assert cause in refusal(capsys, arguments)


def test_the_options_are_the_parameters_of_the_parts():
    assert {option for part in PARTS.values() for option in runner.defaults_of(part)} == runner.OPTIONS.keys()


def test_every_command_in_the_docs_is_accepted():
    pages = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("deploy/*.md")]
    commands = [command for page in pages for command in re.findall(r"`make benchmark ([^`]+)`", page.read_text())]
    assert commands
    for command in commands:
        variables = dict(word.split("=", 1) for word in shlex.split(command))
        runner.parse(f"{variables.get('PART', '')} {variables.get('OPTIONS', '')}".split())


@pytest.mark.parametrize(("count", "code", "message"), [(2, 0, ""), (3, 1, "Missed targets"), (4, 2, "too many")])
def test_the_exit_code_tells_a_missed_target_from_an_error(monkeypatch, tmp_path, capsys, count, code, message):
    async def part(session, rounds=2, count=1):
        """A part."""

        async def sample(size):
            if size > 3:
                raise KonikError("too many")
            return {"size": size}

        samples = await session.alternate({"many": count, "one": 1}, rounds, sample)
        session.compare(samples, [tables.Metric("Size", "size", "{}", at_most=2)])

    monkeypatch.setitem(PARTS, "toy", part)
    assert runner.main(["toy", "--count", str(count), "--directory", str(tmp_path)]) == code
    assert message in capsys.readouterr().err
    if code < 2:
        (row,) = json.loads((tmp_path / "results.json").read_text())["toy"][-1]["rows"]
        assert (row["values"], row["baseline"]) == ([count, count], [1, 1])


@pytest.mark.asyncio
async def test_every_second_round_is_reversed():
    events = []

    @asynccontextmanager
    async def around_round():
        events.append("(")
        yield
        events.append(")")

    async def measure(subject):
        events.append(subject)
        return len(events)

    samples = await alternate("", "abc", 3, measure, Progress(disable=True), around_round)
    assert "".join(events) == "(abc)(cba)(abc)" and samples["a"] == [2, 9, 12]


@pytest.mark.parametrize(
    ("row", "line"),
    [
        (Row("a", "{}", [0.45, 1.2, 4], [1, 3, 2], 1.1), "| a | 0.45 | 1 | 0.45 (0.40–2.00) | ≤ 1.1, met |"),
        (Row("a", "{}", [5], [4], at_least=1.3), "| a | 5 | 4 | 1.25 | ≥ 1.3, **missed** |"),
        (Row("a", "{}", [1], at_most=0), "| a | 1 | ≤ 0, **missed** |"),
        (Row("a", "{}", [1, 9, 2]), "| a | 2 |"),
    ],
)
def test_a_row_shows_the_ratio_within_its_rounds_and_its_target(row, line):
    assert tables.table(PEERS, [row]).splitlines()[2] == line


def test_parts_share_a_table_while_the_conditions_are_equal():
    def written(page, name, ms, conditions):
        return tables.rewritten(page, "peers", tables.table(PEERS, [Row(name, "{} ms", [ms], [88])]), conditions)

    page = written(written(PAGE, "one", 77, "ext4, 2030-01-01"), "other", 55, "ext4, 2030-01-01")
    page = written(page, "one", 44, "ext4, 2030-01-02")
    assert "| other | 55 ms |" in page and "| one | 44 ms | 88 ms |" in page and "| 77 ms |" not in page
    assert "| 55 ms |" not in written(page, "one", 44, "xfs, 2030-01-02")
    with pytest.raises(KonikError, match="benchmark: headline"):
        tables.rewritten("# Performance", "headline", "")


def test_the_manual_changes_only_on_request(session):
    Session(session.directory, session.console).write("peers", PEERS, [Row("a", "{}", [1], [1])])
    assert sessions.PAGE.read_text() == PAGE


@pytest.mark.parametrize("name", ["headline", "saga headline"])
def test_the_readme_repeats_figures_of_the_manual(name):
    headline = README.partition(f"<!-- benchmark: {name} -->")[2].partition("<!-- end -->")[0].strip()
    assert headline and headline in PAGE


STEPS = asdict(Sample(1, 1000, 3, 8, 100)) | {"result_ms": 4}
SAGA = {"orders": 10, "tasks": 70, "servers": 7, "worker": 1, "client": 2}


@pytest.mark.asyncio
@pytest.mark.parametrize(
    ("part", "samples", "target"),
    [
        ("steps", [STEPS | {"cpu_ms_per_task": 1.11}, STEPS], "Server CPU per task"),
        ("steps", [STEPS | {"latency_p50_ms": 3.4}, STEPS], "Latency, p50"),
        ("steps", [STEPS | {"memory_mib": 111}, STEPS], "A node's memory"),
        ("tls", [STEPS, STEPS, STEPS | {"cpu_ms_per_task": 1.16}], "Server CPU per task, with tokens"),
        ("tls", [STEPS, STEPS | {"latency_p50_ms": 3.5}, STEPS], "Latency, p50, with certificates"),
        ("saga", [SAGA | {"servers": 8}, SAGA], "Server CPU per task of the order saga"),
        ("jobs", [{"start": 11.2}, {"start": 10}], "Server CPU per job with its deletion, `start`"),
        ("workers", [{"in a thread": 1.06}, {"in a thread": 1}], "Worker CPU per job in a thread"),
        ("pauses", [{"longest": 12, "a": 12}, {"longest": 10, "a": 1}], "Longest pause at the fuel limit"),
        ("general-path", [{"a retry": 1.06}, {"a retry": 1}], "Instructions on the general path, a retry"),
    ],
)
async def test_each_target_can_be_missed(session, part, samples, target):
    give_samples(session, samples)
    await PARTS[part](session)
    assert missed(session) == [target]


@pytest.mark.asyncio
async def test_more_instructions_or_key_writes_miss_their_targets(session, monkeypatch):
    def counted_node(directory, workload, python):
        async def millions_per_task(runs):
            return {"new": 2.12, "old": 2}[python]

        return nullcontext(SimpleNamespace(millions_per_task=millions_per_task))

    monkeypatch.setattr(release, "counted_node", counted_node)
    give_samples(session, [{"writes": 25}, {"writes": 24}])
    await PARTS["instructions"](session)
    assert missed(session) == ["Key writes per task", "Instructions per task with a number"]


@pytest.mark.asyncio
async def test_a_lost_call_misses_the_target_of_a_failover(session, monkeypatch):
    async def measure(*arguments):
        return Report("failover", {}, gaps_s=[0.05, 0.1], lost=1, duplicated=0, acknowledged=1234)

    monkeypatch.setattr(features, "started", lambda *arguments: nullcontext())
    monkeypatch.setattr(features.failover, "measure", measure)
    await PARTS["failover"](session)
    assert missed(session) == ["Lost calls"]


@pytest.mark.asyncio
async def test_the_manual_gets_the_checkouts_figures_without_targets(session):
    for part, samples in (("steps", [STEPS] * 2), ("saga", [SAGA] * 2), ("tls", [STEPS] * 3)):
        give_samples(session, samples)
        await PARTS[part](session)
    page = sessions.PAGE.read_text()
    assert not any(word in page for word in ("Target", "≤", "missed"))
    assert page.count("| Throughput |") == 1 and page.endswith(PAGE.rpartition("<!-- end -->")[2])
    for text in (page, sessions.README.read_text()):
        assert "| 1,000 tasks per second |" in text and "| Completed | 10 orders, or 70 tasks, per second |" in text
        assert "| CPU per task, over all three nodes | 7.00 ms |" in text


def report_sizes(session, python_ms, builder_ms, baseline):
    samples = {}
    for name, (system, style, _) in sizes.subjects(sizes.SMALL + sizes.LARGE, baseline).items():
        ms = 10 if system == baseline else builder_ms if style is sizes.Style.BUILDER else python_ms
        samples[name] = [{"cpu_ms": ms, "latency_ms": ms}]
    sizes.report(session, samples, sizes.SMALL + sizes.LARGE, baseline)


def test_each_size_has_its_target_against_littlehorse(session):
    report_sizes(session, 5, 20, sizes.LITTLEHORSE)
    assert missed(session) == [f"server CPU per task, {lines} lines" for lines in ("100", "1,000")]
    assert "| LittleHorse: server CPU per task, a number | 5.0 ms | 10.0 ms | 0.50 |" in sessions.PAGE.read_text()


def test_no_size_may_be_slower_than_in_the_release(session):
    report_sizes(session, 5, 12, "0.1")
    assert len(session.missed) == 7 and all(target.endswith("(Builder against 0.1)") for target in session.missed)


@pytest.mark.parametrize(
    ("cpu_ms", "verdict"),
    [([9, 5, 4, 3, 3, 3, 3, 3, 3, 3], "had stopped falling"), (range(12, 2, -1), "NOT"), ([3, 3], "NOT")],
)
def test_the_output_says_whether_littlehorse_was_warm(cpu_ms, verdict):
    assert verdict in sizes.describe_warm_up([Window(ms, 500) for ms in cpu_ms], 30)


@pytest.mark.asyncio
async def test_partitions_are_shown_as_ratios_to_one(session, monkeypatch):
    cpu_ms = {1: iter([2, 1, 3]), 2: iter([3] * 3), 4: iter([4] * 3)}

    async def measure(base, tls, settings, progress):
        (count,) = settings.partitions
        figures = scaling.Figures(1000, next(cpu_ms[count]), {"a b": 1}, {}, 100, {1: 100, 2: 190}.get(count))
        return scaling.Results({}, {count: figures})

    monkeypatch.setattr(features.scaling, "measure", measure)
    await PARTS["partitions"](session)
    page = sessions.PAGE.read_text()
    assert "slow cores, 2 partitions | 190 | 100 | 1.90 (1.90–1.90) |" in page
    assert "slow cores, 4 partitions" not in page
    assert "| Server CPU per task, 4 partitions | 4.00 ms | 2.00 ms | 2.00 (1.33–4.00) |" in page


def test_a_larger_state_may_take_more_time_but_not_more_memory():
    def rows(figure):
        return [Row(f"backup: {name}", "{}", [figure]) for name in ("time", "private memory", "file")]

    smallest = {}
    assert list(state.against_smallest(smallest, 1000, rows(1))) == []
    larger = state.against_smallest(smallest, 10_000, rows(10))
    assert [(row.at_most, row.is_missed) for row in larger] == [(12, False), (1.2, True)]


@pytest.mark.asyncio
async def test_littlehorse_is_warmed_up_once_and_konik_gets_a_new_cluster_in_each_round(session, monkeypatch):
    load = AsyncMock(return_value=[Window(3, 500)])
    new_cluster = Mock(return_value=nullcontext("Konik"))
    monkeypatch.setattr(sizes, "new_cluster", new_cluster)
    for name, stub in {
        "register": AsyncMock(),
        "under_load": load,
        "window": AsyncMock(return_value=Window(3, 500)),
    }.items():
        monkeypatch.setattr(sizes.sampling, name, stub)
    littlehorse = {"littlehorse": "127.0.0.1:1", "pids": str(os.getpid())}
    await PARTS["warm-up"](session, **littlehorse)
    await PARTS["large-values"](session, rounds=2, **littlehorse)
    assert (load.await_count, new_cluster.call_count) == (1, 2)
    await PARTS["warm-up"](session, **littlehorse)
    assert load.await_count == 2
