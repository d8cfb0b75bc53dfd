"""Records the inputs by which a run can be found.

They are stored once, when the run starts, and apart from its Variables. Later steps therefore cost nothing, and a run
is found by what it was started with, even if it changes its parameters.
"""

from collections.abc import Mapping, Sequence

from konik.api.pb.incidents_pb2 import IdentifyingInput
from konik.api.pb.internal_pb2 import RunInputs
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs import stages
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.limits import INDEX_TEXT_CHARACTERS_MAX, INPUTS_SUMMARISED_MAX
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    KEPT_VALUES,
    RUN_INPUTS,
    VARIABLES,
    first_input_part,
    variable_part,
    wf_spec_key,
)
from konik.statemachine.values import readable_parts
from konik.statemachine.values.text import input_texts
from konik.statemachine.values.text.input_texts import WORD, variable_of


def update(run: Run) -> None:
    """Indexes the inputs that the run's WfSpec lists, and removes those that have become masked.

    Call it when the run starts, is masked, or migrates.
    """
    context, key, fields = run.context, run.prefix + keys.PART_INPUTS, run.plan.spec.input_index.fields
    stored = context.load(RUN_INPUTS, key)
    known = {} if stored is None else {each.path: each.text for each in stored.inputs}
    has_switched = bool(run.wf_run.switch_position)  # A switch keeps the defaults with which the run has started.
    if is_repaired := (run.wf_run.repairs_made or has_switched) and version.WHOLE_REQUESTS.is_active(context.txn):
        listed = {field.path for field in fields}
        known = {path: text for path, text in known.items() if path.partition(WORD)[0] in listed}
    readable = {}
    for name in sorted({variable_of(path) for path in (*known, *(field.path for field in fields))}):
        variable = context.load(VARIABLES, run.prefix + variable_part(0, name))
        parts = readable_of(run.plan, run.wf_run, name) if variable is not None and variable.masked else ()
        if variable is not None and (parts or not variable.masked):
            first = context.load(KEPT_VALUES, run.prefix + first_input_part(name)) if is_repaired else None
            value = (first or variable).value
            readable[name] = readable_parts.shown(value, parts) if parts else value
        if parts:  # A migration can mask a further field.
            listed = {field.path for field in fields}
            known = {x: y for x, y in known.items() if variable_of(x) != name or x.partition(WORD)[0] in listed}
        # An input that was not passed follows the default of the run's current version, except after a switch.
        if (
            run.wf_run.passed_inputs.get(name) is False
            and not has_switched
            and name in run.plan.programs.module.definitions.inputs & readable.keys()
        ):
            readable[name] = run.plan.entrypoint.variables[name].var_def.default_value  # A migration can change it.
            known = {path: text for path, text in known.items() if variable_of(path) != name}
    texts = dict(input_texts.texts((field for field in fields if field.path not in known), readable))
    texts |= {path: text for path, text in known.items() if variable_of(path) in readable}
    inputs = [RunInputs.Input(path=path, text=text) for path, text in sorted(texts.items())]
    if stored is not None and stored.stage:
        inputs += [each for each in stored.inputs if each.path == stages.PATH]
    if not version.KEPT_STAGES.is_active(context.txn):
        inputs.sort(key=lambda entry: entry.path)
    if inputs:
        record = RunInputs(id=run.wf_run.id, wf_spec_name=run.plan.spec.id.name, inputs=inputs)
        record.start_time.CopyFrom(run.wf_run.start_time)
        record.stage = "" if stored is None else stored.stage
        context.save(RUN_INPUTS, key, record)
    elif stored is not None:
        context.remove(RUN_INPUTS, key)


def readable_of(plan: Plan, wf_run: WfRun, name: str) -> Sequence[str]:
    """Returns `ThreadVarDef.readable` of a masked input."""
    declared = plan.entrypoint.variables.get(name)
    return () if declared is None or wf_run.masked else declared.readable


def add_arguments(run: Run, given: Mapping[str, VariableValue]) -> None:
    """Indexes a new standalone task. Its variables never change."""
    plan = run.plan
    record = RunInputs(id=run.wf_run.id, wf_spec_name=plan.name, start_time=run.wf_run.start_time)
    for name in plan.indexed_arguments:
        value = given[name] if name in given else plan.variables[name].var_def.default_value
        if (text := input_texts.own_text(value)) is not None:
            record.inputs.add(path=name, text=text)
    values = {name: given[name] for name in given if name in plan.variables}
    for path, text in input_texts.texts(plan.spec.job.searchable, values):
        if path not in plan.indexed_arguments:
            record.inputs.add(path=path, text=text)
    if record.inputs:
        run.context.save(RUN_INPUTS, run.prefix + keys.PART_INPUTS, record)


def identifying(reader: Reader, wf_run: WfRun) -> list[IdentifyingInput]:
    """Returns the first indexed inputs, in the order of their declaration."""
    stored = reader.load(RUN_INPUTS, keys.wf_run(reader.tenant, wf_run.id) + keys.PART_INPUTS)
    plan = None if stored is None else reader.plan(wf_spec_key(reader.tenant, wf_run.wf_spec_id))
    if stored is None or plan is None:
        return []
    texts = {each.path: each.text for each in stored.inputs}
    paths = [field.path for field in plan.spec.input_index.fields if texts.get(field.path)]
    return [IdentifyingInput(path=path, text=shortened(texts[path])) for path in paths[:INPUTS_SUMMARISED_MAX]]


def shortened(text: str, characters_max: int = INDEX_TEXT_CHARACTERS_MAX) -> str:
    """Cuts a long string for display. That also removes the digest from a string of the index."""
    return text if len(text) <= characters_max else text[: characters_max - 1] + "…"
