"""The queries behind the plain JSON routes.

A conversion has the permission of the command that it prepares, so a caller that may only start needs no more. It runs
before the log: a refused value is never stored, and its rules can change without a new version.
The exception is `event_content`, with which a command also converts a webhook's delivery.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.ids_pb2 import ExternalEventId, WfRunId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.schemas_pb2 import (
    ConvertAnswerRequest,
    ConvertEventRequest,
    ConvertInputsRequest,
    GetOutcomeRequest,
    Outcome,
)
from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, ACL_USER_TASK, ACL_WORKFLOW, ANSWER, READ, RUN
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest, UserTaskRun
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun, WfRun
from konik.api.programs.exchanges import UNKNOWN, Key
from konik.api.programs.notes import BLANK, Asking
from konik.api.programs.tree import Json
from konik.statemachine import version
from konik.statemachine.context import Context, Reader
from konik.statemachine.definitions import latest_plan
from konik.statemachine.limits.names import TASK_OPTIONS, is_task_name
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.codec.checks import pointer
from konik.statemachine.queries import forms, outcomes, schemas
from konik.statemachine.queries.form_masks import list_secrets
from konik.statemachine.queries.plain_json import incoming, outgoing
from konik.statemachine.queries.plain_json.incoming import Conversion
from konik.statemachine.queries.plain_json.places import Place
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.registry import Traits, query
from konik.statemachine.rejection import Rejection, failed_precondition, not_found, wrong_fields
from konik.statemachine.runs import (
    built_answers,
    class_verdicts,
    form_proposals,
    form_secrets,
    form_successors,
    people,
    siblings,
    standalone,
    user_tasks,
    votes,
    wf_runs,
)
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.storage import keys, tables
from konik.statemachine.values import work
from konik.statemachine.values.value import MASK, is_null
from konik.statemachine.version.released import files


@query("ConvertInputs", ConvertInputsRequest, (ACL_WORKFLOW, RUN), "wf_spec_name", traits=Traits(may_pause=True))
def convert_inputs(reader: Reader, request: ConvertInputsRequest) -> RunWfRequest:
    """Raises NOT_FOUND, or INVALID_ARGUMENT with the wrong fields."""
    name, given = request.wf_spec_name, incoming.parse_object(reader, request.json)
    if request.will_wait:
        reader.require((ACL_WORKFLOW, READ), name)
    plan, started = _versions(reader, name, list(given))
    typed, variables = plan.programs.typed, plan.entrypoint.variables
    inputs = (variables.keys() - {TASK_OPTIONS}).intersection(typed.document.get("inputs", variables))
    start = RunWfRequest(wf_spec_name=name, if_version=started.spec.id)
    bytes_max = plan.capacity.value_bytes
    for each in inputs & typed.input_screens.passing(given) if plan.semantics.has_codec else ():
        if (value := _screened_input(reader, plan, each, given[each])) is not None:
            start.variables[each].CopyFrom(value)
    missing = [x for x, each in variables.items() if each.required and x not in given]
    if not (rest := [each for each in given if each not in start.variables]) and not missing:
        return _with_own_files(reader, start, request.id)
    with reader.as_context() as context:
        conversion, types = Conversion(context, plan, bytes_max), typed.document.get("variables", {})
        nones = conversion.omitted_nones({x: types.get(x, UNKNOWN) for x in missing})
        given, rest = given | nones, [*rest, *nones]
        conversion.check_names(rest, inputs, missing, "")
        for each in filter(inputs.__contains__, rest):
            declared, note = variables[each].var_def.type_def, typed.notes.on_value("input", each)
            described = types.get(each, UNKNOWN)
            value = conversion.value(given[each], declared, described, pointer("", each), note, ("input", each))
            start.variables[each].CopyFrom(value)
    if conversion.wrong:
        raise conversion.refusal(f"the inputs do not fit {name}")
    return _with_own_files(reader, start, request.id)


def _screened_input(reader: Reader, plan: Plan, name: str, document: Json) -> VariableValue | None:
    """Converts an input that has passed its screen. Returns None if it needs a `Conversion` after all."""
    bytes_max = plan.capacity.value_bytes
    declared = plan.entrypoint.variables[name].var_def.type_def
    to = None if document is None else class_verdicts.receiver(reader, plan, ("input", name))
    if to is None:
        return incoming.unchecked(document, declared, bytes_max)
    if to.check.asking is not Asking.IN_DOUBT:
        return None
    with reader.as_context() as context:
        if class_verdicts.is_unknown_to_cluster(context, to, lambda _: document, bytes_max):
            return None
    value = incoming.unchecked(document, declared, bytes_max)
    return None if value is None else incoming.as_certain(value)


def _with_own_files(reader: Reader, start: RunWfRequest, id: str) -> RunWfRequest:
    """From version 8 on, the command checks this."""
    if version.OWNED_FILES.is_active(reader.txn):
        return start
    for name, value in start.variables.items():
        if files.has_foreign(reader, value, WfRunId(id=id)):
            expected = "a file that was uploaded for the id of this run"
            raise wrong_fields(f"the inputs do not fit {start.wf_spec_name}", {pointer("", name): expected})
    return start


def _versions(reader: Reader, name: str, inputs: list[str]) -> tuple[Plan, Plan]:
    """Returns the version that takes the inputs, and the one that RunWf will start. A job's can differ."""
    if is_task_name(name):
        blank = RunWfRequest(wf_spec_name=name, variables=dict.fromkeys(inputs, VariableValue()))
        return standalone.callers_version(reader, name, inputs, ""), standalone.start_of(reader, blank)[0]
    if (plan := latest_plan(reader, name)) is None:
        raise not_found(f"there is no workflow {name}. Deploy it first")
    return plan, plan


