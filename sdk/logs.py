"""The SDK's loggers. Their records quote runs, and reach handlers that the program chooses, so they are escaped."""

import logging
from contextlib import suppress

from konik.api.inputs.escapes import printable


def logger(name: str) -> logging.Logger:
    """Returns the logger of that name. A filter applies only to its own logger, so each one needs it."""
    found = logging.getLogger(name)
    found.addFilter(_escape)
    return found


def _escape(record: logging.LogRecord) -> bool:
    """Other records keep their template, by which tools such as Sentry group them."""
    with suppress(Exception):  # A user's `__str__` may raise. The handler reports that, as without this filter.
        message = record.getMessage()
        if (escaped := printable(message)) != message:
            record.msg, record.args = escaped, ()
    return True
