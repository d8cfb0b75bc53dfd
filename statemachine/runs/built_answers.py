"""Replaces the fields of an answer with those that the form's class has built from them."""

from collections.abc import Mapping
from copy import deepcopy

from konik.api.pb.enums_pb2 import DOUBLE
from konik.api.pb.user_task_pb2 import CANCELLED, CompleteUserTaskRunRequest, UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.exchanges import Key
from konik.api.programs.notes import VALIDATED
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.runs import class_verdicts, own_values
from konik.statemachine.runs.class_verdicts import Building, Receiver
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import USER_TASK_DEFS, user_task_def_key
from konik.statemachine.values.value import without_tags

_Fields = Mapping[str, VariableValue]


def building_for(run: Run, form: UserTaskRun) -> Building | None:
    """Returns None if the form's class has nothing to say. An answered form needs it to recognise a repetition."""
    if form.status == CANCELLED or class_verdicts.receiver(run.context, run.plan, key_of(form)) is None:
        return None
    problem = f"the answer does not fit the form {form.user_task_def_id.name}"
    return Building(run.context, class_verdicts.owner_of(run.wf_run.id), problem)


def key_of(form: UserTaskRun) -> Key:
    return "form", form.user_task_def_id.name


def with_built_results(
    run: Run, form: UserTaskRun, building: Building, request: CompleteUserTaskRunRequest
) -> CompleteUserTaskRunRequest:
    """The class also sees the saved fields that the request does not replace. Raises like `Building.built`."""
    sent = {**form.results, **request.results}
    if (fields := _built(run, form, building, sent)) is None:
        return request
    built = deepcopy(request)
    built.ClearField("results")
    for name, value in (fields | _as_proposed(run, form, sent, fields)).items():
        built.results[name].CopyFrom(value)
    return built


def _built(run: Run, form: UserTaskRun, building: Building, results: _Fields) -> dict[str, VariableValue] | None:
    """Returns None if the results stand as they are, or if the command refuses them by itself."""
    context = run.context
    definition = context.load(USER_TASK_DEFS, user_task_def_key(context.tenant, form.user_task_def_id))
    if definition is None or (joined := engine_of(run.plan).joined_answer(context, results)) is None:
        return None
    if (fields := building.built_answer(Receiver(run.plan, key_of(form)), joined)) is None:
        return None
    # The worker's class may be a later one, with further fields.
    known = [field for field in definition.fields if field.name in fields]
    for field in known:
        if field.type == DOUBLE and fields[field.name].HasField("int"):
            fields[field.name].double = fields[field.name].int
    return {field.name: fields[field.name] for field in known}


def _as_proposed(run: Run, form: UserTaskRun, sent: _Fields, built: _Fields) -> dict[str, VariableValue]:
    """Returns the proposed fields that the person has left alone, and that the class would change a second time.

    The class has built `initial` already. If it adds a prefix to a reference, building `initial` again shows that.
    A total that it computes from other fields comes out as before, and so keeps its new value.
    """
    proposed = {name: without_tags(value) for name, value in form.initial.items()}

    def changed_in(fields: _Fields) -> set[str]:
        own = {name: own_values.unserialized(run.context, fields[name]) for name in sorted(proposed.keys() & fields)}
        return {name for name, value in own.items() if without_tags(value) != proposed[name]}

    if not (suspects := changed_in(built) & (sent.keys() - changed_in(sent))):
        return {}
    building = building_for(run, form)
    assert building is not None, "the form's class has just built the answer"
    try:
        again = _built(run, form, building, form.initial)
        building.finish()
    except Rejection as rejection:
        if rejection.code is not Code.INVALID_ARGUMENT:
            raise
        return {}  # A proposal need not be valid.
    kept = {name: deepcopy(form.initial[name]) for name in sorted(suspects & changed_in(again or {}))}
    for name, value in kept.items():
        value.claim = VALIDATED
        if built[name].tags == own_values.AS_ITSELF:
            value.tags = own_values.AS_ITSELF
    return kept
