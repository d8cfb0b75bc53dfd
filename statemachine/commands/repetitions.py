"""Compares a request that repeats an id with the first one, so that its caller learns of the values that are ignored.

A declared event with other plain content is refused. Otherwise the answer only says what differs.
Masked values are never compared, because the answer would confirm a guess.
"""

import json
from collections.abc import Iterator, Mapping
from copy import deepcopy
from hashlib import blake2b
from typing import Final

from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.notes import BUILT, PLAIN, UNBUILT, VALIDATED
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.programs.codec.records import FINAL_KEY
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.rejection import Code, RefusalTag, Rejection
from konik.statemachine.runs import variables
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import KEPT_VALUES, VARIABLES, first_input_part, variable_part
from konik.statemachine.values import work
from konik.statemachine.values.text import json_text
from konik.statemachine.values.value import without_unset

_PLAIN_DIGEST_BYTES: Final = 12
"""Differs from the length of a `content_digest`, which a key stores in the same place."""
_MARKS: Final = tuple(f'"{key}"'.encode() for key in ("$stored", "$sealed", "$stored+sealed", FINAL_KEY))


def refuses_other_content(context: Context, event_def: ExternalEventDef) -> bool:
    return event_def.HasField("declared") and version.REUSED_EVENT_IDS.is_active(context.txn)


def is_compared(event_def: ExternalEventDef, content: VariableValue) -> bool:
    """Returns whether this is a sender's plain content, which an honest repetition cannot change.

    Equal `Stored` or `Sealed` values have different envelopes, and a class's code can build another value each time.
    """
    if event_def.type_information.return_type.masked or event_def.has_class_code or content.claim not in ("", PLAIN):
        return False
    raw = content.SerializeToString(deterministic=True)
    return not any(mark in raw for mark in _MARKS)


def plain_digest(context: Context, event_def: ExternalEventDef, content: VariableValue) -> bytes:
    """Returns a digest in which the order of an object's members does not count. It is empty if nothing is compared."""
    if not is_compared(event_def, content):
        return b""
    shown = visible(deepcopy(without_unset(content)))
    if text := shown.json_obj or shown.json_arr:
        context.spend(len(text) // work.STORED_BYTES_PER_UNIT)
        raw = json.dumps(json_text.parse_stored(text), sort_keys=True).encode()
    else:
        raw = shown.SerializeToString(deterministic=True)
    return blake2b(raw, digest_size=_PLAIN_DIGEST_BYTES).digest()


def require_same(event: str, id: str, first: bytes, repeated: bytes) -> None:
    """Raises FAILED_PRECONDITION if both are plain digests, and differ."""
    if len(first) == len(repeated) == _PLAIN_DIGEST_BYTES and first != repeated:
        message = f"{event} was already sent with the id {id} and other content, so this one is refused. Use another id"
        raise Rejection(Code.FAILED_PRECONDITION, message, body=RefusalTag.REUSED_KEY.value)


def content_digest(context: Context, event_def: ExternalEventDef, content: VariableValue) -> bytes:
    """Returns what is compared of an event's content. It is empty if nothing is."""
    if event_def.type_information.return_type.masked or not version.COMPARED_REPETITIONS.is_active(context.txn):
        return b""
    return _digest(content)


def differing_inputs(run: Run, given: Mapping[str, VariableValue]) -> Iterator[str]:
    """Yields the inputs with which the run has not started. After a restart, it no longer knows the first ones."""
    if run.wf_run.restarts or not version.RETRACEABLE_HISTORY.is_in(run.wf_run.machine_version):
        return
    context, plan = run.context, run.plan.entrypoint
    for name in sorted({*given, *(name for name, is_passed in run.wf_run.passed_inputs.items() if is_passed)}):
        variable = context.load(VARIABLES, run.prefix + variable_part(0, name))
        if variable is None or name not in plan.variables:
            if name in given:
                yield name
        elif not variable.masked:
            first = context.load(KEPT_VALUES, run.prefix + first_input_part(name)) or variable
            value = given.get(name, plan.variables[name].var_def.default_value)
            if name in given and _has_built(context, first.value, value):
                continue
            try:
                checked = variables.check_input(plan, name, value, context, run.plan.capacity.value_bytes)
                if _digest(checked) != _digest(first.value):
                    yield name
            except Rejection:
                yield name


def _has_built(context: Context, first: VariableValue, repeated: VariableValue) -> bool:
    """Whether a worker has built the first value, so that it differs from what its sender repeats."""
    is_unbuilt = repeated.claim == UNBUILT or (first.claim == VALIDATED and repeated.claim not in (VALIDATED, BUILT))
    return is_unbuilt and version.ASKED_CLASSES.is_active(context.txn)


def _digest(value: VariableValue) -> bytes:
    return blake2b(
        visible(deepcopy(without_unset(value))).SerializeToString(deterministic=True), digest_size=8
    ).digest()
