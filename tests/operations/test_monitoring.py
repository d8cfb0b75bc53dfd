"""Alerts and dashboards: what they ask for is measured, the alerts fire when they should, every panel has an answer."""

import json
import re
import subprocess
import sys
import time
import urllib.parse
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
import yaml

from konik.sdk import Limit, SyncClient, ask, sleep, workflow
from konik.server.telemetry.metrics import FIGURES
from tests import programs
from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.published_client import PublishedClient
from tests.processes.server_processes import Cluster

ROOT = Path(__file__).parents[2]
MONITORING = ROOT / "deploy" / "helm" / "konik" / "monitoring"
ALERT_TESTS = yaml.safe_load((Path(__file__).parent / "alerts_test.yaml").read_text())
ALERTS = MONITORING / "alerts.yaml"
DASHBOARDS = ("overview", "internals")
CALLS = {"rpcs_total", "rpc_seconds", "object_store_requests_total", "uploads_refused_total"}


def rules() -> list[dict[str, Any]]:
    return [rule for group in yaml.safe_load(ALERTS.read_text())["groups"] for rule in group["rules"]]


def queries(dashboard: str) -> list[str]:
    panels = json.loads((MONITORING / f"{dashboard}.json").read_text())["panels"]
    return [target["expr"] for panel in panels for target in panel["targets"]]


def test_alerts_and_dashboards_ask_only_for_what_is_measured() -> None:
    asked = [rule["expr"] for rule in rules()] + [query for name in DASHBOARDS for query in queries(name)]
    names = {name for query in asked for name in re.findall(r"\bkonik_(\w+)", query)}
    assert {name.removesuffix("_bucket") for name in names} <= FIGURES.keys() | CALLS


def test_the_dashboards_are_those_that_their_program_writes(tmp_path: Path) -> None:
    program = (
        (ROOT / "scripts" / "dashboards.py")
        .read_text()
        .replace("DIRECTORY = ", f"DIRECTORY = Path({str(tmp_path)!r}) or ")
    )
    subprocess.run([sys.executable, "-c", program], check=True)
    for name in DASHBOARDS:
        assert (tmp_path / f"{name}.json").read_text() == (MONITORING / f"{name}.json").read_text()


def test_every_alert_is_shown_to_fire() -> None:
    shown = (Path(__file__).parent / "alerts_test.yaml").read_text()
    assert [rule["alert"] for rule in rules() if "alert" in rule and rule["alert"] not in shown] == []


def alert_cases() -> Iterator[object]:
    """promtool evaluates every rule for every minute, so the cases that last hours are slow."""
    for case in ALERT_TESTS["tests"]:
        checks = (*case.get("alert_rule_test", ()), *case.get("promql_expr_test", ()))
        is_slow = any("h" in check["eval_time"] for check in checks)
        yield pytest.param(case, id=case["name"], marks=pytest.mark.slow if is_slow else ())


@pytest.mark.slow
@pytest.mark.parametrize("case", list(alert_cases()))
def test_alerts_fire_when_they_should_and_not_while_all_is_well(case: object, tmp_path: Path) -> None:
    file = tmp_path / "case.yaml"
    file.write_text(yaml.safe_dump(ALERT_TESTS | {"rule_files": [str(ALERTS)], "tests": [case]}))
    command = [programs.require("promtool"), "test", "rules", str(file)]
    tested = subprocess.run(command, capture_output=True, text=True)
    assert tested.returncode == 0, tested.stdout + tested.stderr


@pytest.fixture
def prometheus(tmp_path: Path) -> Iterator[tuple[Cluster, str]]:
    """A cluster that has work to do, and the address of the Prometheus that watches it."""
    [port] = free_ports(1)
    with Cluster(tmp_path / "nodes") as cluster:
        cluster.bootstrap()
        scrape = {"job_name": "konik", "static_configs": [{"targets": list(cluster.http.values())}]}
        settings = {"global": {"scrape_interval": "1s"}, "rule_files": [str(ALERTS)], "scrape_configs": [scrape]}
        configuration = tmp_path / "prometheus.yml"
        configuration.write_text(yaml.safe_dump(settings))
        address = f"127.0.0.1:{port}"
        command = [programs.require("prometheus"), f"--config.file={configuration}", f"--web.listen-address={address}"]
        with subprocess.Popen(
            [*command, f"--storage.tsdb.path={tmp_path / 'tsdb'}"], stderr=subprocess.DEVNULL
        ) as process:
            eventually(lambda: is_ready(address), "Prometheus is ready")
            yield cluster, address
            process.terminate()


def is_ready(address: str) -> bool:
    try:
        return bool(urllib.request.urlopen(f"http://{address}/-/ready", timeout=1).status == 200)
    except OSError:
        return False


def answers(address: str, query: str) -> list[Any]:
    plain = query.replace("$__rate_interval", "10s").replace("$job", "konik")
    url = f"http://{address}/api/v1/query?" + urllib.parse.urlencode({"query": plain})
    with urllib.request.urlopen(url, timeout=10) as answer:
        return list(json.load(answer)["data"]["result"])


ONLY_IN_TROUBLE = ("certificate_expires", 'status!~"OK|CANCELLED"', "transfer_done_bytes", "backup_restorable")
"""A cluster without certificates or backups, where nothing fails and no transfer is running, has no answer."""

imports = Limit("imports", concurrent=1)


@workflow
def queues_up() -> None:
    with imports():
        sleep(timedelta(hours=1))


@dataclass
class Vote:
    yes: bool


@workflow
def asks() -> None:
    ask(Vote, group="credit")


@workflow
def pads(width: int) -> str:
    return " " * width


@workflow(hold_failures=timedelta(hours=1))
def divides(by: int) -> int:
    return 1 // by


@pytest.mark.slow
def test_every_panel_shows_something_of_a_cluster_that_works(prometheus: tuple[Cluster, str], tmp_path: Path) -> None:
    cluster, address = prometheus
    konik = Path(sys.executable).with_name("konik")
    subprocess.run([konik, "backup", tmp_path / "backup", "--server", cluster.nodes[0].client], check=True)
    with SyncClient(cluster.addresses) as own:
        own.subscribe("unread")
        own.deploy(queues_up, divides, asks, pads)
        own.start(pads, 5_000_000)
        own.start(asks)
        own.start(divides, 0)
        for _ in range(2):
            own.start(queues_up)
    with PublishedClient(cluster.nodes[0].client) as client:
        client.put_task_def("forgotten")
        client.deploy("waits", lambda wf: wf.execute("forgotten"))
        client.deploy("ends", lambda wf: None)

        async def greet() -> str:
            return "hello"

        client.work(greet, "greet")
        client.deploy("works", lambda wf: wf.execute("greet"))
        everything = [query for name in DASHBOARDS for query in queries(name)]
        asked = [query for query in everything if not any(rare in query for rare in ONLY_IN_TROUBLE)]

        def empty() -> list[str]:
            return [query for query in asked if not answers(address, query)]

        def look() -> bool:
            for name in ("waits", "ends", "works"):
                client.run(name)
            time.sleep(0.1)
            return not empty()

        eventually(look, "every panel has data", why_not=lambda: str(empty()))
