"""Results, fuel and stored bytes are the same for every hash seed, time zone and version of Unicode."""

import ast
import json
import os
import subprocess
import sys
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.unit.statemachine.programs import cases, fingerprint
from tests.unit.statemachine.programs.harness import MODULE_TEXT
from tests.unit.statemachine.programs.hostile import HOSTILE
from tests.unit.statemachine.programs.lowering import lower
from tests.unit.statemachine.programs.written_programs import EVERYDAY, PROGRAMS


class Size(NamedTuple):
    random_cases: int
    hostile: tuple[str, ...]
    unicode_step: int


def sources(count):
    written = [[ast.unparse(node) for node in ast.parse(each).body] for each in PROGRAMS.strip().split("\n\n")]
    return [*written, *([f"r = {each}"] for each in EVERYDAY.strip().splitlines()), *cases.generate(7, count)]


def lowered(all_sources):
    return [[lower(source) for source in case] for case in all_sources]


@cache
def expectation(size):
    listed = sources(size.random_cases) + [[source] for source in size.hostile]
    programs = lowered(listed)
    digests = [*fingerprint.case_digests(MODULE_TEXT, programs), *fingerprint.unicode_digests(size.unicode_step)]
    return listed + ["Unicode"] * (len(digests) - len(listed)), json.dumps([MODULE_TEXT, programs]), digests


@pytest.mark.slow
def test_another_process_agrees_on_a_sample():
    assert_agrees(1, Size(random_cases=600, hostile=(), unicode_step=31))


@pytest.mark.slow
def test_every_character_is_treated_as_by_a_node_of_0_8_0_on_python_3_13():
    """That Python has Unicode 15.1, and such a node can share a cluster with this one."""
    digests = list(fingerprint.unicode_digests())
    recorded = "6583ced9f359dbb72e84bd5d6e09e8acdaef97e213d3cbb28c1e358332f1e06b"
    assert sha256(repr(digests).encode()).hexdigest() == recorded


@pytest.mark.fuzz
@pytest.mark.parametrize("hash_seed", [2, 3])
def test_other_hash_seeds_agree(hash_seed):
    assert_agrees(hash_seed, Size(random_cases=20_000, hostile=tuple(HOSTILE.values()), unicode_step=1))


def assert_agrees(hash_seed, size):
    listed, document, expected = expectation(size)
    environment = os.environ | {"PYTHONHASHSEED": str(hash_seed), "TZ": "Asia/Kolkata"}
    child = subprocess.run(
        [sys.executable, "-m", fingerprint.__name__, str(size.unicode_step)],
        input=document,
        capture_output=True,
        text=True,
        env=environment,
        cwd=Path(__file__).parents[4],
    )
    assert child.returncode == 0, child.stderr
    assert [case for case, a, b in zip(listed, expected, child.stdout.split(), strict=True) if a != b] == []
