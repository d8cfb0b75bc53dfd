"""Replaces the fields of an answer with those that the form's class has built from them."""

from copy import deepcopy

from konik.api.pb.enums_pb2 import DOUBLE
from konik.api.pb.user_task_pb2 import CANCELLED, CompleteUserTaskRunRequest, UserTaskRun
from konik.api.programs.exchanges import Key
from konik.statemachine.runs import class_verdicts
from konik.statemachine.runs.class_verdicts import Building, Receiver
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import USER_TASK_DEFS, user_task_def_key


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
    context = run.context
    definition = context.load(USER_TASK_DEFS, user_task_def_key(context.tenant, form.user_task_def_id))
    sent = engine_of(run.plan).joined_answer(context, {**form.results, **request.results})
    if definition is None or sent is None:  # The command refuses it.
        return request
    if (fields := building.built_answer(Receiver(run.plan, key_of(form)), sent)) is None:
        return request
    built = deepcopy(request)
    built.ClearField("results")
    for field in definition.fields:  # The worker's class may be a later one, with further fields.
        if (value := fields.get(field.name)) is not None:
            built.results[field.name].CopyFrom(value)
            if field.type == DOUBLE and value.HasField("int"):
                built.results[field.name].double = value.int
    return built
