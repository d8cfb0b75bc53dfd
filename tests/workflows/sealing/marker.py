"""The marker, and the search for it in everything that leaves a process."""

import base64
import hashlib
import json
import logging
import warnings
from contextlib import ExitStack, contextmanager
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

import sentry_sdk
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from sentry_sdk.integrations.logging import LoggingIntegration

from konik.sdk import tracing
from konik.sdk.language import streams
from konik.testing.engine import Engine
from tests.workflows.envelopes.clinic import state_of

MARKER = "".join(["zq7x", "k9wv", "j3pf", "h5yb"])
"""Tracebacks quote source lines, so no line has it."""
NUMBER = str(7**23)
"""The marker for the agents' model server, which passes only numbers to tools."""


def _encodings(data):
    yield from (data, data.upper(), data[::-1], data.hex().encode(), data.decode().encode("utf-16-le"))
    yield from (hashlib.new(name, data).hexdigest().encode() for name in ("md5", "sha1", "sha256"))
    for offset in range(3):  # Base64 depends on the position, and its ends depend on the neighbours.
        for encode in (base64.b64encode, base64.urlsafe_b64encode):
            yield encode(bytes(offset) + data)[4:-4]


ENCODINGS = {*_encodings(MARKER.encode()), *_encodings(NUMBER.encode())}


def has_marker(data):
    data = data if isinstance(data, bytes) else data.encode(errors="backslashreplace")
    return any(each in data for each in ENCODINGS)


def sentry_of_the_guide():
    guide = Path(__file__).parents[3] / "docs/guides/interceptors.md"
    exec(guide.read_text().split("```python")[1].split("```")[0], names := {"__name__": "guide"})
    return names["Sentry"]()


class Exports:
    """What this process has given to its log, its warnings, a trace collector, Sentry and the test kit's engine."""

    def __init__(self):
        self.lines, self.events, self.entries, self.warnings, self.pieces = [], [], [], [], []
        self.spans = InMemorySpanExporter()

    def places(self, cluster=None):
        """`cluster` needs the subscription "all"."""
        found = {
            "logs": "\n".join([*self.lines, *(str(each.message) for each in self.warnings)]),
            "spans": "".join(each.to_json() for each in self.spans.get_finished_spans()),
            "sentry": json.dumps(self.events, default=repr),
            "log": b"".join(self.entries),
            "streams": "".join(self.pieces),
        }
        if cluster is not None:
            changes = cluster.sync_client().changes("all", follow=False)
            found |= {
                "state": state_of(cluster),
                "feed": b"".join(each._message.SerializeToString() for each in changes),
            }
        return found

    def leaks(self, cluster=None):
        return [name for name, data in self.places(cluster).items() if has_marker(data)]


@contextmanager
def watching(*, has_stacks=False):
    """Sentry's events have breadcrumbs and local variables. None is sent.

    With `has_stacks`, a log record has its stack. In the test kit, that includes the test's own frames.
    """
    exports, apply, encode = Exports(), Engine.apply, streams._encode
    provider = TracerProvider(shutdown_on_exit=False)
    provider.add_span_processor(SimpleSpanProcessor(exports.spans))
    module = SimpleNamespace(**vars(trace) | {"get_tracer": provider.get_tracer})  # The global one can be set once.

    def recording(engine, *commands, **options):
        exports.entries += [repr(each).encode() for each in commands]
        return apply(engine, *commands, **options)

    def encoding(stream, piece):
        exports.pieces.append(text := encode(stream, piece))
        return text

    handler, logger = logging.Handler(), logging.getLogger("konik")
    handler.emit = lambda record: exports.lines.append(logging.Formatter().format(record) + repr(record.args))
    with ExitStack() as stack:
        stack.enter_context(patch.object(tracing, "_trace", lambda: module))
        stack.enter_context(patch.object(streams, "_encode", encoding))
        stack.enter_context(patch.object(Engine, "apply", recording))
        stack.callback(logger.setLevel, logger.level)
        stack.callback(logger.removeHandler, handler)
        logger.setLevel(logging.DEBUG)
        logger.addHandler(handler)
        stack.enter_context(sentry_sdk.isolation_scope()).clear()
        stack.callback(sentry_sdk.get_global_scope().set_client, None)
        sentry_sdk.init(
            dsn="",
            release="test",
            before_send=lambda event, hint: exports.events.append(event),
            default_integrations=False,
            integrations=[LoggingIntegration(level=logging.DEBUG, event_level=logging.INFO)],
            attach_stacktrace=has_stacks,
        )
        exports.warnings = stack.enter_context(warnings.catch_warnings(record=True))
        warnings.simplefilter("always")
        yield exports
