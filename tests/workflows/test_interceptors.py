"""Interceptors, and the headers that travel from a caller to each task."""

import asyncio
from contextlib import asynccontextmanager, contextmanager, suppress
from contextvars import ContextVar
from datetime import timedelta

import pytest

from konik.sdk import (
    Client,
    CompleteLater,
    Interceptor,
    InvalidArgument,
    RunFailed,
    SettingError,
    restart,
    spawn,
    task,
    task_context,
    workflow,
)
from konik.testing import Cluster

user = ContextVar("user", default="nobody")


class User(Interceptor):
    @contextmanager
    def around_start(self, workflow, headers):
        headers["user"] = user.get()
        yield

    @contextmanager
    def around_task(self, context):
        token = user.set(context.headers.get("user", "no header"))
        try:
            yield
        finally:
            user.reset(token)


class Recorder(Interceptor):
    """Tries to suppress every exception."""

    def __init__(self, name, seen):
        self.name, self.seen = name, seen

    @contextmanager
    def around_task(self, context):
        self.seen.append(f"{self.name} before")
        try:
            yield
        except Exception as error:
            self.seen.append(f"{self.name} {type(error).__name__}")
        else:
            self.seen.append(f"{self.name} after")


@task
def whoami() -> str:
    context = task_context()
    return f"{context.workflow}/{context.task}/{user.get()}"


@task
async def whoami_async() -> str:
    return user.get()


@workflow
def child() -> str:
    return whoami()


@workflow
def detached() -> str:
    return whoami()


@workflow
async def parent(again: bool) -> list[str]:
    if again:
        restart(False)
    spawn(detached)
    return [whoami(), child(), await whoami_async()]


def as_ada(start):
    token = user.set("ada")
    try:
        return start()
    finally:
        user.reset(token)


def test_headers_reach_the_tasks_of_a_run_of_its_children_and_after_a_restart():
    cluster = Cluster(parent, interceptors=[User()])
    run = as_ada(lambda: cluster.start(parent, True))
    assert run.result == ["parent/whoami/ada", "child/whoami/ada", "ada"]
    assert [each.result for each in cluster.runs(detached)] == ["detached/whoami/ada"]


def test_the_blocking_client_sees_the_callers_context_and_a_schedule_has_no_headers():
    cluster = Cluster(child, interceptors=[User()])
    assert as_ada(lambda: cluster.sync_client().start(child)).result() == "child/whoami/ada"
    as_ada(lambda: cluster.start(child.every("0 * * * *")))
    cluster.skip(timedelta(hours=1))
    assert cluster.runs(child)[0].result == "child/whoami/no header"


@pytest.mark.parametrize(
    ("outcome", "seen_as", "status"),
    [
        ("fine", "after", "COMPLETED"),
        (KeyError("x"), "KeyError", "ERROR"),
        (object(), "ValueConversionError", "RUNNING"),
        (CompleteLater(60), "after", "RUNNING"),
    ],
)
def test_interceptors_nest_and_see_errors_but_cannot_suppress_them(outcome, seen_as, status):
    def function():
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    seen = []
    cluster = Cluster(child, interceptors=[Recorder("outer", seen), Recorder("inner", seen)], retries=False)
    cluster.replace(whoami, function)
    assert cluster.start(child).status == status
    assert seen == ["outer before", "inner before", f"inner {seen_as}", f"outer {seen_as}"]


def test_an_interceptor_that_raises_fails_the_attempt_before_its_function():
    class Closed(Interceptor):
        def around_task(self, context):
            raise PermissionError("closed")

    cluster = Cluster(child, interceptors=[Closed()], retries=False)
    with pytest.raises(RunFailed, match="PermissionError: closed"):
        _ = cluster.start(child).result
    assert cluster.calls == []


def test_only_an_async_task_takes_an_async_context_manager():
    class Waiting(Interceptor):
        @asynccontextmanager
        async def around_task(self, context):
            await asyncio.sleep(0)
            user.set("async")
            with suppress(Exception):
                yield

    async def replacement():
        return user.get()

    cluster = Cluster(child, interceptors=[Waiting()], retries=False)
    with pytest.raises(RunFailed, match="Waiting.around_task must return a context manager for whoami"):
        _ = cluster.start(child).result
    cluster.replace(whoami, replacement)
    assert cluster.start(child).result == "async"


@pytest.mark.parametrize(
    ("given", "error", "message"),
    [
        ({"id": 7}, SettingError, "the header 'id' is int"),
        ({"big": "x" * 8_190}, InvalidArgument, "1 headers of 8,193 bytes"),
        ({str(number): "" for number in range(33)}, InvalidArgument, "33 headers"),
    ],
)
def test_bad_headers_start_no_run(given, error, message):
    class Giving(Interceptor):
        @contextmanager
        def around_start(self, workflow, headers):
            headers.update(given)
            yield

    cluster = Cluster(child, interceptors=[Giving()], retries=False)
    with pytest.raises(error, match=message):
        cluster.start(child)
    assert cluster.runs(child) == []


@pytest.mark.parametrize("given", [User(), [User], [print]])
def test_a_client_refuses_anything_but_a_list_of_interceptors(given):
    with pytest.raises(SettingError, match=r"interceptors=\[Logged\(\)\]"):
        Client(interceptors=given)


def test_an_async_around_start_is_explained():
    class Waiting(Interceptor):
        async def around_start(self, workflow, headers): ...

    with pytest.raises(SettingError, match="Waiting.around_start must return a context manager; write it with a plain"):
        Cluster(child, interceptors=[Waiting()]).start(child)
