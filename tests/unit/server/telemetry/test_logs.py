"""What a node's log says of an unexpected exception."""

import logging
import os
import sys
from collections.abc import Iterator
from io import StringIO
from pathlib import Path

import pytest
import structlog

from konik.cluster.config import Config
from konik.server.telemetry import logs


@pytest.fixture(autouse=True)
def as_before() -> Iterator[None]:
    """Logging is set up for the whole process, in which other tests follow."""
    root = logging.getLogger()
    before = root.handlers[:], root.level
    yield
    structlog.reset_defaults()
    structlog.contextvars.clear_contextvars()
    root.handlers[:], root.level = before


@pytest.fixture(params=["text", "json", "journal"])
def written(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> StringIO:
    """What the log writes."""
    stream = StringIO()
    monkeypatch.setattr(sys, "stderr", stream)
    logs.configure(Config.model_construct(log_format=request.param, log_level="info", node="node-1"))
    return stream


def failing(secret: str) -> Exception:
    """An exception whose text tells a value, as one of its frames does."""
    try:
        try:
            int(secret)
        except ValueError as error:
            raise KeyError(secret) from error
    except KeyError as error:
        return error
    raise AssertionError("it did not fail")


def test_an_exception_is_logged_with_its_place_and_without_any_value(written: StringIO) -> None:
    structlog.get_logger().error("unexpected error inside a command", exc_info=failing("hunter2"))
    logging.getLogger("library").error("it fails", exc_info=failing("hunter2"))
    text = written.getvalue()
    assert "ValueError" in text and text.count("in failing") == 4
    assert "hunter2" not in text


def test_a_broken_assertion_and_an_error_of_the_system_are_logged_with_their_texts(written: StringIO) -> None:
    structlog.get_logger().error("unexpected", exc_info=AssertionError("thread 0 has no NodeRun 3"))
    structlog.get_logger().error("unexpected", exc_info=OSError(28, "No space left on device"))
    assert "thread 0 has no NodeRun 3" in written.getvalue()
    assert "No space left on device" in written.getvalue()


def test_the_journal_gets_a_priority_with_each_line_and_no_time(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    with (tmp_path / "journal").open("w+") as stream:
        found = os.fstat(stream.fileno())
        monkeypatch.setenv("JOURNAL_STREAM", f"{found.st_dev}:{found.st_ino}")
        monkeypatch.setattr(sys, "stderr", stream)
        logs.configure(Config.model_construct(log_format="auto", log_level="info", node="node-1"))
        structlog.get_logger().warning("the disk is full", error="no room")
        structlog.get_logger().error("a defect", exc_info=failing("secret"))
        stream.seek(0)
        first, *trace = stream.read().splitlines()
    assert first.startswith("<4>") and "the disk is full" in first and "2026" not in first
    assert trace and all(line.startswith("<3>") for line in trace)


def test_control_characters_are_escaped(written: StringIO) -> None:
    text = "a\x1b[2J\x9b\u202e"
    structlog.get_logger().warning(text, run=text, exc_info=OSError(text))
    logging.getLogger("library").warning("%s", text)
    assert written.getvalue().count("[2J") == 4 and not {"\x1b", "\x9b", "\u202e"} & set(written.getvalue())
