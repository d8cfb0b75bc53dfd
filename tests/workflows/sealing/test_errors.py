"""The errors of a task with sealed values: holders of the key read them, and nothing that is exported has them."""

import asyncio
import dataclasses
import logging
import traceback
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, contextmanager
from contextvars import Context, copy_context
from datetime import timedelta
from typing import Annotated

import pydantic
import pytest

from konik.sdk import (
    CompleteLater,
    Interceptor,
    RunFailed,
    Sealed,
    Stream,
    configure_values,
    task,
    task_context,
    undo,
    workflow,
)
from konik.sdk.values.sealing import has_secret, watching_secrets
from konik.sdk.values.settings import keyring
from konik.testing import Cluster
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.envelopes.clinic import KEY, OTHER_KEY, Secret
from tests.workflows.sealing.faults import FAULTS, Declined, Unavailable, call, flow, throw
from tests.workflows.sealing.marker import MARKER, has_marker, sentry_of_the_guide, watching

pytestmark = pytest.mark.slow


class Marked(Exception):
    secret: Secret


class Logged(Interceptor):
    @contextmanager
    def around_task(self, context):
        try:
            yield
        except BaseException as error:
            dump = traceback.TracebackException.from_exception(error, capture_locals=True)
            logging.getLogger("konik.test").exception("%r %r %r %s", error, error.args, vars(error), [*dump.format()])
            raise


def watched(flow):
    cluster = Cluster(flow, interceptors=[sentry_of_the_guide(), Logged()], retries=False)
    cluster.sync_client().subscribe("all")
    return cluster


@pytest.mark.parametrize(("is_async", "fault"), [(one, each) for one in (False, True) for each in FAULTS])
def test_nothing_that_is_exported_has_the_value(is_async, fault):
    with watching() as exports:
        cluster = watched(flow)
        run = cluster.start(flow, MARKER, fault, is_async)
        assert (run.status == "COMPLETED") == (fault == "result")  # The workflow ignores the result.
        assert exports.events and "cannot be converted" not in exports.places()["logs"]
        assert exports.leaks(cluster) == []


def test_the_search_finds_a_value_that_is_not_sealed():
    @task
    def open_call(key: str) -> None:
        raise ValueError(key)

    @workflow
    def open_flow(key: str) -> None:
        open_call(key)

    with watching() as exports:
        cluster = watched(open_flow)
        cluster.start(open_flow, MARKER)
        assert exports.leaks(cluster) == ["logs", "spans", "sentry", "log", "state", "feed"]


def fetch() -> Secret:
    return MARKER


pieces = Stream("pieces", Secret)
SOURCES = {
    "checkpoint": lambda: int(task_context().checkpoint(str.strip, task_context().checkpoint(fetch))),
    "stream": lambda: pieces.write(MARKER) or int(MARKER),
    "error": lambda: throw(Marked(MARKER)),
    "cause": lambda: throw(ExceptionGroup("several", [Declined(MARKER)])),
}


@pytest.mark.parametrize("source", SOURCES)
def test_a_sealed_value_that_the_signature_lacks_is_not_exported(source):
    @task
    def plain(source: str) -> None:
        SOURCES[source]()

    @workflow
    def plain_flow(source: str) -> None:
        plain(source)

    with watching() as exports:
        cluster = watched(plain_flow)
        assert cluster.start(plain_flow, source).status == "ERROR"
        assert exports.leaks(cluster) == []


def test_a_validator_that_refuses_an_input_is_not_exported():
    @dataclasses.dataclass
    class Checked:
        secret: str

        def __post_init__(self):
            if task_context().task:
                raise ValueError(self.secret)

    @task
    def check(value: Annotated[Checked, Sealed()]) -> None: ...

    @workflow
    def checked(value: Annotated[Checked, Sealed()]) -> None:
        check(value)

    with watching() as exports:
        cluster = watched(checked)
        cluster.start(checked, Checked(MARKER))
        assert MARKER in cluster.incidents()[0].error
        assert exports.leaks(cluster) == []


