"""Each value of the chart arrives. Konik's own loaders and parsers read what the containers are given."""

import json
import os
import re
import subprocess
from datetime import UTC, datetime
from functools import cache
from operator import attrgetter
from pathlib import Path
from tempfile import mkdtemp
from types import SimpleNamespace
from unittest.mock import patch

import pytest
from typer.main import get_command

from konik.api.inputs.times import parse_time
from konik.cluster.config import load
from konik.sdk.cli.arguments import prepared
from konik.sdk.cli.main import app
from tests.kubernetes.chart import BACKUP, CERT_MANAGER, SCHEMA, VOLUME, pods, render

KEY = "age12ps9z6zgxxqkaeetmzkkzsxp6kkhq5fajjmxptc2d839lz6p5u5q89ggpt"
TAKE = {"backup.schedule": "@daily", "backup.volume": VOLUME}
FOLLOW = {"backup.continuous": True, "backup.volume": VOLUME}
VERIFY = {"backup.verifySchedule": "@daily", "backup.volume": VOLUME}
RESTORE = {"restore.name": "2026-12-24 09:30:00 UTC", "backup.volume": VOLUME}
COLLECT = {"collector.objects": "s3://example/konik"}
PUBLIC = {"public.url": "https://forms.example.org"}
SECRETS = {"tls.source": "secrets", "tls.secrets.nodes": "a", "tls.secrets.clients": "b"}
ISSUERS = {"tls": CERT_MANAGER}
MONITOR = {"monitoring.serviceMonitor": True}
WEB = {"listen": "0.0.0.0:8443", "protocol": "http", "oauth": {"issuer": "https://id.example.org", "audience": "1"}}
WEB |= {"certificate": "/etc/konik/tls/clients/tls.crt", "key": "/etc/konik/tls/clients/tls.key"}

