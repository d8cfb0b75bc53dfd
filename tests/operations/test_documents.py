"""The alerts, metrics and sections that the operations pages name exist."""

import re
from collections import Counter
from pathlib import Path

import yaml

from konik.api.pb.cluster_pb2 import Problem
from konik.cluster.operations.health.kinds import KINDS, LOST_NODE_RUNBOOK, PARTITION_RUNBOOK, RECOVERY_RUNBOOK
from konik.sdk.admin.health import CLUSTER_UNREACHABLE
from konik.server.telemetry.metrics import FIGURES

ROOT = Path(__file__).parents[2]
PAGES = ROOT / "docs"
ALERTS = yaml.safe_load((ROOT / "deploy" / "helm" / "konik" / "monitoring" / "alerts.yaml").read_text())
RULES = ALERTS["groups"][0]["rules"]
CALLS = {"rpcs_total"}


def text(page: str) -> str:
    return (PAGES / page).read_text()


def test_each_alert_names_a_section_that_helps() -> None:
    sections = set(re.findall(r"^## (.+)$", text("operations/runbooks.md"), re.MULTILINE))
    assert {rule["annotations"]["runbook"] for rule in RULES} - {"{{ $labels.runbook }}"} <= sections
    assert {kind.runbook for kind in KINDS} | {RECOVERY_RUNBOOK, PARTITION_RUNBOOK, LOST_NODE_RUNBOOK} <= sections


def test_the_manual_lists_each_kind_of_problem_with_its_severity_and_runbook() -> None:
    rows = re.findall(r"^\| `([a-z-]+)` \| (\w+) \| .* \| \[([a-z-]+)\]", text("reference/health.md"), re.MULTILINE)
    kinds = [(kind.name, Problem.Severity.Name(kind.severity).lower(), kind.runbook) for kind in KINDS]
    assert rows == [(CLUSTER_UNREACHABLE, "critical", "unreachable-node"), *kinds]


def test_the_alerts_select_kinds_that_there_are() -> None:
    selected = (re.findall(r'kind[=!]~?"([^"]+)"', rule["expr"]) for rule in RULES)
    names = Counter(name for found in selected for each in found for name in each.split("|"))
    assert names.keys() <= {kind.name for kind in KINDS}
    assert set(names.values()) == {2}, "a kind has an alert of its own if and only if KonikProblem leaves it out"


def test_the_limits_name_metrics_and_alerts_that_there_are() -> None:
    alerts = {rule["alert"] for rule in RULES}
    assert set(re.findall(r"\bKonik[A-Z]\w+", text("reference/capacity.md"))) <= alerts
    assert set(re.findall(r"`konik_(\w+)", text("reference/capacity.md"))) <= FIGURES.keys() | CALLS


def test_each_alert_names_its_subject() -> None:
    """The label `partition` does not suffice, because most clusters lack it."""
    assert [
        rule["alert"] for rule in RULES if not re.search(r"\$labels\.(?!partition)", rule["annotations"]["summary"])
    ] == []
