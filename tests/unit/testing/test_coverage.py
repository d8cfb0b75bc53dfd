"""coverage.py reports the same lines and branches for the kit's runs as for plain Python."""

import json
import subprocess
import sys

import pytest

FLOWS = """
from konik.sdk import parallel, task, workflow

@task
def pay(cents: int) -> int:
    if cents == 3:
        raise ValueError(cents)
    return cents

def fee(cents: int) -> int:
    '''A helper without steps.'''
    if cents > 100:
        return 0
    for _ in range(cents):
        pass
    return 1

def refund(cents: int) -> None:
    if cents:
        pay(-cents)

@workflow
def buy(prices: list[int]) -> int:
    def doubled(cents):
        return 2 * cents

    total = fee(
        len(prices)
    )
    for cents in prices:
        if cents == 1:
            continue
        elif cents == 9:
            break
        try:
            pay(cents)
        except KeyError:
            total = 0
        except ValueError:
            refund(cents)
        else:
            total += doubled(cents)
        finally:
            if total > 100:
                total = 100
    while total < 0:
        total += 1
    with parallel():
        pay(1)
        pay(2)
    match total:
        case 0:
            pay(0)
        case 5:
            return total
        case 6:
            pay(6)
    return -1
"""

TESTS = """
import os
from flows import buy
from konik.testing import Cluster, rehearse

def test_buy():
    for prices in ([1, 2, 3, 9], [4, 9]):
        if os.environ["IS_LOCAL"]:
            with rehearse(retries=False):
                buy(prices)
        else:
            assert Cluster(buy, retries=False).start(buy, prices).result in (5, -1)
"""


@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--branch"]])
def test_the_lines_of_a_workflow_are_counted(options, tmp_path, monkeypatch):
    (tmp_path / "flows.py").write_text(FLOWS)
    (tmp_path / "test_flows.py").write_text(TESTS)

    def report(is_local):
        monkeypatch.setenv("IS_LOCAL", is_local)
        for command in (["run", "--source=flows", *options, "-m", "pytest"], ["json"]):
            subprocess.run([sys.executable, "-m", "coverage", *command], cwd=tmp_path, check=True)
        found = json.loads((tmp_path / "coverage.json").read_text())["files"]["flows.py"]
        return found["missing_lines"], found.get("missing_branches")

    in_kit = report("")
    assert in_kit == report("yes") and len(in_kit[0]) == 6
