"""The plain installation and each extra work alone, without the packages that other extras bring."""

import re
import subprocess
import sys
from importlib import metadata

import grimp
import pytest
from packaging.utils import canonicalize_name

import konik.testing
from konik.bench.cluster import DEV_PORT_OFFSETS
from tests.house.distribution import PINS, PROJECT, ROOT, declared
from tests.house.distribution import wheel as wheel
from tests.ports import free_ports

PACKAGES = [
    f"konik.{name}" for name in "api httpclient objectstore statemachine cluster sdk server bench testing".split()
]

SERVES = {"": ["konik.sdk"], "metrics": ["konik.sdk.worker"], "testing": ["konik.testing"], "server": PACKAGES[:-1]}
"""The packages that each extra makes usable. The empty name is the plain installation."""

INTEGRATIONS = {
    "django": ("konik.sdk.outbox.django", ["django", "asgiref"]),
    "kafka": ("konik.sdk.export.kafka", ["confluent_kafka"]),
    "langgraph": ("konik.sdk.agents.langgraph", ["langgraph", "langchain_core", "pydantic"]),
    "objects": ("obstore", ["obstore"]),
    "openai-agents": ("konik.sdk.agents.openai_agents", ["agents", "openai", "pydantic"]),
    "pydantic-ai": ("konik.sdk.agents.pydantic_ai", ["pydantic_ai", "pydantic", "pydantic_core"]),
    "reload": ("watchfiles", ["watchfiles"]),
    "sqlalchemy": ("konik.sdk.outbox.sqlalchemy", ["sqlalchemy"]),
    "webhook": ("konik.sdk.export.webhook", ["standardwebhooks"]),
}
"""For each extra that adds one integration: the module that it makes importable, and the packages that it brings."""

OPTIONAL = {
    "attr": ("", "testing", "metrics", "server"),  # Imported only for a user's class that was made with it.
    "prometheus_client": ("", "testing"),  # A worker without it has no metrics.
    "pyrage": ("", "testing", "metrics"),  # Only encrypted backups need it.
    "pytest": ("testing",),  # Only pytest loads the plugin.
    "littlehorse": ("server",),  # `konik bench` uses LittleHorse's client on request.
}
"""The modules that Konik imports only when they are needed, with the extras that may lack them."""


@pytest.mark.slow
def test_each_extra_declares_what_its_modules_import():
    graph = grimp.build_graph(
        *PACKAGES, include_external_packages=True, exclude_type_checking_imports=True, cache_dir=None
    )
    providers, missing = metadata.packages_distributions(), []
    integrated = {name for _, names in INTEGRATIONS.values() for name in names}
    for extra, (_, names) in INTEGRATIONS.items():
        lacking = [name for name in names if not declared(extra) & set(map(canonicalize_name, providers[name]))]
        missing += [f"[{extra}] lacks {name}" for name in lacking]
    for extra, packages in SERVES.items():
        own = {module for package in packages for module in (package, *graph.find_descendants(package))}
        reached, available = set(), declared(extra)
        while own - reached:
            reached |= (new := own - reached)
            own |= {imported for module in new for imported in graph.find_modules_directly_imported_by(module)}
        for name in sorted(own - sys.stdlib_module_names - integrated):
            is_provided = available & set(map(canonicalize_name, providers.get(name, ())))
            if not (name.startswith("konik") or is_provided or extra in OPTIONAL.get(name, ())):
                missing.append(f"[{extra}] lacks {name}")
    assert missing == []


def test_the_kit_names_its_extra(monkeypatch):
    monkeypatch.setitem(sys.modules, "konik.testing.replaying", None)
    with pytest.raises(ModuleNotFoundError, match="`testing` extra"):
        _ = konik.testing.replay


GREETING = """
import asyncio
from konik.sdk import Client, Worker, task, workflow

@task
def greet(name: str) -> str:
    return f"Hello, {name}"

@workflow
def greeting(name: str) -> str:
    return greet(name)
"""