# A value's name, the value, the other values that it needs, and what a command must get: "COMMAND.PARAMETER".
FOR_KONIK = [
    ("replicaCount", 1, {}, {"server.nodes": ["konik-0"]}),
    ("partitions", 4, {}, {"server.config.partitions": 4}),
    ("partitionReplicas", 5, {"replicaCount": 5}, {"server.config.replicas": 5}),
    ("preferredLeaders", ["eu-1a", "2"], {}, {"server.config.preferred_leaders": ("eu-1a", "2")}),
    ("zoneLabel", "example.org/rack", {"podLabels": {"example.org/rack": "7"}}, {"server.config.zone": "7"}),
    ("clusterId", "2026", RESTORE, {"server.config.cluster_id": "2026", "restore.config.cluster_id": "2026"}),
    ("clusterDomain", "k8s", {}, {"server.config.me.peer.host": "konik-0.konik-nodes.work.svc.k8s"}),
    ("nameOverride", "orders", {}, {"server.config.node": "konik-orders-0"}),
    ("fullnameOverride", "orders", {}, {"server.config.node": "orders-0", "certs_secrets.name": "orders"}),
    ("settings", {"preferred_leaders": ["a"]}, {}, {"server.config.preferred_leaders": ("a",)}),
    ("settings", {"memory_bytes": 3 << 30}, {}, {"server.config.memory_bytes": 3 << 30}),
    ("settings", {"heartbeat_s": 0.05, "zone": 1}, {}, {"server.config.heartbeat_s": 0.05, "server.config.zone": "1"}),
    ("settings", {"admit_nodes": False}, {}, {"server.config.admit_nodes": False}),
    ("settings", {"max_machine_version": None}, {}, {"server.config.max_machine_version": None}),
    ("settings", {"listeners": {"web": WEB}}, RESTORE, {"restore.listeners": ["clients", "web"]}),
    ("extraEnv", [{"name": "KONIK_LOG_LEVEL", "value": "debug"}], {}, {"server.config.log_level": "debug"}),
    ("resources.limits", {"memory": "1Gi"}, {}, {"server.config.memory_bytes": 1 << 30}),
    ("clients.allowAnonymous", True, {}, {"server.config.plain_listener.port": 2023, "server.listeners": []}),
    ("clients.service.port", 443, TAKE, {"backups_take.server": "konik.work:443"}),
    ("clients.advertisedAddresses", ["[2001:db8::{index}]:443"], {}, {"server.config.me.client": ("2001:db8::0", 443)}),
    ("public.url", "https://a.example.org", COLLECT, {"server.config.public_files": "s3://example/konik"}),
    ("public.tlsSecret", "forms", PUBLIC | RESTORE, {"server.config.public.tls.listen.port": 5023}),
    ("tls.source", "certManager", ISSUERS, {"server.listeners": ["clients"]}),
    ("backup.place", "s3://b/konik", RESTORE | TAKE, {"restore.source": "s3://b/konik"}),
    ("backup.keep", 1_000_000, TAKE, {"backups_take.keep": 1_000_000}),
    ("backup.continuous", True, FOLLOW, {"backup.follow": True, "backup.keep": 7 * 86400}),
    ("backup.keepFor", "3d", FOLLOW, {"backup.keep": 3 * 86400}),
    ("backup.baseEvery", "12h", FOLLOW, {"backup.base_every": 12 * 3600}),
    ("backup.encryptTo", [KEY], TAKE | FOLLOW, {"backup.encrypt_to": [KEY], "backups_take.encrypt_to": [KEY]}),
    ("backup.requireEncryption", True, FOLLOW | {"backup.encryptTo": [KEY]}, {"backup.require_encryption": True}),
    ("backup.allowUnencrypted", True, FOLLOW, {"backup.allow_unencrypted": True}),
    ("backup.takeOver", "new", TAKE | FOLLOW, {"backup.take_over": "new", "backups_take.take_over": "new"}),
    ("backup.keySecret", "mine", VERIFY | RESTORE, {"restore.keys": ["mine"], "backups_verify.keys": ["mine"]}),
    ("restore.name", BACKUP, RESTORE, {"backups_fetch.name": BACKUP, "restore.paused": False}),
    ("restore.name", "2026-12-24T10:30:00+01:00", RESTORE, {"restore.time": datetime(2026, 12, 24, 9, 30, tzinfo=UTC)}),
    ("collector.keepUnusedDays", 31, COLLECT, {"objects_collect.keep_unused": 31 * 86400}),
    ("clients.service.port", 443, COLLECT, {"objects_collect.server": "konik.work:443"}),
    ("restore.paused", True, RESTORE, {"restore.paused": True}),
]

