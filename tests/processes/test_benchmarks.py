"""Every benchmark runs against real nodes, briefly. The tests check counts and reports, never the measured times."""

import json
import os
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from konik.bench.comparison import sampling
from konik.bench.comparison.servers import Security, new_cluster
from konik.bench.workers import Protocol
from konik.bench.workloads import Workload
from scripts.benchmark.catalogue import DEFAULT
from scripts.benchmark.loads import disk
from scripts.benchmark.parts.disk import WITHOUT_BLOCKS
from scripts.benchmark.versions import in_new_process
from tests.polling import eventually
from tests.releases.history import release

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
SECONDS_MAX = 900

EARLY_CUTS = {"KONIK_CHECKPOINT_SECONDS": "5", "KONIK_LOG_TAIL_ENTRIES": "10"}
"""A measurement of throughput lasts until each node has cut its log, which takes a busy machine minutes by default."""

# The arguments of `konik bench`, and a figure that its report must have.
COMMANDS = {
    "throughput --seconds 1": "server_cpu_ms_per_task",
    "--tls throughput --seconds 1 --protocol littlehorse": "server_cpu_ms_per_task",
    "instructions --runs 10": "million_instructions_per_task",
    "latency --runs 5": "next_task_ms",
    "overhead --runs 20 --rounds 1": "client_cpu_ms_per_task",
    "--tls failover --kills 1": "gaps_s",
    "failover --graceful --kills 2": "gaps_s",
    "items --items 20 --rounds 1": "server_cpu_ms_by_items",
    "changes --runs 20 --rounds 1": "subscription_cpu_ratio",
    "deploy --runs 20 --deploys 2": "deploy_ms",
    "migration --runs 20 --seconds 1": "p99_ratio",
    "departure --workers 500 --seconds 2": "answers_ms",
    "neighbours --callers 300 --seconds 3 --rounds 1": "answers_ms",
    "neighbours --callers 300 --seconds 3 --rounds 1 --quota 30": "answers_ms",
    **{f"case {name} --rounds 1": "round_ms" for name in ("threads", "approval", "event", "loop", "retries")},
}


CHEAP = ("latency", "deploy", "case approval")
"""The others use both cores for a long time, or need the machine to themselves. `make fuzz` runs them."""


@pytest.mark.sampled(1)
@pytest.mark.parametrize(
    ("arguments", "figure"),
    [pytest.param(*each, marks=() if each[0].startswith(CHEAP) else pytest.mark.fuzz) for each in COMMANDS.items()],
)
def test_a_benchmark_reports_its_figure_and_loses_nothing(arguments, figure, tmp_path):
    file = tmp_path / "report.json"
    command = (sys.executable, "-m", "konik.sdk.cli", "bench", *arguments.split(), "--data-dir", tmp_path)
    ran = subprocess.run(
        (*command, "--json", file), capture_output=True, text=True, timeout=SECONDS_MAX, env=os.environ | EARLY_CUTS
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr
    report = json.loads(file.read_text())
    assert report[figure]
    assert not report["lost"] and not report["duplicated"]
    if arguments.startswith("departure") or "--quota" in arguments:
        assert report["elections"] == 0
    if "neighbours" not in arguments or "--quota" in arguments:  # Without a quota, a flood may overload the cluster.
        assert report["refused_commands"] == []


@pytest.mark.fuzz(minutes=3)
def test_the_scaling_benchmark_reports_every_process_and_loses_nothing(tmp_path):
    file = tmp_path / "report.json"
    arguments = "--partitions 1 --partitions 4 --in-flight 20 --seconds 3 --runs 2 --kills 1"
    command = (sys.executable, "-m", "konik.sdk.cli", "bench", "scaling", *arguments.split(), "--data-dir", tmp_path)
    ran = subprocess.run((*command, "--json", file), capture_output=True, text=True, timeout=SECONDS_MAX)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    clusters = json.loads(file.read_text())["partitions"]
    assert {count: len(each["cpu_ms_per_task_by_process"]) for count, each in clusters.items()} == {"1": 3, "4": 15}
    assert all(each["failover"]["acknowledged"] and each["next_task_ms"] for each in clusters.values())


@pytest.mark.asyncio
async def test_the_nodes_of_the_last_release_run_the_workload(tmp_path):
    async with new_cluster(str(release().python), Security.PLAIN, tmp_path) as servers:
        await sampling.register(servers, Workload())
        assert "p50" in await sampling.latency_ms(servers, Protocol.KONIK, Workload(), runs=1)


@pytest.mark.asyncio
async def test_a_load_of_this_checkout_runs_with_the_oldest_sdk_that_it_is_compared_with(tmp_path):
    figures = await in_new_process(disk.jobs, tmp_path, 1, python=str(release(WITHOUT_BLOCKS).python))
    assert figures["file"] > 0


@pytest.mark.fuzz(minutes=20)
def test_the_comparison_measures_the_last_release_and_every_kind_of_authentication():
    command = (sys.executable, "-m", "scripts.benchmark", "--rounds", "1", "--seconds", "1")
    ran = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=2 * SECONDS_MAX)
    assert ran.returncode == 0 or ran.stderr.startswith("Missed targets"), ran.stdout + ran.stderr
    results = json.loads((ROOT / "build" / "benchmark" / "results.json").read_text())
    assert list(results) == list(DEFAULT)
    assert [len(samples) for samples in results["steps"][0]["samples"].values()] == [1, 1]
    assert set(results["tls"][0]["samples"]) == set(Security)
    for part in ("instructions", "general-path", "saga", "jobs", "workers"):
        assert all(row["values"] and row["baseline"] for row in results[part][-1]["rows"])
    assert [row["values"] for row in results["failover"][0]["rows"] if row["at_most"] == 0] == [[0]] * 3


def test_a_terminated_benchmark_removes_its_cluster(tmp_path):
    command = (sys.executable, "-m", "konik.sdk.cli", "bench", "throughput", "--nodes", "1", "--data-dir", tmp_path)
    with psutil.Popen(command) as benchmark:
        eventually(lambda: any(tmp_path.rglob("state.lmdb")), "the node starts")
        cluster = benchmark.children(recursive=True)
        benchmark.terminate()
        code = benchmark.wait(SECONDS_MAX)
    _, running = psutil.wait_procs(cluster, timeout=0)
    for process in running:
        process.kill()
    assert (running, list(tmp_path.iterdir()), code) == ([], [], 143)
