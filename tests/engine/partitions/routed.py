"""Calls on a `Partitioned` cluster that are routed and surveyed as a gateway does it."""

from typing import Any

from google.protobuf.message import Message

from konik.statemachine.commands import switch_plans
from konik.statemachine.entry import ClientId, Result
from konik.statemachine.partitions import surveys
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Code
from konik.statemachine.topology import routes, routing
from konik.testing.engine import Refused
from tests.engine.partitions.harness import Partitioned
from tests.engine.workshop import Cluster

CALLER = "default", "anonymous"


def call(
    cluster: Partitioned,
    method: str,
    request: Message,
    response: type[Message] | None = None,
    client_id: ClientId | None = None,
) -> Any:
    """Runs a command or query that one partition serves, and delivers nothing after it. Raises Refused."""
    route, raw = routes.route(method, *CALLER, client_id, request), request.SerializeToString()
    assert route.reach is not routes.Reach.ALL
    if survey := switch_plans.survey_before(method, request):
        _store_plans(cluster, survey)
    if surveys.is_needed(method, raw):
        answers = [partition.machine.query(method, *CALLER, raw) for partition in cluster.partitions]
        concluded = surveys.conclude(method, raw, answers)
        if isinstance(concluded, Result):
            raise Refused(concluded)
        request = type(request).FromString(concluded)
    first = cluster.owner(route.slot) if route.reach is routes.Reach.SLOT else cluster.partitions[0]
    result = _send(first, method, request, client_id)
    if (slot := routing.refused_slot(result)) is not None:
        result = _send(cluster.owner(slot), method, request, client_id)
    if result.code is not Code.OK:
        raise Refused(result)
    return response.FromString(result.body) if response else None


def _store_plans(cluster: Partitioned, survey: Any) -> None:
    for partition in cluster.partitions:
        while (answer := partition.machine.query(switch_plans.METHOD, *CALLER, survey.SerializeToString())).body:
            cluster.partitions[0].call(switch_plans.METHOD, survey.FromString(answer.body))
            cluster.deliver()
        if switch_plans.refuses(survey, answer.code):
            raise Refused(answer)


def _send(partition: Cluster, method: str, request: Message, client_id: ClientId | None) -> Result:
    if METHODS[method].kind is MethodKind.QUERY:
        return partition.machine.query(method, *CALLER, request.SerializeToString())
    return partition.answer(method, request, client_id)