# A value's name, the value, the other values that it needs, and the text that it adds if that is not its own.
FOR_KUBERNETES = [
    *((name, "marked", {}) for name in ("image.repository", "image.tag", "storage.className", "priorityClassName")),
    *((f"tls.secrets.{name}", "marked", SECRETS) for name in ("nodes", "clients", "operator")),
    *(
        (f"tls.certManager.{issuer}.{name}", "marked", ISSUERS)
        for issuer in ("nodes", "clients")
        for name in ("name", "kind", "group")
    ),
    *(
        (name, {"marked": "1"}, TAKE | MONITOR)
        for name in """clients.service.annotations storage.annotations serviceAccount.annotations podAnnotations
        podLabels backup.podLabels monitoring.labels nodeSelector affinity podSecurityContext resources.requests
        backup.resources.requests backup.resources.limits backup.volume""".split()
    ),
    *((f"backup.verifyResources.{name}", {"marked": "1"}, VERIFY) for name in ("requests", "limits")),
    *(
        (name, [{"name": "marked"}], TAKE | VERIFY)
        for name in """imagePullSecrets resources.claims backup.resources.claims backup.verifyResources.claims
        topologySpreadConstraints tolerations networkPolicy.clients networkPolicy.monitoring extraVolumes""".split()
    ),
    ("extraVolumeMounts", [{"name": "tmp", "mountPath": "/marked"}], {}),
    ("extraObjects", [{"kind": "Marked", "metadata": {"name": "marked"}}], {}),
    ("image.pullPolicy", "Never", {}, '"imagePullPolicy": "Never"'),
    ("clients.service.type", "NodePort", {}),
    ("public.webhookSecrets", "marked", PUBLIC),
    ("public.service.type", "NodePort", PUBLIC),
    ("public.service.annotations", {"marked": "1"}, PUBLIC),
    ("clients.hosts", ["konik.example.org"], {}, ",konik.example.org"),
    ("storage.size", "7Gi", {}),
    ("storage.retention.whenDeleted", "Delete", {}, '"whenDeleted": "Delete"'),
    ("storage.retention.whenScaled", "Delete", {}, '"whenScaled": "Delete"'),
    ("backup.schedule", "0 2 * * *", TAKE),
    ("backup.verifySchedule", "0 4 * * *", VERIFY),
    ("backup.env", [{"name": "AWS_REGION", "value": "marked"}], TAKE),
    ("backup.serviceAccountName", "marked", TAKE),
    ("collector.enabled", True, COLLECT | {"collector.enabled": False}, "konik-collector"),
    ("collector.objects", "s3://marked", {}),
    ("collector.env", [{"name": "AWS_REGION", "value": "marked"}], COLLECT),
    ("collector.serviceAccountName", "marked", COLLECT),
    ("collector.resources.claims", [{"name": "marked"}], COLLECT),
    *(
        (f"collector.{name}", {"marked": "1"}, COLLECT)
        for name in ("podLabels", "resources.requests", "resources.limits")
    ),
    ("drainSeconds", 0, {}, '["sleep", "0"]'),
    ("monitoring.serviceMonitor", True, {}, "ServiceMonitor"),
    ("monitoring.alerts", True, {}, "PrometheusRule"),
    ("monitoring.dashboards", True, {}, "grafana_dashboard"),
    ("monitoring.interval", "7s", MONITOR),
    ("serviceAccount.automountToken", True, {}, '"automountServiceAccountToken": true'),
    ("podDisruptionBudget.enabled", True, {"podDisruptionBudget.enabled": False}, "PodDisruptionBudget"),
    ("networkPolicy.enabled", True, {"networkPolicy.enabled": False}, "NetworkPolicy"),
    ("openShift", False, {"openShift": True}, "runAsUser"),
]

RECORDER = """#!/bin/sh
printf '%s\\t' "$@" >> "$0.calls"; echo >> "$0.calls"
[ "$1" != restore ] || mkdir "$KONIK_DATA_DIR.restoring/data"
[ "$1" != backup ] || exit 2
"""
"""Stands in for `konik` in the chart's shell scripts. Exit code 2 ends the loop of the continuous backup."""


def names_in(schema, prefix=""):
    for name, entry in schema["properties"].items():
        entry = SCHEMA["properties"][entry["$ref"].rpartition("/")[2]] if "$ref" in entry else entry
        yield from names_in(entry, f"{prefix}{name}.") if "properties" in entry else [prefix + name]


def test_every_value_has_a_case():
    assert {case[0] for case in FOR_KONIK + FOR_KUBERNETES} == set(names_in(SCHEMA)) - {"global"}


def rendered(values):
    nested = {}
    for path, value in json.loads(json.dumps(values)).items():
        *tables, name = path.split(".")
        table = nested
        for step in tables:
            table = table.setdefault(step, {})
        table[name] = value
    return _render(json.dumps(nested))


@cache
def _render(values):
    return render(**json.loads(values))


def environment_of(container, pod, objects):
    """Resolves the variables as the kubelet does, for the first pod of the StatefulSet."""
    found = {}
    for source in container.get("envFrom", []):
        found |= objects["ConfigMap", source["configMapRef"]["name"]]["data"]
    fields = {f"metadata.labels['{name}']": value for name, value in pod["metadata"]["labels"].items()}
    fields["metadata.name"] = next(f"{name}-0" for kind, name in objects if kind == "StatefulSet")
    for variable in container.get("env", []):
        match variable:
            case {"value": str(value)}:
                pass
            case {"valueFrom": {"fieldRef": {"fieldPath": path}}}:
                value = fields[path]
            case {"valueFrom": {"resourceFieldRef": {"resource": "limits.memory"}}}:
                value = str(int(container["resources"]["limits"]["memory"].removesuffix("Gi")) << 30)
            case _:
                pytest.fail(f"Kubernetes refuses {variable}")
        found[variable["name"]] = value
    return found