def readings(cluster, run):
    with pytest.raises(RunFailed) as failed:
        run.result  # noqa: B018
    return [failed.value.cause.text, failed.value.message, cluster.incidents()[0].error, konik("show", "run").stdout]


def test_clients_and_konik_show_read_the_error_only_with_the_key(monkeypatch):
    cluster = connect(monkeypatch, Cluster(flow, retries=False))
    run = cluster.start(flow.options(id="run"), MARKER, "text and attributes")

    configure_values(keys={"two": OTHER_KEY, "one": KEY})
    texts = readings(cluster, run)
    assert all(f"503 for {MARKER}" in each for each in texts) and "Traceback" in texts[-1]
    for keys in ({}, {"one": OTHER_KEY}):
        configure_values(keys=keys)
        assert all("*****" in each and not has_marker(each) for each in readings(cluster, run))


def test_each_failed_compensation_and_each_run_of_an_incident_is_read_only_with_the_key(monkeypatch):
    @task
    def release(key: Secret) -> None:
        raise Unavailable(key, status)

    @workflow
    def booking(first: Secret, second: Secret) -> None:
        undo(release, first)
        undo(release, second)
        call(first, "text and attributes")

    def texts(run):
        with pytest.raises(RunFailed) as failed:
            run.result  # noqa: B018
        return [cause.text for _, cause in failed.value.failed_compensations]

    def listed():
        (incident,) = (each for each in cluster.incidents() if each.step == "call")
        return konik("incidents", "runs", incident.id).stdout

    cluster, status = connect(monkeypatch, Cluster(booking, retries=False)), 503
    runs = [cluster.start(booking.options(id=id), f"{id}1", f"{id}2") for id in "ab"]
    assert [texts(each) for each in runs] == [["503 for a2", "503 for a1"], ["503 for b2", "503 for b1"]]
    assert "release failed: Unavailable: 503 for a2" in konik("show", "a").stdout
    assert "503 for a1" in listed() and "503 for b1" in listed()

    status = 504
    runs[1].rescue(compensations=True)
    assert texts(runs[1]) == ["503 for b2", "503 for b1"]  # The run lists the first failure, sealed or not.

    configure_values(keys={})
    assert texts(runs[0]) == ["*****"] * 2 and "503" not in listed() + konik("show", "a").stdout


def test_the_incident_of_a_parent_has_the_error_of_its_child():
    @workflow
    async def parent(key: Secret) -> None:
        await flow(key, "text and attributes")

    cluster = Cluster(parent, retries=False)
    cluster.start(parent, MARKER)
    assert [each.error.endswith(f"503 for {MARKER}") for each in cluster.incidents()] == [True, True]


@pytest.mark.parametrize(("fault", "text"), [("cause", "caused by ValueError: invalid literal"), ("long", "…")])
def test_a_cause_and_the_start_of_a_long_text_are_read(fault, text):
    configure_values(keys={"k" * 64: KEY})
    with pytest.raises(RunFailed) as failed:
        Cluster(flow, retries=False).start(flow, MARKER, fault).result  # noqa: B018
    assert text in str(failed.value.cause) and MARKER in str(failed.value.cause)


def test_retries_except_clauses_and_incidents_work(monkeypatch):
    @task(retries=2)
    def send(key: Secret) -> None:
        raise Unavailable(key, 500 + task_context().attempt_number)

    @workflow
    def careful(key: Secret) -> str:
        try:
            send(key)
        except ConnectionError as error:
            return str(error)
        return "sent"

    cluster = connect(monkeypatch, Cluster(careful, retries=True))
    runs = [cluster.start(careful.options(id=key), key) for key in ("first", "second")]
    (incident,) = cluster.incidents()
    assert (incident.state, incident.runs, incident.error) == (
        "retrying",
        2,
        f"Unavailable: 500 for {incident.latest_run}",
    )
    assert "500 for first" in konik("show", "first").stdout

    cluster.skip(timedelta(hours=1))
    assert [each.result for each in runs] == ["*****"] * 2 and cluster.incidents() == []


