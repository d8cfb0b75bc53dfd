"""Under `-X lazy_imports=all`, Konik registers and does the same as without."""

import os
import subprocess
import sys
from contextlib import contextmanager

import pytest

from tests.ports import free_ports

LAZY = os.environ | {"PYTHON_LAZY_IMPORTS": "all"}

REGISTERED = """
import sys
from importlib import import_module

import_module("konik.statemachine.machine")
import_module("konik.sdk.compiler.compiled")

def print_tables(name, value, depth=0):
    if type(value) in (dict, list):
        print(name, len(value), sorted(key for key in value if isinstance(key, str)))
    elif not depth and type(value).__module__.startswith("konik.") and hasattr(value, "__dict__"):
        for field, part in vars(value).items():
            print_tables(f"{name}.{field}", part, 1)

for module in sorted(name for name in sys.modules if name.startswith("konik.statemachine")):
    print(module)
    for name in sorted(vars(sys.modules[module])):
        if not name.startswith("__"):
            print_tables(f"{module}.{name}", getattr(sys.modules[module], name))

from konik.sdk.compiler.translation import translator
for construct in (translator.statement, translator._expression):
    print(sorted(kind.__name__ for kind in construct.registry))
"""

SHOP = """
lazy from dataclasses import dataclass
import os
from konik.sdk import Failure, task, workflow

@task
def price(order: Order) -> int:
    if not order.items:
        raise Empty()
    return 7 * len(order.items)

@workflow
def buy(order: Order) -> str:
    try:
        return f"{price(order):03} {sorted(order.items)[0].upper()} {price(Order([]))}"
    except Empty:
        return f"{price(order):03}"

@dataclass
class Order:
    items: list[str]

class Empty(Failure): ...
"""

KIT = """
import sys
from konik.testing import Cluster
from shop import Order, buy
print(Cluster(buy).start(buy, Order(["pen"])).result, sys.get_lazy_imports())
"""


def python(*arguments, **options):
    done = subprocess.run([sys.executable, *arguments], capture_output=True, text=True, **options)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.slow
def test_the_option_changes_no_registration(tmp_path):
    registered = python("-c", REGISTERED, cwd=tmp_path)
    assert "'RunWf'" in registered and "'json.dumps'" in registered and "'Match'" in registered
    assert python("-c", REGISTERED, cwd=tmp_path, env=LAZY).splitlines() == registered.splitlines()


def test_the_test_kit_runs_a_workflow_and_keeps_the_option(tmp_path):
    (tmp_path / "shop.py").write_text(SHOP)
    assert python("-c", KIT, cwd=tmp_path, env=LAZY) == "007 all\n"


@pytest.mark.slow
def test_the_commands_run_a_workflow_on_a_node(tmp_path):
    (tmp_path / "shop.py").write_text(SHOP)
    (port,) = free_ports(1, offsets=(0, 1000, 2000, 3000))
    options = {"cwd": tmp_path, "env": LAZY | {"KONIK_SERVERS": f"127.0.0.1:{port}"}}

    @contextmanager
    def running(sign, *arguments):
        command = [sys.executable, "-m", "konik", *arguments]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, **options) as process:
            try:
                assert any(line.startswith(sign) for line in process.stdout)
                yield
            finally:
                process.terminate()

    with running("ready", "dev", "--port", str(port)):
        python("-m", "konik", "deploy", "shop.py", "--yes", **options)
        for executor in ([], ["--processes", "1"], ["--processes", "1", "--preload"]):
            with running("working", "worker", "shop.py", *executor):
                result = python("-m", "konik", "start", "buy", 'order={"items": ["pen"]}', "--wait", **options)
                assert "007" in result
