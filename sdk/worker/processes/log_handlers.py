"""Gives a child the worker's logging.

A handler that the application's import creates works in the child, where it sees the task's context. The records for
any other handler are sent to the worker.
"""

import logging
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple, override

Forward = Callable[[int, dict[str, Any]], None]
"""Takes the number of one of the worker's handlers, and the attributes of a record."""


class _Logger(NamedTuple):
    level: int
    propagates: bool
    is_disabled: bool
    handlers: list[int]


class LogSettings:
    """The worker's loggers in a form that can be pickled. `handlers` include those of `all_handlers`."""

    def __init__(self, handlers: list[logging.Handler]) -> None:
        self._handlers = [(_description(each), each.level) for each in handlers]
        self._disabled_level = logging.root.manager.disable
        self._loggers = {
            each.name: _Logger(each.level, each.propagate, each.disabled, [*map(handlers.index, each.handlers)])
            for each in _loggers()
        }

    def apply(self, forward: Forward) -> None:
        for logger in map(logging.getLogger, self._loggers):
            logger.level, logger.propagate, logger.disabled, numbers = self._loggers[logger.name]
            own, logger.handlers = logger.handlers, []
            for number in numbers:
                description, level = self._handlers[number]
                same = (each for each in own if _description(each) == description and each not in logger.handlers)
                handler = next(same, None) or _Forwarder(number, forward)
                handler.setLevel(level)
                logger.addHandler(handler)
        logging.disable(self._disabled_level)  # This also clears the loggers' cached levels.


def all_handlers() -> list[logging.Handler]:
    return [handler for each in _loggers() for handler in each.handlers]


def log_descriptors() -> set[int]:
    """The descriptors of the log files, which processes can share."""
    files = (each.stream for each in all_handlers() if isinstance(each, logging.FileHandler))
    return {each.fileno() for each in files if each}


def _loggers() -> list[logging.Logger]:
    named = logging.root.manager.loggerDict.copy().values()
    return [logging.root, *(each for each in named if isinstance(each, logging.Logger))]


def _description(handler: logging.Handler) -> str:
    """Recognises a handler in another process."""
    formatter, stream = handler.formatter, getattr(handler, "stream", None)
    classes = [type(each).__qualname__ for each in (handler, formatter, *handler.filters)]
    target = getattr(handler, "baseFilename", None) or getattr(stream, "name", None)
    return repr((handler.name, classes, getattr(formatter, "_fmt", None), target))


class _Forwarder(logging.Handler):
    def __init__(self, number: int, forward: Forward) -> None:
        super().__init__()
        self._number, self._forward = number, forward

    @override
    def emit(self, record: logging.LogRecord) -> None:
        try:
            self.format(record)  # This sets `message` and `exc_text`.
            fields = vars(record) | {"msg": record.message, "args": None, "exc_info": None}
            with suppress(OSError):
                return self._forward(self._number, _plain(fields))
            if logging.lastResort is not None:  # A process that a task has forked cannot reach the worker.
                logging.lastResort.handle(record)
        except Exception:
            self.handleError(record)


def _plain(value: Any) -> Any:
    """A record's `extra` may hold objects that cannot be pickled."""
    kind = value.__class__
    if kind is dict:
        return {str(key): _plain(each) for key, each in value.items()}
    if kind in (list, tuple):
        return [_plain(each) for each in value]
    return value if value is None or kind in (str, int, float, bool) else str(value)
