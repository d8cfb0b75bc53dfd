"""Code outside the engines does not ask which engine a run has. `make layers` checks that it imports neither."""

import re
from pathlib import Path

STATEMACHINE = Path(__file__).parents[2] / "statemachine"
QUESTION = re.compile(r"semantics (is|==|!=)|spec\.module\b|compiled import .*\b(PYTHON|LITTLEHORSE)\b")


def test_runs_commands_and_queries_do_not_ask_for_the_engine():
    files = [path for package in ("runs", "commands", "queries") for path in (STATEMACHINE / package).rglob("*.py")]
    assert len(files) > 50
    assert [path.name for path in files if QUESTION.search(path.read_text(encoding="utf-8"))] == []
