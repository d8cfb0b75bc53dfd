"""Starts a worker with child processes against a scripted node, and gives it calls."""

import asyncio
from contextlib import asynccontextmanager

import psutil
import pytest

from konik.api.pb.enums_pb2 import TASK_SUCCESS
from konik.sdk import Client, Worker, from_value
from tests.unit.sdk.worker.child_tasks import act


@pytest.fixture
def working(nodes, serve, tmp_path, monkeypatch, importable_tests):
    """Starts a worker, and yields its node's stream. No process may outlive the worker."""
    monkeypatch.setenv("NOTES", str(tmp_path))

    @asynccontextmanager
    async def start(tasks=(act,), processes=1, **options):
        (stream,), _ = serve(nodes[:1])
        before = set(psutil.Process().children(recursive=True))
        try:
            async with asyncio.timeout(100), Client(nodes[0].address) as client:
                async with Worker(client, tasks, processes=processes, **options) as stream.worker:
                    yield stream
        finally:
            assert set(psutil.Process().children(recursive=True)) <= before

    return start


async def report(stream, *arguments):
    stream.put("job", *arguments)
    return await stream.reports.get()


async def result(stream, *arguments):
    found = await report(stream, *arguments)
    assert found.status == TASK_SUCCESS, found
    return from_value(found.output)
