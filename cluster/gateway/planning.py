"""Stores the plans of the switches that a command needs. See `statemachine/commands/switch_plans.py`."""

import asyncio
from collections.abc import Sequence
from typing import Final

from konik.api.pb.internal_pb2 import PutSwitchPlan
from konik.cluster.callers.barrier import COPY_SECONDS_MAX, NOT_COPIED
from konik.cluster.partitions.interface import Partitions
from konik.cluster.replica.frontend import Call
from konik.statemachine.commands import switch_plans
from konik.statemachine.entry import Result
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code
from konik.statemachine.topology import slots
from konik.statemachine.topology.routing import DEFINITIONS

_POLL_SECONDS: Final = 0.02


async def store_plans(partitions: Partitions, call: Call, request: bytes, deadline_s: float | None) -> Result | None:
    """Returns the command's refusal, if any. Each plan is an entry of its own, so a retry continues the work."""
    if (survey := switch_plans.survey_before(call.method, METHODS[call.method].request.FromString(request))) is None:
        return None
    planning, table = Call(switch_plans.METHOD, call.tenant, call.principal), None
    seconds = None if deadline_s is None else deadline_s / 2
    while table is None or table.version != partitions.routing.version:  # A split can move runs to a new partition.
        table = partitions.routing
        numbers: Sequence[int] = table.partitions
        if survey.HasField("wf_run_id"):
            numbers = [table.owner(slots.of_wf_run(call.tenant, survey.wf_run_id))]
        elif call.method == "MigrateWfRuns" and len(numbers) > 1:
            # The job waits for an unavailable partition, whose runs can have switched from any recent version.
            raw = survey.SerializeToString()
            answers = await asyncio.gather(*(partitions[each].query(planning, raw, seconds) for each in numbers))
            numbers = [each for each in numbers if answers[each].code is not Code.UNAVAILABLE]
            survey.migrate.from_now_on |= DEFINITIONS in numbers and len(numbers) < len(answers)
        for number in numbers:
            answer = await _store_missing(partitions, number, planning, survey, seconds)
            if answer.code is Code.UNIMPLEMENTED and number == DEFINITIONS:
                return None  # During an upgrade, other partitions can reach version 5 first.
            if switch_plans.refuses(survey, answer.code):
                return answer
    return None


async def _store_missing(
    partitions: Partitions, number: int, call: Call, survey: PutSwitchPlan, seconds: float | None
) -> Result:
    """Returns the survey's last answer, or the refusal of a plan. It waits only until this partition has the plans."""
    latest, waited_s = b"", 0.0
    while (answer := await partitions[number].query(call, survey.SerializeToString(), seconds)).body:
        if answer.body != latest:
            latest, waited_s = answer.body, 0.0
            if (stored := await partitions[DEFINITIONS].command(call, latest, seconds)).code is not Code.OK:
                return stored
        elif waited_s < COPY_SECONDS_MAX:
            waited_s += _POLL_SECONDS
            await asyncio.sleep(_POLL_SECONDS)
        else:
            return NOT_COPIED
    return answer
