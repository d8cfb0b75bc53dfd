"""The comparison of `make benchmark`: its samples, ratios, targets and tables."""

import os
from dataclasses import replace
from pathlib import Path

import pytest

from konik.bench.comparison import sampling, servers, tables
from konik.bench.comparison.jobs import Way
from konik.bench.comparison.sampling import Sample, Window
from konik.bench.comparison.schedule import Results, Settings
from konik.bench.comparison.servers import Subject, in_turn
from konik.bench.comparison.sizes import LARGE, SMALL, series_of
from konik.bench.load import STEPS
from konik.bench.report import Report
from konik.bench.scaling import results as scaling
from konik.bench.scenarios import throughput
from konik.bench.workers import Protocol
from konik.bench.workloads import Style, Workload
from konik.sdk.errors import KonikError, SettingError
from tests.engine import declined_commands

PAGE = Path(__file__).parents[3] / "docs" / "performance.md"
README = PAGE.parents[1] / "README.md"
SETTINGS = Settings("abc1234", "python", Path("unused"), Path("unused"), rounds=3)
TLS = (Subject.CHECKOUT, Subject.CERTIFICATES, Subject.TOKENS)


@pytest.fixture(autouse=True)
def on_a_disk(monkeypatch):
    monkeypatch.setattr(tables.machine, "file_system", lambda path: "ext4")


def cpu(*ms_per_task):
    return [Sample(each, 1000, 3, 8, 100, 4) for each in ms_per_task]


def versions(checkout, release):
    return {Subject.CHECKOUT: [checkout], Subject.RELEASE: [release]}


def results(samples=(), tls=(), instructions=1.6, lost=0, warm_up=(), key_writes=24, job=10, general=1.04):
    return Results(
        samples={Subject.CHECKOUT: cpu(1, 1, 1), Subject.RELEASE: cpu(2, 2, 2)} | dict(samples),
        tls=dict.fromkeys(TLS, cpu(1, 1, 1)) | dict(tls),
        job_cpu_ms=versions({Way.START: job, Way.START_MANY: 4}, dict.fromkeys(Way, 10)),
        warm_up=[Window(each, 500) for each in warm_up],
        key_writes=versions(key_writes, 24),
        million_instructions=versions(instructions, 2.0),
        general_path=versions({"a retry": general}, {"a retry": 1.0}),
        failover=Report("failover", {}, gaps_s=[0.05, 0.1], lost=lost, duplicated=0, acknowledged=1234),
    )


def test_ratios_are_taken_within_a_round_and_shown_with_their_range():
    found = results({Subject.RELEASE: cpu(1, 3, 2), Subject.CHECKOUT: cpu(0.45, 1.2, 4)})
    row = "| Server CPU per task | 0.45 ms | 1.00 ms | 0.45 (0.40–2.00) | ≤ 1.1, met |"
    assert row in tables.for_terminal(found, SETTINGS)
    assert tables.missed(found) == []


@pytest.mark.parametrize(
    ("changes", "target"),
    [
        ({"instructions": 2.12}, "Instructions per task with a number"),
        ({"key_writes": 25}, "Key writes per task"),
        ({"job": 11.2}, "Server CPU per job with its deletion, `start`"),
        ({"general": 1.06}, "Instructions on the general path, a retry"),
        ({"samples": {Subject.RELEASE: cpu(0.9, 0.9, 3)}}, "Server CPU per task"),
        ({"samples": {Subject.RELEASE: [Sample(2, 1000, 2.5, 8, 100)] * 3}}, "Latency, p50"),
        ({"samples": {Subject.RELEASE: [Sample(2, 1000, 3, 8, 90)] * 3}}, "A node's memory"),
        ({"tls": {Subject.TOKENS: cpu(1.2, 1.2, 1)}}, "Server CPU per task, with tokens"),
        ({"tls": {Subject.CERTIFICATES: [Sample(1, 1000, 3.6, 8, 100)] * 3}}, "Latency, p50, with certificates"),
        ({"lost": 1}, "lost calls"),
    ],
)
def test_each_target_can_be_missed(changes, target):
    (missed,) = tables.missed(results(**changes))
    assert missed.partition(" (")[0] == target


