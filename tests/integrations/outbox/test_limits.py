"""A command at a limit of the cluster is delivered, and one beyond it is refused at the application's call."""

import asyncio
from contextlib import contextmanager

import pytest

from konik.sdk import Event, Interceptor, workflow
from konik.sdk.errors import KonikError
from konik.testing import Cluster
from tests.earlier_versions import unchecked_values
from tests.integrations.outbox.applications import application

pytestmark = pytest.mark.parametrize(("library", "database"), [("sqlalchemy", "sqlite")], indirect=["database"])

listed = Event("listed", list)


@workflow
def lists(a: list, b: list, c: list) -> None:
    listed.wait("ada")


@workflow
def texts(a: str, b: str, c: str, d: str, e: str, f: str, g: str, h: str, i: str) -> None:
    pass


class Headers(Interceptor):
    def __init__(self, headers):
        self._headers = headers

    @contextmanager
    def around_start(self, workflow, headers):
        headers.update(self._headers)
        yield


def nested(depth):
    return [nested(depth - 1)] if depth > 1 else []


def with_headers(database, headers):
    application("sqlalchemy", database, interceptors=[Headers(headers)]).start(lists, [], [], [])


def with_event(app, content, id=None):
    app.start(lists.options().with_event(listed, content, id=id), [], [], [])


CALLS = {
    "header-bytes": lambda app, database, more: with_headers(database, {"baggage": "é" * 4_092 + "x" * (1 + more)}),
    "header-count": lambda app, database, more: with_headers(database, {str(n): "" for n in range(32 + more)}),
    "header-name": lambda app, database, more: with_headers(database, {"x" * (1_024 + more): ""}),
    "depth": lambda app, database, more: app.start(lists, nested(100 + more), [], []),
    "event-depth": lambda app, database, more: app.send(listed, "ada", nested(100 + more)),
    "surrogate": lambda app, database, more: app.start(lists, ["\ud800" if more else "\U0001f600"], [], []),
    "start-event-type": lambda app, database, more: with_event(app, "text" if more else []),
    "start-event-id": lambda app, database, more: with_event(app, [], "x" * (4_096 + more)),
}
SLOW_CALLS = {
    "elements": lambda app, database, more: app.start(lists, [0] * 800_000, [0] * 800_000, [0] * (900_000 + more)),
    "total": lambda app, database, more: app.start(texts, *["x" * (1_165_000 + 100 * more)] * 9),
}


@pytest.mark.parametrize("name", [*CALLS, *(pytest.param(name, marks=pytest.mark.slow) for name in SLOW_CALLS)])
@unchecked_values()
def test_the_call_refuses_what_the_cluster_would(app, database, name):
    """The outbox knows the limits of a request, and not the fuel that a check of its types would need."""
    call = (CALLS | SLOW_CALLS)[name]
    with pytest.raises(KonikError):
        call(app, database, 1)
    assert app.rows() == []
    call(app, database, 0)
    assert asyncio.run(app.outbox.flush(Cluster(lists, texts).client())) == 1