@query(
    "ConvertEvent",
    ConvertEventRequest,
    (ACL_EXTERNAL_EVENT, RUN),
    "external_event_def_id",
    traits=Traits(may_pause=True),
)
def convert_event(reader: Reader, request: ConvertEventRequest) -> VariableValue:
    """Raises NOT_FOUND, or INVALID_ARGUMENT if the content fits none of the types that the receivers give it."""
    name = request.external_event_def_id.name
    declared = schemas.require_event_def(reader, name).type_information.return_type
    if request.HasField("wf_run_id"):
        wf_run = outcomes.require_run(reader, request.wf_run_id)
        plans = iter([schemas.require_plan(reader, wf_run.wf_spec_id)])
    else:
        plans = schemas.receivers(reader, name)
    document = incoming.parse(reader, request.json)

    def read(_: Place) -> Json:
        reader.spend(work.json_elements(request.json))
        return document

    with reader.as_context() as context:
        return event_content(context, name, declared, readers(reader, plans, name), read)


def event_content(
    context: Context,
    name: str,
    declared: TypeDefinition,
    types: Iterable[tuple[Plan | None, Json]],
    read: Callable[[Place], Json],
) -> VariableValue:
    """Converts for the first version that the content fits. `read` returns the document for each one's type."""
    first = None
    for plan, described in types:
        conversion, note = Conversion(context, plan), plan.programs.notes.on_value("event", name) if plan else BLANK
        document = read(Place.of_value(context, plan, described))
        value = conversion.value(document, declared, described, "", note, ("event", name))
        if not conversion.wrong:
            return value
        first = first or conversion
    assert first is not None
    raise first.refusal(f"the content does not fit the event {name}")


def readers(reader: Reader, plans: Iterable[Plan], event: str) -> Iterator[tuple[Plan | None, Json]]:
    """Yields each version and type that reads the event. If there is none, only its ExternalEventDef decides."""
    skips_equal = version.QUICK_CONVERSIONS.is_active(reader.txn)
    seen: list[tuple[object, ...]] = []
    for plan in plans:
        for described in plan.programs.event_types.get(event, ()):
            module = plan.programs.document
            # Most versions differ only in their code, and would give the same verdict.
            rules = described, module.get("classes"), plan.programs.notes, plan.programs.module.definitions.language
            if not (skips_equal and rules in seen):
                seen.append(rules)
                yield plan, described
    if not seen:
        yield None, UNKNOWN