@pytest.mark.parametrize("case", declined_commands.CASES)
def test_the_commands_that_stand_for_the_general_path_still_take_it(case):
    declined_commands.prepared(case, count=1)()


def test_parts_that_run_alone_share_a_table_while_the_conditions_are_equal():
    def written(page, name, ms, file_system="ext4"):
        text = tables.section(tables.PEERS, [tables.Row(name, "{} ms", [ms], [88])], file_system)
        return tables.rewritten(page, "peers", text, is_shared=True)

    page = written(written(written(PAGE.read_text(), "one", 77), "other", 55), "one", 44)
    assert "| other | 55 ms |" in page and "| one | 44 ms | 88 ms |" in page and "| 77 ms |" not in page
    assert "| 55 ms |" not in written(page, "one", 44, "xfs")


def test_the_saga_is_compared_with_the_release_and_written_as_medians():
    def sagas(*cpu_ms):
        clients = {"worker": 1, "client": 2}
        return [Report("saga", {}, 70, 10, each, client_cpu_ms_per_task=clients) for each in cpu_ms]

    found = Results(sagas={Subject.RELEASE: sagas(7, 7, 7), Subject.CHECKOUT: sagas(7, 9, 8)})
    assert tables.missed(found) == ["Server CPU per task of the order saga (This checkout against the release)"]
    assert "| CPU per task, over all three nodes | 8.00 ms |" in tables.for_manual(found, SETTINGS)["saga"]


def test_every_second_round_is_reversed():
    assert [in_turn("abc", number) for number in range(3)] == ["abc", "cba", "abc"]


@pytest.mark.parametrize(
    ("warm_up", "verdict"),
    [([9, 5, 4, 3, 3, 3, 3, 3, 3, 3], "had stopped falling"), (range(12, 2, -1), "**not**"), ([3, 3], "**not**")],
)
def test_the_table_says_whether_littlehorse_was_warm(warm_up, verdict):
    section = tables.for_terminal(results(warm_up=warm_up), SETTINGS)
    assert verdict in " ".join(section.split())


def by_size(python_ms, builder_ms, **others_ms):
    series = series_of([Subject.CHECKOUT, *(Subject[name] for name in others_ms)], SMALL + LARGE)
    for each in series:
        ms = others_ms.get(each.subject.name) or (python_ms if each.workload.style is Style.PYTHON else builder_ms)
        each.cpu_ms_per_task.append(ms)
        each.latency_ms.extend([ms] if each.workload.lines == Workload.lines else [])
    return series


def test_each_size_has_its_target_against_littlehorse():
    found = Results(warm_up=[Window(3, 500)], sizes=by_size(5, 20, LITTLEHORSE=10))
    assert tables.missed(found) == [
        f"Server CPU per task, {lines} lines (`@workflow` against LittleHorse)" for lines in ("100", "1,000")
    ]
    page = tables.rewritten(PAGE.read_text(), "peers", tables.for_manual(found, SETTINGS)["peers"])
    assert "| LittleHorse: server CPU per task, a number | 5.0 ms | 10.0 ms | 0.50 (0.50–0.50) |" in page


def test_no_size_may_be_slower_than_in_the_release():
    missed = tables.missed(replace(results(), sizes=by_size(5, 12, RELEASE=10)))
    assert len(missed) == 7 and all(each.endswith("(Builder against the release)") for each in missed)


def test_the_manual_gets_the_checkouts_figures_without_targets():
    page, sections = PAGE.read_text(), tables.for_manual(results(), SETTINGS)
    for name in sections.keys() - {"headline", "saga headline"}:
        assert not any(word in tables.rewritten(page, name, sections[name]) for word in ("Target", "≤", "missed"))
    new = tables.rewritten(page, "one partition", sections["one partition"])
    assert new.count("| Throughput |") == 1
    assert new.partition("<!-- end -->")[2] == page.partition("<!-- end -->")[2]
    assert "| 1,000 tasks per second |" in tables.rewritten(README.read_text(), "headline", sections["headline"])
    with pytest.raises(KonikError, match="benchmark: headline"):
        tables.rewritten("# Performance", "headline", "")


