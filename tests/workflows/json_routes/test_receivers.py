"""`needs_receiver`, and the events that are refused without it."""

from uuid import UUID

import pytest

from konik.sdk import Event, FailedPrecondition, InvalidArgument, NotFound, TaskFailed, interrupt, workflow
from konik.testing import Cluster
from tests.workflows.schemas.validated_types import Bounded

packed, withdrawn, unused = Event("packed", bool), Event("withdrawn", bool), Event("counted", Bounded)
KEY = "a" * 8 + "-aaaa" * 3 + "-" + "a" * 12


@workflow
def deliver(order: UUID) -> bool:
    @interrupt(withdrawn)
    def on_withdrawn(value: bool) -> None:
        pass

    return packed.wait(order)


@workflow
def count() -> int:
    return unused.wait("key").count


@workflow
def withdraw(run: str) -> bool:
    try:
        withdrawn.interrupt(run, True, needs_receiver=True)
    except TaskFailed:
        return False
    return True


@pytest.fixture
def run(kit):
    kit.deploy(deliver, count, withdraw)
    return kit.start(deliver.options(id="a"), UUID(KEY))


def test_json_refuses_an_event_that_nobody_can_take(http, run):
    def status(path, body=True):
        return http.post(f"/v1/{path}?needs_receiver=true", body).status

    assert [status(f"events/withdrawn/{KEY}"), status("events/packed/early")] == [409, 409]
    assert [status("runs/b/events/withdrawn"), status("runs/a/events/counted", {"count": 1})] == [404, 409]
    assert [status("runs/a/events/withdrawn"), status(f"events/packed/{KEY}")] == [204, 204]
    assert run.result and status("runs/a/events/withdrawn") == 409


def test_without_the_option_an_event_is_refused_only_if_it_can_never_be_taken(http, run):
    def status(path, body=True):
        return http.post(f"/v1/{path}", body).status

    assert [status("events/withdrawn/one"), status("runs/a/events/counted", {"count": 1})] == [409, 409]
    assert [status("events/packed/early"), status("runs/later/events/withdrawn")] == [204, 204]
    assert status(f"events/packed/{KEY.upper()}") == 204
    assert run.result and [status("runs/a/events/withdrawn"), status(f"events/packed/{KEY}")] == [409, 409]


def test_the_sdk_and_a_workflow_can_demand_a_receiver(kit, run):
    with pytest.raises(FailedPrecondition):
        kit.send(packed, "nobody", True, needs_receiver=True)
    with pytest.raises(NotFound):
        kit.sync_client().interrupt("b", withdrawn, True, needs_receiver=True)
    assert kit.start(withdraw, "a").result
    for _ in range(2):  # The repetition is recognised before the receiver is missed.
        kit.send(packed, KEY, True, id="once", needs_receiver=True)
    assert not kit.start(withdraw, "a").result


def test_a_strict_workflow_checks_an_event_that_comes_before_its_run():
    cluster = Cluster(count)
    with pytest.raises(InvalidArgument, match="at least 0"):
        cluster.send(unused, "key", Bounded(-1))
    with pytest.raises(InvalidArgument, match="at least 0"):
        cluster.sync_client().interrupt("later", unused, Bounded(-1))