def mount(container, pod):
    """Creates the container's mounts. A file of a Secret holds the Secret's name."""
    volumes = {volume["name"]: volume for volume in pod["spec"].get("volumes", [])}
    for entry in container.get("volumeMounts", []):
        if secret := volumes.get(entry["name"], {}).get("secret"):
            files = [item["path"] for item in secret.get("items", [])] or ["ca.crt", "tls.crt", "tls.key", "backup.key"]
            (folder := Path(entry["mountPath"])).mkdir(parents=True)
            for file in files:
                (folder / file).write_text(secret["secretName"])


def calls_of(container, root):
    """Returns the arguments of each `konik` that the container runs."""
    program, *arguments = container.get("command", ["konik", "server"]) + container.get("args", [])
    if program != "sh":
        return [arguments] if program == "konik" else []
    (root / "konik").write_text(RECORDER)
    (root / "konik").chmod(0o755)
    (root / "konik.calls").touch()
    done = subprocess.run([program, *arguments], env=os.environ | {"PATH": f"{root}:{os.environ['PATH']}"})
    assert done.returncode == (2 if container["name"] == "backup" else 0)
    return [line.split("\t")[:-1] for line in (root / "konik.calls").read_text().splitlines()]


def parsed(arguments):
    """Returns the name of a command and its parameters, with the settings that it would load."""
    command, names = get_command(app), []
    arguments = prepared(command, arguments)
    while hasattr(command, "list_commands"):
        names.append(arguments.pop(0))
        command = command.get_command(None, names[-1])
    found = SimpleNamespace(**command.make_context(names[-1], arguments).params)
    if names[0] in ("server", "restore"):
        found.config = load(found.config, data_dir=found.data_dir)
        assert found.config.warnings == []
        found.nodes = list(found.config.members)
        found.listeners = list(found.config.listeners)
    if getattr(found, "to", None):
        found.time = parse_time(found.to)
    found.keys = [Path(file).read_text() for file in getattr(found, "key_file", None) or ()]
    return "_".join(names), found


def commands_of(objects, folder):
    """Gives each container a folder in place of its root, and returns what the `konik` commands in them get."""
    found = {}
    for pod in pods(objects):
        for container in pod["spec"].get("initContainers", []) + pod["spec"]["containers"]:
            root = Path(mkdtemp(dir=folder))
            container = json.loads(re.sub("/etc/konik|/var/lib/konik", rf"{root}\g<0>", json.dumps(container)))
            mount(container, pod)
            with patch.dict(os.environ, environment_of(container, pod, objects)):
                found.update(map(parsed, calls_of(container, root)))
    return SimpleNamespace(**found)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "value", "others", "expected"), FOR_KONIK, ids=[case[0] for case in FOR_KONIK])
def test_a_value_reaches_its_command(name, value, others, expected, tmp_path):
    commands = commands_of(rendered(others | {name: value}), tmp_path)
    assert {path: attrgetter(path)(commands) for path in expected} == expected


@pytest.mark.slow
@pytest.mark.parametrize("case", FOR_KUBERNETES, ids=lambda case: case[0])
def test_a_value_reaches_kubernetes_and_every_command_still_loads(case, tmp_path):
    name, value, others, *text = case
    objects = rendered(others | {name: value})
    # Kubernetes gets the entries of a table among others.
    added = text[0] if text else json.dumps(value, sort_keys=True).strip('[{"}]')
    before, after = (json.dumps(list(found.values()), sort_keys=True) for found in (rendered(others), objects))
    assert added in after and added not in before
    assert commands_of(objects, tmp_path).server.bootstrap_or_join
