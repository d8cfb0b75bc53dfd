"""Warns if a call repeats an id with other values, which the cluster then ignores, and of other surprises at a start.

For inputs it is no error, because a repeated call may well carry a later timestamp. The cluster refuses other plain
content of a declared event itself. Equal `Stored` or `Sealed` values have different envelopes, so they give no warning.
"""

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.runs_pb2 import PutRequestRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.logs import logger
from konik.sdk.resources.schedule_ids import is_hidden
from konik.sdk.values import losses
from konik.sdk.values.conversion import from_value
from konik.sdk.values.envelopes import envelopes_in

log = logger(__name__)


def on_started(request: RunWfRequest, run: WfRun) -> None:
    given = request.variables
    for name in run.converted_inputs:
        subject = f"the input {name} of {request.wf_spec_name}"
        losses.warn(subject, "a value arrives as a string, because the deployed code declares str. Pass a str")
    if run.was_stopped:
        log.warning(
            "The run %s already exists and was aborted or terminated, so nothing has started. "
            "To start it again, use if_exists='use-running'",
            request.id,
        )
    if names := [name for name in run.differing_inputs if name not in given or not any(envelopes_in(given[name]))]:
        if request.unless_waiting:
            message = (
                "The start was dropped, because the job %s is waiting with the same key of unless_waiting. "
                "That job keeps its own values of %s. If both must run, make those values part of the key"
            )
        else:
            message = (
                "The run %s already exists with other values of %s, so the new ones are ignored. "
                "Use another id to start another run"
            )
        log.warning(message, run.id.id, ", ".join(names))
    if run.event_content_differs:
        on_other_content(request.event_def_id.name, request.event_guid, request.event_content)


def on_requested(request: PutRequestRequest, stored: ExternalEvent) -> None:
    # Masked content comes back as asterisks, so it would always differ.
    if request.guid and not is_hidden(stored.content) and from_value(stored.content) != from_value(request.content):
        on_other_content(request.external_event_def_id.name, request.guid, request.content)


def on_other_content(event: str, id: str, content: VariableValue) -> None:
    if not any(envelopes_in(content)):
        log.warning(
            "%s was already sent with the id %s and with other content, so the new content is ignored. "
            "Use another id to send it",
            event,
            id,
        )
