"""Results, fuel and stored bytes are the same for every interpreter and hash seed."""

import ast
import json
import os
import shutil
import subprocess
import sysconfig
from functools import cache
from pathlib import Path

import pytest

from tests.unit.statemachine.programs import cases, fingerprint
from tests.unit.statemachine.programs.harness import MODULE_TEXT
from tests.unit.statemachine.programs.hostile import HOSTILE
from tests.unit.statemachine.programs.lowering import lower
from tests.unit.statemachine.programs.test_operations import EVERYDAY
from tests.unit.statemachine.programs.test_statements import PROGRAMS


def sources(count):
    written = [[ast.unparse(node) for node in ast.parse(each).body] for each in PROGRAMS.strip().split("\n\n")]
    return [*written, *([f"r = {each}"] for each in EVERYDAY.strip().splitlines()), *cases.generate(7, count)]


def lowered(all_sources):
    return [[lower(source) for source in case] for case in all_sources]


@cache
def expectation():
    listed = sources(20_000) + [[source] for source in HOSTILE.values()]
    programs = lowered(listed)
    digests = [*fingerprint.case_digests(MODULE_TEXT, programs), *fingerprint.unicode_digests()]
    return listed + ["Unicode"] * (len(digests) - len(listed)), json.dumps([MODULE_TEXT, programs]), digests


def interpreter(version):
    """Looks on the PATH and among pyenv's versions."""
    for path in (shutil.which(f"python{version}"), *Path.home().glob(f".pyenv/versions/{version}.*/bin/python")):
        if path and subprocess.run([path, "-V"], capture_output=True).returncode == 0:
            return path
    pytest.skip(f"Python {version} is not installed")


@pytest.mark.thorough
@pytest.mark.parametrize("version", ["3.11", "3.12", "3.13", "3.14"])
def test_other_interpreters_and_hash_seeds_agree(version):
    python = interpreter(version)
    listed, document, expected = expectation()
    # The evaluator needs only protobuf, whose extension module works with every version.
    start = f"import runpy, site; site.addsitedir({sysconfig.get_path('purelib')!r}); "
    start += f"runpy.run_module({fingerprint.__name__!r}, run_name='__main__')"
    environment = os.environ | {"PYTHONHASHSEED": version.replace(".", ""), "TZ": "Asia/Kolkata"}
    child = subprocess.run(
        [python, "-Bc", start],
        input=document,
        capture_output=True,
        text=True,
        env=environment,
        cwd=Path(__file__).parents[4],
    )
    assert child.returncode == 0, child.stderr
    assert [case for case, a, b in zip(listed, expected, child.stdout.split(), strict=True) if a != b] == []