@pytest.mark.parametrize("name", ["headline", "saga headline"])
def test_the_readme_repeats_figures_of_the_manual(name):
    headline = README.read_text().partition(f"<!-- benchmark: {name} -->")[2].partition("<!-- end -->")[0].strip()
    assert headline and headline in PAGE.read_text()


def test_partitions_are_shown_as_ratios_to_one():
    def figures(cpu_ms, throttled):
        return scaling.Figures(1000, cpu_ms, {}, {}, 100, throttled, next_task_ms={"p50": 4})

    found = [
        scaling.Results({}, {4: figures(4, None), 2: figures(3, 190), 1: figures(ms, 100)}, "ext4") for ms in (2, 1, 3)
    ]
    new = tables.rewritten(PAGE.read_text(), "features", tables.partitions_for_manual(found)["features"])
    assert "slow cores, 2 partitions | 190 | 100 | 1.90 (1.90–1.90) |" in new and "slow cores, 4 partitions" not in new
    assert "| Server CPU per task, 4 partitions | 4.00 ms | 2.00 ms | 2.00 (1.33–4.00) |" in new


def test_littlehorse_is_given_by_lists_with_commas_or_spaces():
    pid = os.getpid()
    found = servers.running("a:1, b:2", f"{pid}\n{pid},")
    assert (found.addresses, found.pids) == (["a:1", "b:2"], [pid])
    assert servers.running("", "") is None


@pytest.mark.parametrize(
    ("addresses", "pids", "cause"),
    [
        ("a:1", "", "give both"),
        ("", "1", "give both"),
        ("a:1", "java", "id java"),
        ("a:1", "99999999", "no process"),
    ],
)
def test_a_wrong_description_of_littlehorse_is_refused(addresses, pids, cause):
    with pytest.raises(SettingError, match=cause):
        servers.running(addresses, pids)


@pytest.fixture
def small(miniature, monkeypatch):
    for name, value in {"IN_FLIGHT": 4, "MANY_POLLS": sampling.Polling(2), "RAMP_UP_S": 0.0}.items():
        monkeypatch.setattr(sampling, name, value)
    return servers.Servers([node.address for node in miniature.nodes], [os.getpid()], servers.ANONYMOUS)


@pytest.mark.asyncio
@pytest.mark.parametrize("protocol", Protocol)
async def test_a_sample_leaves_no_workflow_unfinished(small, miniature, protocol):
    found = await sampling.sample(small, protocol, Workload(), seconds=0.3, latency_runs=2)
    assert found.cpu_ms_per_task > 0 and 0 < found.latency_p50_ms <= found.latency_p99_ms
    assert {len(run.tasks) for run in miniature.engine.runs.values()} == {STEPS}


@pytest.mark.asyncio
async def test_a_blocking_poll_gets_no_task_before_its_report_is_stored(small, monkeypatch):
    held, most = set(), []
    do, stored = throughput.Load.do, throughput.Load.stored

    def on_task(load, task, address):
        held.add(id(report := do(load, task, address)))
        most.append(len(held))
        return report

    monkeypatch.setattr(throughput.Load, "do", on_task)
    monkeypatch.setattr(throughput.Load, "stored", lambda load, report: held.remove(id(report)) or stored(load, report))
    await sampling.window(small, Protocol.LITTLEHORSE, Workload(), 0.3, 6, sampling.Polling(1, blocks=True))
    assert max(most) <= len(small.addresses)


@pytest.mark.asyncio
async def test_a_lost_workflow_invalidates_the_sample(small, miniature, monkeypatch):
    monkeypatch.setattr(sampling, "FINISH_MAX_S", 0.2)
    miniature.engine.forget = {"RunWf"}
    with pytest.raises(sampling.WrongTaskCount):
        await sampling.under_load(small, Protocol.KONIK, Workload(), 4, 0.0, 0.2, lambda _: True, sampling.Polling(2))
