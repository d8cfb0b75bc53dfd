"""The compiler compiles the code that Python has loaded, whatever has happened to its file since."""

import importlib
import linecache
import os
import sys
import zipfile

import pytest

from konik.sdk import WorkflowError, WorkflowSyntaxError, workflow
from konik.sdk.registration.tasks import is_stub
from konik.sdk.source_files import definitions_of
from konik.testing import Cluster

PRICE = "from konik.sdk import workflow\n@workflow\ndef price(n: int) -> int:\n    return n * {}\n"
CALLER = "from konik.sdk import workflow\nimport rates\n@workflow\ndef price(n: int) -> int:\n    return {}\n"
RATES = """from dataclasses import dataclass
def rate(n: int) -> int:
    return n * {}
@dataclass
class Line:
    n: int
    def total(self) -> int:
        return self.n * {}
"""


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    yield tmp_path
    for name in ("prices", "rates"):
        sys.modules.pop(name, None)


def imported(folder, name, text):
    (folder / f"{name}.py").write_text(text)
    importlib.invalidate_caches()
    return importlib.reload(sys.modules[name]) if name in sys.modules else importlib.import_module(name)


def result_of(flow):
    result = Cluster(flow).start(flow, 100).result
    assert result == flow.function(100)
    return result


@pytest.mark.parametrize("later", [PRICE.format(30), "\n\n" + PRICE.format(3), "def broken(:", "", None])
def test_a_workflow_survives_any_change_of_its_file(folder, later):
    prices = imported(folder, "prices", PRICE.format(2))
    if later is None:
        (folder / "prices.py").unlink()
    else:
        (folder / "prices.py").write_text(later)
    linecache.checkcache()  # as every traceback does
    assert result_of(prices.price) == 200
    assert prices.price.compile().sources[0].text.endswith("return n * 2")


def test_each_workflow_keeps_its_code_across_a_reload(folder):
    before = imported(folder, "prices", PRICE.format(2)).price
    after = imported(folder, "prices", PRICE.format(30)).price
    assert (result_of(before), result_of(after)) == (200, 3000)


@pytest.mark.parametrize(("loaded", "later"), [("...", "return n"), ("return n", "...")])
def test_a_task_is_a_stub_if_its_loaded_body_is_one(folder, loaded, later):
    text = "from konik.sdk import task\n@task\ndef rate(n: int) -> int:\n    {}\n"
    rates = imported(folder, "rates", text.format(loaded))
    (folder / "rates.py").write_text(text.format(later))
    linecache.checkcache()
    assert is_stub(rates.rate) == (loaded == "...")


def test_a_reloaded_helper_is_compiled_as_reloaded(folder):
    imported(folder, "rates", RATES.format(2, 2))
    assert result_of(imported(folder, "prices", CALLER.format("rates.rate(n)")).price) == 200
    imported(folder, "rates", RATES.format(30, 2))
    assert result_of(imported(folder, "prices", CALLER.format("rates.rate(n)")).price) == 3000


@pytest.mark.parametrize("call", ["rates.rate(n)", "rates.Line(n).total()"])
@pytest.mark.parametrize("later", [RATES.format(3, 3), "\n" + RATES.format(2, 2), "def broken(:"])
def test_a_helper_whose_source_is_lost_is_refused_at_its_call(folder, call, later):
    imported(folder, "rates", RATES.format(2, 2))
    prices = imported(folder, "prices", CALLER.format(call))
    (folder / "rates.py").write_text(later)
    with pytest.raises(WorkflowSyntaxError, match="rates.py has changed since Python loaded") as refusal:
        prices.price.compile()
    assert refusal.value.lineno == 5


def test_a_change_of_another_function_does_not_matter(folder):
    imported(folder, "rates", RATES.format(2, 2))
    prices = imported(folder, "prices", CALLER.format("rates.rate(n)"))
    (folder / "rates.py").write_text(RATES.format(2, 30))
    assert result_of(prices.price) == 200


def test_a_generator_that_was_made_awaitable_has_not_changed(folder):
    rates = imported(folder, "rates", "import types\n@types.coroutine\ndef pause():\n    yield\n")
    assert [each.name for each in definitions_of(rates.pause)[1]] == ["pause"]


def test_a_special_method_whose_source_is_lost_is_not_skipped(folder):
    text = RATES.format(2, 2) + "    def __str__(self) -> str:\n        return 'a'\n"
    imported(folder, "rates", text)
    prices = imported(folder, "prices", CALLER.format("len(str(rates.Line(n)))"))
    (folder / "rates.py").write_text(text.replace("'a'", "'abc'"))
    with pytest.raises(WorkflowError, match="has changed since Python loaded __str__"):
        prices.price.compile()


def test_stale_bytecode_is_noticed(folder, monkeypatch):
    """Python trusts its cache if the file has the same size and time."""
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    imported(folder, "rates", RATES.format(2, 2))
    written = (folder / "rates.py").stat()
    (folder / "rates.py").write_text(RATES.format(3, 2))
    os.utime(folder / "rates.py", ns=(written.st_atime_ns, written.st_mtime_ns))
    assert importlib.reload(sys.modules["rates"]).rate(100) == 200
    with pytest.raises(WorkflowSyntaxError, match="__pycache__"):
        imported(folder, "prices", CALLER.format("rates.rate(n)")).price.compile()


def test_a_module_can_come_from_an_archive(folder, monkeypatch):
    with zipfile.ZipFile(folder / "app.zip", "w") as archive:
        archive.writestr("prices.py", PRICE.format(2))
    monkeypatch.syspath_prepend(folder / "app.zip")
    assert result_of(importlib.import_module("prices").price) == 200


def test_a_function_that_pytest_has_rewritten_is_compiled():
    @workflow
    def checked(n: int) -> int:
        assert n > 0
        return n

    assert result_of(checked) == 100
