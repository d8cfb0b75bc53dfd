"""Stores the plans of the switches that a command needs. See `statemachine/commands/switch_plans.py`."""

from konik.cluster.links.partitions import ClusterPartitions
from konik.cluster.replica.frontend import Call
from konik.statemachine.commands import switch_plans
from konik.statemachine.entry import Result
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code
from konik.statemachine.topology import slots
from konik.statemachine.topology.routing import DEFINITIONS


async def store_plans(
    partitions: ClusterPartitions, call: Call, request: bytes, deadline_s: float | None
) -> Result | None:
    """Returns the command's refusal, if any. Each plan is an entry of its own, so a retry continues the work."""
    if (survey := switch_plans.survey_before(call.method, METHODS[call.method].request.FromString(request))) is None:
        return None
    planning, raw, table = Call(switch_plans.METHOD, call.tenant, call.principal), survey.SerializeToString(), None
    seconds = None if deadline_s is None else deadline_s / 2
    while table is None or table.version != partitions.routing.version:  # A split can move runs to a new partition.
        table = partitions.routing
        home = table.owner(slots.of_wf_run(call.tenant, survey.wf_run_id))
        for number in [home] if survey.HasField("wf_run_id") else table.partitions:
            while (answer := await partitions[number].query(planning, raw, seconds)).body:
                if (
                    stored := await partitions[DEFINITIONS].command(planning, answer.body, seconds)
                ).code is not Code.OK:
                    return stored
            if switch_plans.refuses(survey, answer.code):
                return answer
    return None