def test_an_interceptor_decides_by_classes_and_attributes_and_its_cause_is_the_real_error():
    class Translated(Interceptor):
        @contextmanager
        def around_task(self, context):
            try:
                yield
            except Unavailable as error:
                raise LookupError(error.status) from error
            except pydantic.ValidationError as error:
                raise LookupError(error.error_count()) from None
            except FileNotFoundError as error:
                raise LookupError(error.errno) from None

    def cause(fault):
        with pytest.raises(RunFailed) as failed:
            cluster.start(flow, MARKER, fault).result  # noqa: B018
        return failed.value.cause

    cluster = Cluster(flow, interceptors=[Translated()], retries=False)
    first = cause("text and attributes")
    assert (first.text, first.cause.classes[:2], first.cause.text) == (
        "503",
        ("Unavailable", "ConnectionError"),
        f"503 for {MARKER}",
    )
    assert [cause(each).text for each in ("validation", "file name")] == ["1", "2"]


def test_a_timeout_of_an_interceptor_recognises_its_cancellation():
    class Hurried(Interceptor):
        @asynccontextmanager
        async def around_task(self, context):
            async with asyncio.timeout(0):
                yield

    @task
    async def wait(key: Secret) -> None:
        await asyncio.sleep(60)

    @workflow
    async def waiting(key: Secret) -> None:
        await wait(key)

    cluster = Cluster(waiting, interceptors=[Hurried()], retries=False)
    cluster.start(waiting, MARKER)
    assert cluster.incidents()[0].error == "TimeoutError"


def test_sentry_and_the_span_have_the_class_and_the_line():
    with watching() as exports:
        Cluster(flow, interceptors=[sentry_of_the_guide()], retries=False).start(flow, MARKER, "text and attributes")
    (reported,) = next(each for each in exports.events if "exception" in each)["exception"]["values"]
    assert reported["type"] == "Unavailable"
    assert reported["value"].startswith("*****") and "raise error" in reported["value"]
    (span,) = (each for each in exports.spans.get_finished_spans() if each.name == "call")
    assert not span.status.is_ok and span.events[0].attributes["exception.type"].endswith("Unavailable")


def test_complete_later_is_no_error_in_a_trace():
    @task
    def later() -> int:
        raise CompleteLater(60)

    @workflow
    def waiting() -> int:
        return later()

    with watching() as exports:
        Cluster(waiting).start(waiting)
    (span,) = (each for each in exports.spans.get_finished_spans() if each.name == "later")
    assert span.status.is_ok and not span.events


def use_a_key():
    return keyring().current


def in_a_pool(function):
    with ThreadPoolExecutor() as pool:
        return pool.submit(function).result()


@pytest.mark.parametrize("has_old_context", [False, True])
def test_a_value_that_another_thread_has_opened_is_not_exported(has_old_context):
    @task
    def give() -> Secret:
        contexts.append(copy_context())
        return MARKER

    @workflow
    def giving() -> Secret:
        return give()

    @task
    def pooled() -> None:
        context = contexts[0] if has_old_context else Context()
        int(in_a_pool(lambda: context.run(change.value, giving)))

    @workflow
    def pooling() -> None:
        pooled()

    client, contexts = Cluster(giving, retries=False).sync_client(), []
    client.subscribe("all")
    client.start(giving)
    *_, change = client.changes("all", follow=False)
    with watching() as exports:
        cluster = watched(pooling)
        cluster.start(pooling)
        assert MARKER in cluster.incidents()[0].error
        assert exports.leaks(cluster) == []


def test_a_use_by_the_main_thread_by_another_attempt_or_before_the_attempt_does_not_count():
    def other_attempt():
        with watching_secrets():
            use_a_key()

    in_a_pool(use_a_key)
    with watching_secrets():
        Context().run(use_a_key)
        in_a_pool(other_attempt)
        assert not has_secret()
        in_a_pool(use_a_key)
        assert has_secret()