INTEGRATED = (
    *(module for module, _ in INTEGRATIONS.values()),
    "konik.sdk.django",
    "konik.sdk.worker.django",
)

CLIENT = f"""{GREETING}
import importlib, pkgutil, subprocess, sys, konik.sdk

if __name__ == "__main__":
    for module in pkgutil.walk_packages(konik.sdk.__path__, "konik.sdk."):
        if not module.name.endswith("__main__") and not module.name.startswith({INTEGRATED}):
            importlib.import_module(module.name)
    assert greeting("Ada") == "Hello, Ada"
    Worker(Client(), greeting.tasks)
    assert b"greet" in subprocess.check_output([sys.executable, "-m", "konik.sdk.cli", "graph", "program.py"])
"""

METRICS = f"""{GREETING}
import sys
from http.client import HTTPConnection
from konik.sdk.worker.monitoring import StatusServer

Worker(Client(), greeting.tasks)
port = int(sys.argv[1])
StatusServer(port, lambda: "")
connection = HTTPConnection("127.0.0.1", port)
connection.request("GET", "/metrics")
assert b'konik_worker_attempts_running{{task="greet"}} 0.0' in connection.getresponse().read()
"""

TESTING = "\n\n".join(
    [
        *re.findall(r"^```python\n(.*?)^```$", (ROOT / "docs/guides/testing.md").read_text(), re.MULTILINE | re.DOTALL),
        "test_only_a_paid_order_is_shipped()",
        "test_stop()",
        "test_the_state_of_an_order()",
        "assert Cluster(buy).start(buy.every('0 8 * * *', timezone='Europe/Berlin'), '1').status.next_time",
    ]
)

SERVER = f"""{GREETING}
import subprocess, sys
from importlib.metadata import entry_points

for command in entry_points(group="konik.commands"):
    command.load()

async def main(address):
    async with Client(address) as client:
        await greeting.register(client)
        async with Worker(client, greeting.tasks):
            assert await (await client.start(greeting, "Ada")).result(60) == "Hello, Ada"

port = int(sys.argv[1])
command = [sys.executable, "-m", "konik.sdk.cli", "dev", "--port", str(port)]
with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as dev:
    try:
        assert any(line.startswith("ready") for line in dev.stdout)
        asyncio.run(main(f"127.0.0.1:{{port}}"))
    finally:
        dev.terminate()
"""

DOCS = f"""
from pathlib import Path
from sphinx.cmd.build import main

Path("source/docs").mkdir(parents=True)
Path("source/docs/index.md").write_text("# A page")
assert main(["-q", "-W", "-c", {str(ROOT / "docs")!r}, "source", "site"]) == 0
assert "A page" in Path("site/docs/index.html").read_text()
"""

PROGRAMS = {"": CLIENT, "metrics": METRICS, "testing": TESTING, "server": SERVER, "docs": DOCS} | {
    extra: f"import {module}" for extra, (module, _) in INTEGRATIONS.items()
}
"""What each extra is for."""


def test_every_extra_has_a_program():
    assert PROGRAMS.keys() == {"", *PROJECT["optional-dependencies"]} - {"dev"}  # `dev` is running these tests.


@pytest.mark.slow
@pytest.mark.sampled(2)
@pytest.mark.parametrize("extra", PROGRAMS, ids=lambda extra: extra or "plain")
def test_an_extra_works_alone_in_an_empty_environment(extra, wheel, tmp_path):
    uv, python = [sys.executable, "-m", "uv", "--quiet", "--system-certs"], tmp_path / "environment" / "bin" / "python"
    subprocess.run([*uv, "venv", "--python", sys.executable, tmp_path / "environment"], check=True)
    wanted = f"{wheel}[{extra}]" if extra else wheel
    subprocess.run([*uv, "pip", "install", "--python", python, "-c", PINS / "dev.txt", wanted], check=True)
    (tmp_path / "program.py").write_text(PROGRAMS[extra])
    command = [python, "-I", "program.py", str(free_ports(1, DEV_PORT_OFFSETS)[0])]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
