"""A dry run names the file and the line of everything that an upgrade asks the author to change."""

import re

import pytest

from konik.sdk.cli import loader
from konik.sdk.cli.errors import UsageError
from konik.sdk.client.deployment import plans
from konik.sdk.language.attempts import run_blocking
from konik.testing import Cluster
from tests.workflows.python import module_of
from tests.workflows.shop import release

HEAD = """
import logging
from dataclasses import dataclass

from konik.sdk import Event, ask, interrupt, task, validate, workflow

log = logging.getLogger(__name__)

@dataclass  # class
class Period:
    days: int

    def __post_init__(self):
        if self.days < 0:
            raise ValueError("negative")

@dataclass
class Note:
    text: str

noted = Event("noted", Note)
paid = Event("paid", Note)

@task
def fetch() -> Note:
    return Note("")
"""


def named_lines(caplog, cluster, text, words, load=module_of):
    """Returns the comments of the lines that the dry run names in its messages with these words."""
    caplog.clear()
    run_blocking(plans.plan_deploy(cluster.client(), [load(text).flow]))
    numbers = [int(each) for line in caplog.messages if words in line for each in re.findall(r"\w:(\d+)", line)]
    return [text.splitlines()[each - 1].partition("# ")[2] for each in numbers]


def test_it_names_each_validation_of_a_value_that_is_checked_on_its_arrival(caplog):
    text = f"""{HEAD}
@workflow
def flow(note: Note, other: Note) -> None:
    @interrupt(noted)
    def on_change(changed: Note) -> None:
        validate(changed)  # handler

    note = validate(note)  # input
    validate(paid.wait("key"))  # event
    answer = ask(Note, group="all")
    validate(answer)  # answer
    validate(Note(note.text))
    validate(fetch())
    other.text = ""
    validate(other)
"""
    assert sorted(named_lines(caplog, Cluster(), text, "`validate`")) == ["answer", "event", "handler", "input"]


def test_it_names_the_debug_lines_only_if_the_deployed_version_stores_them(caplog):
    text = f"""{HEAD}
@workflow
def flow(note: Note) -> None:
    log.debug("got %s", note.text)  # debug
    log.info("done")
"""
    storing = text.replace("@workflow", "@workflow(debug_logs=True)")
    assert named_lines(caplog, Cluster(module_of(storing).flow), text, "debug_logs") == ["debug"]
    assert named_lines(caplog, Cluster(module_of(text).flow), text.replace("done", "ok"), "debug_logs") == []


def test_it_names_the_class_that_needs_a_python_worker_and_where_its_values_arrive(caplog, tmp_path):
    text = f"""{HEAD}
@workflow
def flow() -> None:
    ask(Period, group="all")  # form
"""
    found = named_lines(caplog, Cluster(), text, "Python worker", lambda text: release(text, tmp_path))
    assert found == ["form", "class"]


@pytest.mark.parametrize("decorator", ["workflow", "task"])
def test_it_names_strict_false(tmp_path, monkeypatch, decorator):
    monkeypatch.setattr("sys.path", [])
    file = tmp_path / f"lax_{decorator}.py"
    file.write_text(f"from konik.sdk import {decorator}\n\n@{decorator}(strict=False)\ndef lax() -> None: ...\n")
    with pytest.raises(UsageError, match=rf"{file.name}:3: .*Remove strict=False"):
        loader.deployed_in(loader.load(str(file)))
