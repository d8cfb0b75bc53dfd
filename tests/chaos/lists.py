"""The list workload: a client appends numbers to a run's variable by sending events."""

import json
from random import Random

from konik.api.pb.expressions_pb2 import VariableMutationType
from konik.api.pb.ids_pb2 import VariableId, WfRunId
from konik.api.pb.variable_pb2 import Variable
from konik.sdk import Client, ThreadBuilder
from tests.chaos.users import User
from tests.chaos.workloads import COMPLETED, UNKNOWN, Workload, final_statuses

LIST = "append-only-list"
NUMBER = "number"
LENGTH = 6


def append_only_list(wf: ThreadBuilder) -> None:
    numbers = wf.declare_json_arr("numbers", [])
    for _ in range(LENGTH):
        numbers.mutate(VariableMutationType.EXTEND, wf.wait_for_event(NUMBER, return_type=list))


class Lists(Workload):
    def __init__(self, rng: Random) -> None:
        super().__init__(rng)
        self._sent: dict[str, list[int]] = {}

    async def act(self, user: User) -> None:
        """Sends each number after the previous one is acknowledged, which defines their order."""
        run = self.new_id()
        self._sent[run] = [self.rng.randrange(1_000) for _ in range(LENGTH)]
        await user.run(LIST, run, {})
        for place, number in enumerate(self._sent[run]):
            await user.send(run, NUMBER, f"{run}-{place}", [number])

    async def violations(self, client: Client) -> list[str]:
        found = []
        for run, status in (await final_statuses(client, [*self._sent])).items():
            id, kept = VariableId(wf_run_id=WfRunId(id=run), thread_run_number=0, name="numbers"), None
            if status != UNKNOWN:
                kept = json.loads((await client.call("GetVariable", id, Variable)).value.json_arr)
            if status != COMPLETED or kept != self._sent[run]:
                found.append(f"list {run} is {status}: {kept}, sent {self._sent[run]}")
        return found
