"""Stores a run's stage: in its history, and among its indexed inputs, by which it is found."""

from konik.api.pb.internal_pb2 import RunInputs
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs import stages
from konik.statemachine import version
from konik.statemachine.context import Reader
from konik.statemachine.runs import run_actions
from konik.statemachine.runs.form_options import one_line
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import RUN_INPUTS
from konik.statemachine.values.text.render import index_text
from konik.statemachine.values.value import MASK


def enter(run: Run, text: str) -> None:
    """An empty text ends the stage."""
    context, key, wf_run = run.context, run.prefix + keys.PART_INPUTS, run.wf_run
    text = MASK.str if wf_run.masked else one_line(text)
    stored = context.load(RUN_INPUTS, key) or RunInputs()
    if text == stored.stage:
        return
    record = RunInputs(id=wf_run.id, wf_spec_name=wf_run.wf_spec_id.name, start_time=wf_run.start_time, stage=text)
    record.inputs.extend(each for each in stored.inputs if each.path != stages.PATH)
    if text:
        record.inputs.add(path=stages.PATH, text=index_text(VariableValue(str=text)))
    context.save(RUN_INPUTS, key, record)
    if not record.inputs and version.KEPT_STAGES.is_active(context.txn):
        context.remove(RUN_INPUTS, key)
    run_actions.record(run, RunAction.STAGE, RunAction(), text)


def of(reader: Reader, wf_run: WfRun) -> str:
    stored = reader.load(RUN_INPUTS, keys.wf_run(reader.tenant, wf_run.id) + keys.PART_INPUTS)
    return "" if stored is None else stored.stage
