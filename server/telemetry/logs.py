"""Configures a node's logs: text for terminals and systemd's journal, or JSON. Logs never contain user values."""

import logging
import os
import sys
import traceback
from collections.abc import Callable

import structlog

from konik.api.inputs.escapes import printable
from konik.cluster.config import Config

PRIORITIES = {"critical": 2, "error": 3, "warning": 4, "info": 6, "debug": 7}
"""The syslog priority of each level."""


_PLAIN = structlog.dev.ConsoleRenderer(colors=False, pad_event_to=0, exception_formatter=structlog.dev.plain_traceback)


def _for_the_journal(logger: object, method: str, event: structlog.typing.EventDict) -> str:
    """Each line begins with its priority, so that `journalctl -p warning` finds it; the journal has the time."""
    priority = PRIORITIES.get(event.pop("level", method), 6)
    return "\n".join(f"<{priority}>{line}" for line in str(_PLAIN(logger, method, event)).splitlines())


def _escaped(logger: object, method: str, event: structlog.typing.EventDict) -> structlog.typing.EventDict:
    """Names come from callers, and structlog's renderer for text writes a string without spaces as it is."""
    return {name: printable(value) if isinstance(value, str) else value for name, value in event.items()}


_RENDERERS: dict[str, Callable[[], structlog.typing.Processor]] = {
    "json": structlog.processors.JSONRenderer,
    "journal": lambda: _for_the_journal,
    "text": lambda: structlog.dev.ConsoleRenderer(
        colors=sys.stderr.isatty(), exception_formatter=structlog.dev.plain_traceback
    ),
}


def _detect_format() -> str:
    """Chooses the format for standard error. systemd identifies the journal's socket in JOURNAL_STREAM."""
    if sys.stderr.isatty():
        return "text"
    try:
        own = os.fstat(sys.stderr.fileno())
    except OSError:
        return "json"
    return "journal" if os.environ.get("JOURNAL_STREAM") == f"{own.st_dev}:{own.st_ino}" else "json"


def configure(config: Config, **fields: object) -> None:
    """Every logger, structlog's and the standard library's, writes to standard error in one form.

    Each line has the node's name and `fields`. They are not context variables, which callbacks from threads would lack.
    """
    fields = {"node": config.node, **fields}
    form = _detect_format() if config.log_format == "auto" else config.log_format
    shared: list[structlog.typing.Processor] = [
        structlog.contextvars.merge_contextvars,
        lambda _logger, _method, event: {**event, **{name: event.get(name, value) for name, value in fields.items()}},
        structlog.stdlib.add_log_level,
    ]
    if form != "journal":
        shared.append(structlog.processors.TimeStamper(fmt="iso", utc=True))
    last: list[structlog.typing.Processor] = [
        structlog.processors.ExceptionRenderer(_trace),
        *([] if form == "json" else [_escaped]),
        _RENDERERS[form](),
    ]
    level = logging.getLevelName(config.log_level.upper())
    structlog.configure(
        processors=[*shared, *last],
        wrapper_class=structlog.make_filtering_bound_logger(level),
        logger_factory=structlog.WriteLoggerFactory(sys.stderr),  # One write per line, as processes share the stream.
        cache_logger_on_first_use=True,
    )
    formatter = structlog.stdlib.ProcessorFormatter(
        foreign_pre_chain=shared, processors=[structlog.stdlib.ProcessorFormatter.remove_processors_meta, *last]
    )
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(formatter)
    logging.basicConfig(handlers=[handler], level=level, force=True)
    logging.getLogger("httpx2").setLevel(logging.WARNING)  # It logs every request.
    logging.captureWarnings(True)


_SAFE_EXCEPTIONS = (AssertionError, OSError)


def _trace(exc_info: structlog.typing.ExcInfo) -> str:
    """Formats the traceback and type of an exception and of its causes.

    Messages are omitted unless Konik or the operating system wrote them. That of `int("secret")` quotes the argument.
    """
    parts: list[str] = []
    error: BaseException | None = exc_info[1]
    while error is not None:
        text = f": {error}" if isinstance(error, _SAFE_EXCEPTIONS) else ""
        parts.insert(0, "".join([*traceback.format_tb(error.__traceback__), type(error).__name__, text]))
        error = error.__cause__ or error.__context__
    return "\n\nwhich led to\n\n".join(parts)
