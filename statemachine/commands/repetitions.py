"""Compares a request that repeats an id with the first one, so that its caller learns of the values that are ignored.

Masked values are never compared, because the answer would confirm a guess.
"""

from collections.abc import Iterator, Mapping
from copy import deepcopy
from hashlib import blake2b

from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.rejection import Rejection
from konik.statemachine.runs import variables
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import KEPT_VALUES, VARIABLES, first_input_part, variable_part
from konik.statemachine.values.value import without_unset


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
            try:
                checked = variables.check_input(plan, name, value, context, run.plan.capacity.value_bytes)
                if _digest(checked) != _digest(first.value):
                    yield name
            except Rejection:
                yield name


def _digest(value: VariableValue) -> bytes:
    return blake2b(
        visible(deepcopy(without_unset(value))).SerializeToString(deterministic=True), digest_size=8
    ).digest()
