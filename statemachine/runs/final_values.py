"""Refuses the key `$final` from a caller that may not deploy the code which would read it.

With that key, a receiver restores the fields that a class's validators have changed. Dropping the key instead would run
a validator twice, and hash a password again, for example.
"""

from itertools import islice
from typing import Final

from google.protobuf.message import Message

from konik.api.pb.security_pb2 import ACL_TASK, ACL_WORKFLOW, WRITE_METADATA
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.notes import BUILT, VALIDATED
from konik.statemachine import limits, version
from konik.statemachine.context import Reader
from konik.statemachine.definitions import latest_plan
from konik.statemachine.limits.names import TASK_PREFIX, is_task_name
from konik.statemachine.programs.codec.records import FINAL_KEY
from konik.statemachine.rejection import Rejection, wrong_fields
from konik.statemachine.runs import entrances
from konik.statemachine.runs.entrances import Entrance

_PROBLEM: Final = "only a caller that may deploy the receiver can send a value that its validators would change again"
_EXPECTED: Final = f"no key {FINAL_KEY}. Send the data from before the validators, or move the change into a task"


def require_trusted(reader: Reader, request: Message) -> None:
    """Raises INVALID_ARGUMENT. Removes the claims that the caller may not make from the request."""
    if not version.TRUSTED_FINALS.is_active(reader.txn):
        return
    if (entrance := entrances.of_request(reader, request)) is None:
        return
    if found := refusal(reader, entrance):
        raise found
    _drop_untrusted_claims(reader, entrance)


def _drop_untrusted_claims(reader: Reader, entrance: Entrance) -> None:
    """Without the claim `$final`, a run validates the value. An event without receivers may get any."""
    if claiming := [value for _, value in entrance.values if value.claim]:
        may_deploy = (reader.allows((ACL_WORKFLOW, WRITE_METADATA), name) for name in entrance.workflows or [""])
        if not all(may_deploy):
            for value in claiming:
                _weaken_claim(reader, value)


def _weaken_claim(reader: Reader, value: VariableValue) -> None:
    if not version.ASKED_CLASSES.is_active(reader.txn):
        value.ClearField("claim")
        return
    if value.claim == VALIDATED:
        value.claim = BUILT


def refusal(reader: Reader, entrance: Entrance) -> Rejection | None:
    sent = ((path, value) for path, value in entrance.values if value not in entrance.received)
    paths = (path for path, value in sent if list(entrances.members(reader, value, [FINAL_KEY])))
    wrong = dict.fromkeys(islice(paths, limits.WRONG_FIELDS_MAX), _EXPECTED)
    if not wrong or all(_is_trusted(reader, name) for name in entrance.workflows):
        return None
    return wrong_fields(_PROBLEM, wrong)


def _is_trusted(reader: Reader, wf_spec: str) -> bool:
    """For a builder workflow, the key is data like any other."""
    if is_task_name(wf_spec):
        return reader.allows((ACL_TASK, WRITE_METADATA), wf_spec.removeprefix(TASK_PREFIX))
    if reader.allows((ACL_WORKFLOW, WRITE_METADATA), wf_spec):
        return True
    return (plan := latest_plan(reader, wf_spec)) is not None and not plan.semantics.has_codec