@query(
    "ConvertAnswer",
    ConvertAnswerRequest,
    (ACL_USER_TASK, RUN),
    "user_task_run_id",
    traits=Traits(alternatives=(ANSWER,)),
)
def convert_answer(reader: Reader, request: ConvertAnswerRequest) -> CompleteUserTaskRunRequest:
    """Raises NOT_FOUND, PERMISSION_DENIED, FAILED_PRECONDITION, or INVALID_ARGUMENT with the wrong fields."""
    seen = forms.require_form(reader, request)
    form = form_successors.latest(reader, seen)
    user = people.voter(reader, form, request.user_id)
    form = votes.seat_for(reader, form, user)
    if siblings.is_seat(form):
        votes.keep_only_values_of(form, user)
    people.acting_name(reader, form, "")
    if (name := form.user_task_def_id.name) != request.name:
        raise not_found(f"this is the id of a form {name}, and not of a form {request.name}")
    key = tables.user_task_def_key(reader.tenant, form.user_task_def_id)
    if (definition := reader.definition(tables.USER_TASK_DEFS, key)) is None:
        raise failed_precondition(f"the definition of the form {name} was deleted, so nobody can answer it")
    given, fields = incoming.parse_object(reader, request.json), {each.name: each for each in definition.fields}
    answer = CompleteUserTaskRunRequest(user_task_run_id=seen.id, scheduled_time=seen.scheduled_time)
    answer.check_constraints = True
    types = schemas.types_of_form(reader, form)
    list_secrets(reader, form)
    with reader.as_context() as context:
        conversion, described = Conversion(context, types.plan), types.fields
        to = conversion.receiver(built_answers.key_of(form))
        if to is not None and conversion.leaves_to_class(to, given):
            return _left_to_class(form, given, answer)
        shown = {*form.results, *form_proposals.for_omitted(types.plan, form, {})}
        required = [x for x, each in fields.items() if each.required and x not in shown]
        given |= conversion.omitted_nones({x: described.get(x, UNKNOWN) for x in required if x not in given})
        conversion.check_names(given, fields, required, "")
        for each in filter(fields.__contains__, given):
            declared = TypeDefinition(primitive_type=fields[each].type)
            if each in form.secret_fields and given[each] == MASK.str:
                value = MASK
            else:
                value = conversion.converted(given[each], declared, described.get(each, UNKNOWN), pointer("", each))
            answer.results[each].CopyFrom(value)
        if not conversion.needs_check and form.status in user_tasks.OPEN:
            return answer
        for each in filter(fields.__contains__, given):
            if each not in form_secrets.masks_among(form, answer.results):
                conversion.check(answer.results[each], described.get(each, UNKNOWN), pointer("", each))
        if form.status in user_tasks.OPEN and (run := wf_runs.find(context, form.id.wf_run_id)) is not None:
            whole = form_secrets.restored(form, answer.results)
            whole |= form_proposals.for_omitted(run.plan, form, answer.results)
            conversion.wrong = engine_of(run.plan).check_answer(run, form, whole, is_strict=True) | conversion.wrong
    if conversion.wrong:
        raise conversion.refusal(f"the answer does not fit the form {name}")
    return answer


def _left_to_class(
    form: UserTaskRun, given: Mapping[str, Json], answer: CompleteUserTaskRunRequest
) -> CompleteUserTaskRunRequest:
    """Gives the answer the JSON of each member, whatever its key. A secret's asterisks still stand for its value."""
    for key, document in given.items():
        is_kept = key in form.secret_fields and document == MASK.str
        answer.results[key].CopyFrom(MASK if is_kept else incoming.unbuilt(document))
    return answer


@query("GetOutcome", GetOutcomeRequest, (ACL_WORKFLOW, READ), "wf_run_id", traits=Traits(may_pause=True))
def get_outcome(reader: Reader, request: GetOutcomeRequest) -> Outcome:
    """Raises like AwaitWfRun or AwaitReply."""
    wf_run = outcomes.require_run(reader, request.wf_run_id)
    if request.wf_spec_name not in ("", wf_run.wf_spec_id.name):
        id = keys.wf_run_text(wf_run.id)
        raise not_found(f"{id} is a run of {wf_run.wf_spec_id.name}, and not of {request.wf_spec_name}")
    wf_runs.refuse_erased(wf_run)
    try:
        if not request.HasField("request"):
            return finished(reader, wf_run, outcomes.await_wf_run(reader, wf_run.id).thread_runs[0], ("result", ""))
        event = ExternalEventId(wf_run_id=wf_run.id, external_event_def_id=request.request, guid=request.request_guid)
        return finished(reader, wf_run, outcomes.await_reply(reader, event), ("reply", request.request.name))
    except Rejection as rejection:
        if request.wait or not rejection.awaits:
            raise
    return Outcome(status=wf_run.status, is_held=wf_run.threads_held > 0)


def finished(reader: Reader, wf_run: WfRun, thread: ThreadRun, output: Key) -> Outcome:
    plan, outcome = reader.plan(tables.wf_spec_key(reader.tenant, thread.wf_spec_id)), Outcome(status=thread.status)

    def as_json(value: VariableValue, key: Key) -> str:
        return outgoing.serialised(outgoing.plain(value, outcomes.sent_place(reader, plan, key)))

    if thread.status == COMPLETED:
        outcome.json = "" if thread.output_masked else as_json(thread.output, output)
        return outcome
    failure = visible(outcomes.failure_of(reader, wf_run, thread))
    outcome.failure_name, outcome.failure_message = failure.failure_name, failure.message
    if not is_null(failure.content) and not failure.masked:
        outcome.json = as_json(failure.content, ("failure", next(iter(failure.classes), "")))
    return outcome
