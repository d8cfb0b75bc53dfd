"""Combines the answers to a survey: the query that precedes a command whose outcome depends on every partition.

A command runs in one partition, and cannot wait for the others. The gateway therefore asks them first
(`registry.survey`), and either refuses the command or adds what it has found to the request.
"""

from collections.abc import Sequence
from typing import Final

from google.protobuf.message import DecodeError

from konik.api.pb.incidents_pb2 import IncidentTotals, ResolveIncidentRequest
from konik.statemachine import questions
from konik.statemachine.entry import Command, Result
from konik.statemachine.registry import METHODS, SURVEYS
from konik.statemachine.rejection import Code

_RESOLVE_INCIDENT: Final = "ResolveIncident"


def is_needed(method: str, request: bytes) -> bool:
    """Returns whether the command needs its survey. A forced deletion checks no runs."""
    return method in SURVEYS and not getattr(METHODS[method].request.FromString(request), "force", False)


def conclude(method: str, request: bytes, answers: Sequence[Result]) -> bytes | Result:
    """Returns the request of the command, or its refusal. `answers` has the survey's result from each partition.

    NOT_FOUND is left to the command. It may be a retry, whose first attempt has deleted the object.
    """
    for answer in answers:
        if answer.code not in (Code.OK, Code.NOT_FOUND):
            return answer
    if method != _RESOLVE_INCIDENT:
        return request
    shares = [IncidentTotals.FromString(answer.body) for answer in answers]
    surveyed = ResolveIncidentRequest.FromString(request)
    surveyed.totals.CopyFrom(
        IncidentTotals(
            state=next((share.state for share in shares if share.wf_runs), None),
            wf_runs=sum(share.wf_runs for share in shares),
            rescuable=sum(share.rescuable for share in shares),
            is_failed_compensation=any(share.is_failed_compensation for share in shares),
            unserved=next((share.unserved for share in shares if share.HasField("unserved")), None),
            last_joined_ms=max(share.last_joined_ms for share in shares),
        )
    )
    return surveyed.SerializeToString(deterministic=True)


def as_sent(command: Command) -> bytes:
    """Returns the request without what a gateway has added, which may differ between the retries of one client id."""
    if command.method != _RESOLVE_INCIDENT or command.client_id is None:
        return questions.without_verdicts(command.request)
    try:
        request = ResolveIncidentRequest.FromString(command.request)
    except DecodeError:
        return command.request
    request.ClearField("totals")
    request.DiscardUnknownFields()
    return request.SerializeToString(deterministic=True)
