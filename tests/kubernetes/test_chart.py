"""The Helm chart: its values and their schema, and what it renders, by the schemas of three versions of Kubernetes."""

import re
import subprocess
from pathlib import Path
from typing import Any

import jsonschema
import kubernetes_validate
import pytest
import yaml

from konik.cluster.replica.replica import DRAIN_SECONDS_MAX, TRANSFER_SECONDS_MAX
from konik.server.process import GRACE_SECONDS
from tests import programs
from tests.kubernetes.chart import CHART, SCHEMA

VERSIONS = ("1.32", "1.33", "1.34")
"""Of Kubernetes."""
OF_OTHERS = ("cert-manager.io", "monitoring.coreos.com")
"""Whose kinds Kubernetes does not know."""

VALUES = yaml.safe_load((CHART / "values.yaml").read_text())
README = (CHART / "README.md").read_text()
FILES = [None, *sorted((CHART / "ci").glob("*.yaml"))]


def names(values: Any, schema: Any, path: str = "") -> tuple[set[str], set[str]]:
    """Those that the values have, and those that the schema lets in, as far down as it names them."""
    if "properties" not in schema:
        return set(), set()
    mine = {f"{path}{name}" for name in values}
    theirs = {f"{path}{name}" for name in schema["properties"]}
    for name in values.keys() & schema["properties"].keys():
        if values[name]:
            below = names(values[name], schema["properties"][name], f"{path}{name}.")
            mine, theirs = mine | below[0], theirs | below[1]
    return mine, theirs


def test_the_schema_knows_every_value_and_no_other() -> None:
    have, may = names(VALUES, SCHEMA)
    assert may - have == {"global", "resources.claims"} and have <= may


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem if file else "defaults")
def test_the_schema_lets_in_what_is_right(file: Path | None) -> None:
    jsonschema.validate(VALUES if file is None else yaml.safe_load(file.read_text()), SCHEMA)


@pytest.mark.parametrize(
    "wrong",
    (
        {"replicas": 3},
        {"replicaCount": 2},
        {"image": {"tag": "latest"}},
        {"tls": {"source": "none"}},
        {"settings": {"node": "konik-0"}},
        {"storage": {"size": "plenty"}},
    ),
    ids=str,
)
def test_the_schema_refuses_what_cannot_be_meant(wrong: dict[str, Any]) -> None:
    with pytest.raises(jsonschema.ValidationError):
        jsonschema.validate(wrong, SCHEMA)


def test_every_command_in_the_readme_names_the_namespace() -> None:
    commands = re.findall(r"\b(?:helm (?:install|upgrade|rollback|uninstall) konik|kubectl \w+ \S)[^`\n]*", README)
    assert len(commands) > 10
    assert [command for command in commands if "-n konik" not in command and "--local" not in command] == []


def test_a_pod_has_more_time_to_end_than_a_node_takes() -> None:
    takes = TRANSFER_SECONDS_MAX + DRAIN_SECONDS_MAX + GRACE_SECONDS
    assert takes < 20, "the chart gives 20 s besides drainSeconds"


def rendered(file: Path | None) -> list[dict[str, Any]]:
    command = [programs.require("helm"), "template", "trial", str(CHART), *(["--values", str(file)] if file else [])]
    made = subprocess.run(command, capture_output=True, text=True)
    assert made.returncode == 0, made.stderr
    return [each for each in yaml.safe_load_all(made.stdout) if each]


@pytest.mark.slow
@pytest.mark.sampled(4)
@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem if file else "defaults")
def test_what_is_rendered_is_valid(file: Path | None, version: str) -> None:
    for each in rendered(file):
        if not each["apiVersion"].startswith(OF_OTHERS):
            kubernetes_validate.validate(each, version, strict=True)


@pytest.mark.slow
@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem if file else "defaults")
def test_every_pod_is_as_restricted_as_can_be(file: Path | None) -> None:
    pods = [found for each in rendered(file) for found in _pods(each)]
    assert pods
    for pod in pods:
        assert pod["securityContext"]["runAsNonRoot"] is True
        assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
        for container in pod["containers"]:
            of_container = container["securityContext"]
            assert of_container["capabilities"] == {"drop": ["ALL"]} and of_container["readOnlyRootFilesystem"] is True
            assert of_container["allowPrivilegeEscalation"] is False


def _pods(of: Any) -> list[dict[str, Any]]:
    """The descriptions of pods, however deep they are."""
    if isinstance(of, list):
        return [pod for each in of for pod in _pods(each)]
    if not isinstance(of, dict):
        return []
    return [of] if "containers" in of else _pods(list(of.values()))
