"""LittleHorse would drop these fields, and so list every run or lose the event. The client refuses first."""

import asyncio
from datetime import timedelta

import grpc
import pytest

from konik.sdk import Client, Event, Unimplemented, WorkflowError, workflow

paid = Event("paid", int)


@workflow
def buy(customer: str) -> int:
    return paid.wait(customer)


class LittleHorse(Client):
    async def call(self, name, request, answer, **options):
        assert name == "GetMachineVersion", f"{name} was sent to a cluster that cannot apply it"
        raise Unimplemented(name, grpc.StatusCode.UNIMPLEMENTED, "")


@pytest.mark.parametrize(
    "use",
    [
        lambda client: anext(client.runs(buy, where={"customer": "Ada"})),
        lambda client: anext(client.runs(buy, status="failed")),
        lambda client: client.start(buy.options().with_event(paid, 1), "Ada"),
        lambda client: client.start(buy.options(delay=timedelta(hours=1)), "Ada"),
        lambda client: client.subscribe("feed", statuses=["failed"]),
    ],
    ids=["where", "failed", "with_event", "delay", "subscribe"],
)
def test_a_feature_that_the_cluster_lacks_is_refused(use):
    async def attempt():
        await use(LittleHorse())

    with pytest.raises(WorkflowError, match="needs Konik 0.8 or later"):
        asyncio.run(attempt())


class OldCluster(Client):
    async def call(self, name, request, answer, **options):
        assert name.startswith("Get"), f"{name} was sent to a cluster that cannot finish the change"
        return answer(active=3, supported=3) if name == "GetMachineVersion" else answer()


@pytest.mark.parametrize(
    "use",
    [
        lambda client: client.deploy(buy, from_now_on=True),
        lambda client: client.deploy(workflow(from_now_on=True)(buy.function)),
        lambda client: client.migrate(buy, from_now_on=True),
        lambda client: client.rollback(buy, from_now_on=True),
    ],
    ids=["deploy", "option", "migrate", "rollback"],
)
def test_an_old_release_is_refused_before_anything_changes(use):
    async def attempt():
        await use(OldCluster())

    with pytest.raises(WorkflowError, match="needs Konik 0.8 or later on every node"):
        asyncio.run(attempt())
