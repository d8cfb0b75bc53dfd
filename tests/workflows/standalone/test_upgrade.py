"""A worker that starts before the cluster has standalone tasks."""

import asyncio

from konik.api.pb.metadata_requests_pb2 import GetLatestWfSpecRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import Worker, task
from konik.statemachine import version
from konik.statemachine.storage import keys
from konik.testing.client import EngineClient
from konik.testing.engine import Engine


@task
def send(to: str) -> str:
    return to


class IdleClient(EngineClient):
    async def register_task_worker(self, request):
        await asyncio.Event().wait()


def test_a_worker_does_not_wait_for_an_upgrade_and_registers_its_tasks_after_it():
    engine, pauses = Engine(active_version=version.STANDALONE_TASKS.version - 1), []

    class Clock:
        def monotonic(self):
            return sum(pauses)

        async def sleep(self, seconds):
            pauses.append(seconds)
            if len(pauses) == 20:
                engine.view.put(version.KEY, keys.number(version.KNOWN))

    async def main():
        async with Worker(IdleClient(engine, clock=Clock()), [send]):
            assert not pauses
            for _ in range(20):
                await asyncio.sleep(0)

    asyncio.run(main())
    assert engine.get("GetLatestWfSpec", GetLatestWfSpecRequest(name="task:send"), WfSpec).id.major_version == 1
    assert max(pauses) == 30
