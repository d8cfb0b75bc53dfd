"""Lets only the worker rotate its log files. If several processes did, each would delete the others' lines.

A child filters and formats a record, where the task's context is visible, and the worker writes the line. The methods
are replaced in the classes, because a handler is already used during the import, and may be behind a `QueueListener`.
"""

import logging
from collections.abc import Callable
from contextlib import suppress
from logging.handlers import BaseRotatingHandler, RotatingFileHandler, TimedRotatingFileHandler
from typing import Any


class RotatingLogs:
    """The files that the worker's `handlers` rotate. Create it in the worker."""

    def __init__(self, handlers: list[logging.Handler]) -> None:
        self._numbers: dict[str, int] = {}
        for number, handler in enumerate(handlers):
            if isinstance(handler, BaseRotatingHandler):
                self._numbers.setdefault(handler.baseFilename, number)
        self.forward: Callable[[int, str | None], None] | None = None
        """Has the worker call `write` for the handler with this number. It is None until the import has finished."""

    def install(self) -> None:
        """Call it before the application's import."""
        self._replace(BaseRotatingHandler, "emit", self._emit)
        for kind in (RotatingFileHandler, TimedRotatingFileHandler):
            self._replace(kind, "doRollover", self._send)

    def others(self) -> set[str]:
        """The files that this process rotates by itself, because the worker has no handler for them."""
        return {each.baseFilename for each in rotating_handlers()} - self._numbers.keys()

    def _replace(self, kind: type, name: str, replacement: Callable[..., object]) -> None:
        original = getattr(kind, name)

        def method(handler: BaseRotatingHandler, *arguments: Any, **keywords: Any) -> None:
            (replacement if handler.baseFilename in self._numbers else original)(handler, *arguments, **keywords)

        setattr(kind, name, method)

    def _emit(self, handler: BaseRotatingHandler, record: logging.LogRecord) -> None:
        try:
            if not self._send(handler, line := handler.format(record)):
                with open(handler.baseFilename, "a", encoding=handler.encoding, errors=handler.errors) as file:
                    file.write(line + handler.terminator)
        except Exception:
            handler.handleError(record)

    def _send(self, handler: BaseRotatingHandler, line: str | None = None) -> bool:
        if self.forward is not None:
            with suppress(OSError):  # A process that a task has forked cannot reach the worker.
                self.forward(self._numbers[handler.baseFilename], line)
                return True
        return False


def rotating_handlers() -> list[BaseRotatingHandler]:
    """Those of this process, newest first, whether or not a logger has them."""
    handlers = (reference() for reference in vars(logging)["_handlerList"][::-1])
    return [each for each in handlers if isinstance(each, BaseRotatingHandler)]


def write(handler: Any, line: str | None) -> None:
    """Writes a child's formatted line in the worker. None stands for a task's own call of `doRollover`."""
    with suppress(Exception), handler.lock:  # An application's handler must not hold up the child's other messages.
        if line is None:
            handler.doRollover()
            return
        formats, handler.format = handler.format, logging.LogRecord.getMessage
        try:
            BaseRotatingHandler.emit(handler, logging.makeLogRecord({"msg": line}))
        finally:
            handler.format = formats
