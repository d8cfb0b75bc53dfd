"""Runs the survey of a command at every partition. `statemachine/partitions/surveys.py` explains surveys."""

import asyncio

from konik.cluster.partitions.interface import Partitions
from konik.cluster.replica.frontend import Call
from konik.statemachine.entry import Result, refused
from konik.statemachine.partitions import surveys
from konik.statemachine.rejection import Code


async def run(partitions: Partitions, call: Call, request: bytes, deadline_s: float | None) -> bytes | Result:
    """Returns the request to send as the command, or the command's refusal. It uses at most half of the deadline."""
    if not surveys.is_needed(call.method, request):
        return request
    query, seconds = Call(call.method, call.tenant, call.principal), None if deadline_s is None else deadline_s / 2
    while True:
        table = partitions.routing
        answers = await asyncio.gather(*(partitions[each].query(query, request, seconds) for each in table.partitions))
        if partitions.routing.version == table.version:  # Otherwise runs may have moved to a new partition.
            break
    for number, answer in enumerate(answers):
        if answer.code is Code.UNAVAILABLE:
            message = f"{call.method} needs every partition, but partition {number} cannot answer: {answer.message}"
            return refused(Code.UNAVAILABLE, message)
    return surveys.conclude(call.method, request, answers)
