"""Workflows that hold stored objects, and a cluster with a collector of those objects."""

from datetime import UTC, datetime, timedelta

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.objectstore import names as object_names
from konik.sdk import Event, collect_objects, spawn, task, workflow
from konik.testing import Cluster
from tests.durations import DAY, MONTH
from tests.workflows.envelopes.clinic import Scan, files, go, size


@workflow(retention=DAY)
def waits(scan: Scan, key: str) -> int:
    go.wait(key)
    return size(scan)


@workflow(retention=MONTH)
def returns(scan: Scan) -> Scan:
    return scan


@workflow(retention=DAY)
def spawns(scan: Scan) -> None:
    spawn(waits, scan, "child")


class World:
    """A cluster whose simulated clock also dates the objects, with a collector that has started a day ago."""

    def __init__(self, objects, monkeypatch, *workflows):
        self.cluster = Cluster(*workflows, now=datetime(2027, 1, 1, tzinfo=UTC))
        self.client, self.objects = self.cluster.client(), objects
        monkeypatch.setattr(object_names, "now", lambda: self.cluster.now.timestamp())

    async def after(self, time):
        """Lets the time pass, makes the two passes that a removal may need, and returns the contents that are left."""
        self.cluster.skip(time)
        for _ in range(2):
            await collect_objects(self.client, min_age=DAY, keep_unused=timedelta(), follow=False)
            self.cluster.skip(timedelta(hours=2))
        kinds = ("runs", "schedules", "events")
        return sorted(each.read_bytes() for kind in kinds for each in files(self.objects / "default" / kind))

    def delete_all(self, workflow):
        for run in self.cluster.runs(workflow):
            self.cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=WfRunId(id=run.read().id.id)))

    async def lose_changes(self):
        (found,) = await self.client.subscriptions()
        await self.client.subscribe(found.name, found.kinds, max_bytes=1024)

    def crowd_the_feed(self):
        for _ in range(10):
            self.cluster.start(nothing)


@workflow
def nothing() -> None:
    pass


def taker(content):
    event = Event("scanned", content, queue=10)

    @workflow(retention=DAY)
    def takes(key: str) -> None:
        taken = event.wait(key)
        go.wait(key)
        print_size(taken)

    @task
    def print_size(taken: content) -> None:
        pass

    return event, takes
