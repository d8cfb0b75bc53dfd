"""PutExternalEvent, PutCorrelatedEvent and DeleteCorrelatedEvent, and the expiry of these events."""

from copy import deepcopy

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.event_requests_pb2 import (
    DeleteCorrelatedEventRequest,
    PutCorrelatedEventRequest,
    PutExternalEventRequest,
)
from konik.api.pb.external_event_pb2 import CorrelatedEvent, ExternalEvent, ExternalEventDef
from konik.api.pb.ids_pb2 import CorrelatedEventId, ExternalEventId
from konik.api.pb.internal_pb2 import DeliveredEvent, Timer
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.runs_pb2 import PutRequestRequest
from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, RUN
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.notes import UNBUILT
from konik.statemachine import limits, version
from konik.statemachine.commands import repetitions
from konik.statemachine.commands.definitions import declared_events
from konik.statemachine.commands.repetitions import content_digest
from konik.statemachine.context import Context
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.registry import StoredAnswer, Traits, command
from konik.statemachine.rejection import Code, Rejection, already_exists, failed_precondition, invalid
from konik.statemachine.runs import dispatch, wf_runs
from konik.statemachine.runs.events import (
    correlation,
    drops,
    external_events,
    guids,
    key_guards,
    late_events,
    loans,
    memory,
    queues,
    receivers,
    uuid_keys,
)
from konik.statemachine.runs.events.webhook_deliveries import DELETED
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import (
    CORRELATED_EVENTS,
    EXTERNAL_EVENT_DEFS,
    EXTERNAL_EVENTS,
    WF_RUNS,
    correlated_event_key,
    external_event_def_key,
    external_event_key,
    wf_run_key,
)
from konik.statemachine.timing import timers
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.value import ancestors


@command("PutExternalEvent", PutExternalEventRequest, (ACL_EXTERNAL_EVENT, RUN), "external_event_def_id")
def put_external_event(
    context: Context, request: PutExternalEventRequest, *, may_refuse: bool = True, sending_run: str = ""
) -> StoredAnswer:
    """Stores an event for a WfRun, which need not exist yet. Returns the event as it is after the run has advanced.

    Without `may_refuse`, it also stores an event that no run can take, as workflows of earlier versions expect.
    """
    event_def = _require_def(context, request.external_event_def_id.name)
    event = ExternalEvent()
    _sign(context, event, sending_run)
    event.id.wf_run_id.CopyFrom(request.wf_run_id)
    event.id.external_event_def_id.CopyFrom(request.external_event_def_id)
    event.id.guid = request.guid if request.HasField("guid") else context.new_id()
    if not request.wf_run_id.id:
        raise invalid("wf_run_id is missing")
    if ancestors(request.wf_run_id) > limits.WF_RUN_ID_ANCESTORS_MAX:
        raise invalid(f"a WfRunId has {limits.WF_RUN_ID_ANCESTORS_MAX} ancestors at most")
    if (first := context.load(EXTERNAL_EVENTS, external_event_key(context.tenant, event.id))) is not None:
        _require_same(context, first, request.content)
        raise already_exists(f"there is an ExternalEvent {event_def.id.name} with guid {event.id.guid} already")
    wf_runs.refuse_erased(context.load(WF_RUNS, wf_run_key(context.tenant, request.wf_run_id)))
    content, building = receivers.built_content(context, event_def, request.content, request.wf_run_id)
    event.content.CopyFrom(_content(context, event_def, content))
    if request.HasField("guid"):
        _remember(context, event_def, event)
    if request.needs_receiver:
        receivers.require_run(context, event.id)
    if may_refuse:
        receivers.require_possible(context, event_def, request.wf_run_id)
    receivers.require_fit(context, event_def, event.content, content, request.wf_run_id)
    building.finish()
    for field in ("thread_run_number", "node_run_position"):
        if request.HasField(field):
            setattr(event, field, getattr(request, field))
    queue_limit = event_def.correlated_event_config.queue_limit
    if queue_limit and external_events.has_backlog(context, event, queue_limit):
        raise queues.full(context, event_def.id.name, f"WfRun {keys.wf_run_text(event.id.wf_run_id)}", queue_limit)
    external_events.store(context, event)
    dispatch.announce(context, event.id)
    return StoredAnswer(EXTERNAL_EVENTS, external_event_key(context.tenant, event.id))


@command(
    "PutCorrelatedEvent",
    PutCorrelatedEventRequest,
    (ACL_EXTERNAL_EVENT, RUN),
    "external_event_def_id",
    traits=Traits(adds_work=True),
)
def put_correlated_event(
    context: Context,
    request: PutCorrelatedEventRequest,
    *,
    may_refuse: bool = True,
    sending_run: str = "",
    delivered: DeliveredEvent | None = None,
) -> CorrelatedEvent:
    """Stores an event under a correlation key, and forwards it to every NodeRun that waits for that key.

    If its definition has a queue, it joins the key's queue instead. An event whose guid the key knows is only returned,
    or refused for other content. `may_refuse` is as in `put_external_event`.
    """
    id = uuid_keys.of_request(
        context, CorrelatedEventId(key=request.key, external_event_def_id=request.external_event_def_id)
    )
    event_def = _require_def(context, request.external_event_def_id.name)
    if not event_def.HasField("correlated_event_config"):
        raise invalid(f"ExternalEventDef {event_def.id.name} has no correlated_event_config; put it with one first")
    event = CorrelatedEvent(guid=request.guid)
    _sign(context, event, sending_run)
    if delivered is not None:
        event.caller = delivered.caller
        event.delivery.CopyFrom(delivered.delivery)
    event.id.key = id.key
    event.id.external_event_def_id.CopyFrom(request.external_event_def_id)
    verdicts = None if delivered is None else delivered.verdicts
    content, building = receivers.built_content(context, event_def, request.content, id.key, verdicts)
    event.content.CopyFrom(_content(context, event_def, content))
    set_timestamp(event.created_at, context.now_ms)
    digest = _keyed_digest(context, event_def, event)
    if (known := guids.digest_of(context, event.id, event.guid)) is None:
        known = key_guards.digest_of_taken(context, event)
    if known is not None:
        repetitions.require_same(event_def.id.name, event.guid, known, digest)
        event.repeated = True
        event.content_differs = len(known) == len(digest) and known != digest
        return visible(event)
    if request.needs_receiver:
        receivers.require_waiter(context, event.id)
    config = event_def.correlated_event_config
    if event_def.HasField("declared") and not receivers.has_waiter(context, event.id):
        if may_refuse:
            declared_events.require_wait(context, event_def)
        if may_refuse and not config.queue_limit:
            key_guards.require_taker(context, event.id, event_def.declared.waiting_workflows)
        event.may_be_doubled = not config.queue_limit and key_guards.follows_closely(context, event.id)
    receivers.require_fit(context, event_def, event.content, content)
    building.finish()
    guids.retain(context, event.id, event.guid, digest)
    if (config.queue_limit or config.delete_after_first_correlation) and version.RESERVED_EVENTS.is_active(context.txn):
        event.arrival = context.next_arrival()
    if event.may_be_doubled:
        late_events.mark(context, event)
    if config.queue_limit:
        ahead = queues.append(context, event, config.queue_limit)
        answer = visible(deepcopy(event))
        answer.events_ahead = ahead
        return answer
    event_key = correlated_event_key(context.tenant, event.id)
    if (stored := context.load(CORRELATED_EVENTS, event_key)) is not None:
        if _gives_way(context, stored, event):
            queues.append(context, event, limit=2)
            return visible(deepcopy(event))
        raise already_exists(f"there is a CorrelatedEvent {event_def.id.name} with key {request.key} already")
    if config.HasField("ttl_seconds"):
        due = context.now_ms + config.ttl_seconds * 1000
        timer = Timer(correlated_event_expiry=event.id, subject_created_ms=context.now_ms)
        timers.start(context, due, event_key, timer)
    correlation.forward(context, event)
    return visible(deepcopy(event))


def _keyed_digest(context: Context, event_def: ExternalEventDef, event: CorrelatedEvent) -> bytes:
    """Returns what a repetition is compared with. Only a client chooses both the id and the content of an event."""
    if not event.guid:
        return b""
    if not repetitions.refuses_other_content(context, event_def):
        return content_digest(context, event_def, event.content)
    if event.HasField("delivery") or event.sending_run:
        return b""
    return repetitions.plain_digest(context, event_def, event.content)


def _require_same(context: Context, first: ExternalEvent, sent: VariableValue) -> None:
    """Raises FAILED_PRECONDITION if a request has the id of a run's stored event, and other plain content."""
    name = first.id.external_event_def_id.name
    if not version.REUSED_EVENT_IDS.is_active(context.txn) or not first.HasField("content"):  # It was erased.
        return
    event_def = context.load(EXTERNAL_EVENT_DEFS, external_event_def_key(context.tenant, name))
    if event_def is not None and repetitions.refuses_other_content(context, event_def) and sent.claim != UNBUILT:
        known = repetitions.plain_digest(context, event_def, first.content)
        repeated = repetitions.plain_digest(context, event_def, _content(context, event_def, sent))
        repetitions.require_same(name, first.id.guid, known, repeated)


def _gives_way(context: Context, stored: CorrelatedEvent, event: CorrelatedEvent) -> bool:
    """Returns whether the key accepts a second event, because the next run may take it and not the stored one."""
    is_stale = stored.HasField("late") and not key_guards.is_recent(context, event.id)
    return stored.may_be_doubled and (is_stale or not event.may_be_doubled)


@command("DeleteCorrelatedEvent", DeleteCorrelatedEventRequest, (ACL_EXTERNAL_EVENT, RUN), "id.external_event_def_id")
def delete_correlated_event(context: Context, request: DeleteCorrelatedEventRequest) -> Empty:
    """Deletes a CorrelatedEvent, but not the ExternalEvents forwarded from it. Succeeds if it does not exist.

    Of a declared queue, it deletes the earliest event. Otherwise no earlier event of the key returns to it either.
    """
    id = uuid_keys.of_stored(context, request.id)
    if not external_events.config_of(context, id.external_event_def_id.name).queue_limit:
        loans.cancel(context, id)
    if (queue := queues.find(context, id)) is not None:
        queues.pop(context, id, queue, DELETED)
    elif (event := context.load(CORRELATED_EVENTS, correlated_event_key(context.tenant, id))) is not None:
        correlation.remove(context, event, DELETED)
    elif version.LATE_EVENTS.is_active(context.txn):
        correlation.remove_late(context, id)
    return Empty()


def _sign(context: Context, event: ExternalEvent | CorrelatedEvent, sending_run: str) -> None:
    """The caller of the entry that has moved a sending run has not sent the event."""
    if version.COMPLETE_HISTORY.is_active(context.txn):
        event.caller = "" if sending_run else context.principal
        event.sending_run = sending_run


def _remembering_run(context: Context, id: ExternalEventId) -> Run | None:
    run = wf_runs.find(context, id.wf_run_id) if version.REMEMBERED_EVENTS.is_active(context.txn) else None
    return run if run is not None and run.plan.semantics.reserves_events else None


def _digest(context: Context, event_def: ExternalEventDef, guid: str, content: VariableValue) -> bytes:
    """Equal `Stored` or `Sealed` values have different envelopes, so the id alone decides for them."""
    raw = content.SerializeToString(deterministic=True)
    has_envelope = b"$stored" in raw or b"$sealed" in raw
    return memory.digest(event_def.id.name, guid, b"" if has_envelope else content_digest(context, event_def, content))


def _remember(context: Context, event_def: ExternalEventDef, event: ExternalEvent) -> None:
    """Raises ALREADY_EXISTS if the run remembers an event with this id and this content."""
    if (run := _remembering_run(context, event.id)) is None:
        return
    digest = _digest(context, event_def, event.id.guid, event.content)
    if digest in (received := memory.received(context, run.prefix)):
        raise already_exists(
            f"WfRun {keys.wf_run_text(event.id.wf_run_id)} has already received {event_def.id.name} with the id "
            f"{event.id.guid}, and keeps neither it nor a reply any longer. Use another id to send it again"
        )
    memory.set_received(context, run.prefix, received + digest)


def _require_def(context: Context, name: str) -> ExternalEventDef:
    event_def = context.load(EXTERNAL_EVENT_DEFS, external_event_def_key(context.tenant, name))
    if event_def is None:
        raise invalid(f'ExternalEventDef "{name}" does not exist.')
    return event_def


def _content(context: Context, event_def: ExternalEventDef, content: VariableValue) -> VariableValue:
    information = event_def.type_information
    declared = information.return_type if information.HasField("return_type") else None
    try:
        return ingest(content, declared, "content", context)
    except InvalidValue as error:
        raise invalid(f"Invalid type of content for ExternalEventDef {event_def.id.name}: {error}") from error


@timers.on("event_retention")
def _on_event_expired(context: Context, subject: ExternalEventId, created_ms: int) -> None:
    key = external_event_key(context.tenant, subject)
    event = context.load(EXTERNAL_EVENTS, key)
    # The creation time tells this event from a later one with the same id.
    if event is None or event.claimed or milliseconds(event.created_at) != created_ms:
        return
    timer = Timer(event_retention=subject, subject_created_ms=created_ms)
    if wf_runs.is_suspended(context, subject.wf_run_id):
        timers.start(context, context.now_ms + limits.SUSPENDED_LOOK_MS, key, timer)
    elif version.RESERVED_EVENTS.is_active(context.txn) and _is_paused(wf_runs.find(context, subject.wf_run_id)):
        timers.start(context, context.now_ms + limits.RESERVED_EVENT_LOOK_MS, key, timer)
    else:
        external_events.forget_unclaimed(context, event)
        if (run := _remembering_run(context, subject)) is not None:
            drops.record_expired(run, event)
            _forget(run, event)


def _forget(run: Run, event: ExternalEvent) -> None:
    """Lets the sender of an expired event send it again."""
    context, name = run.context, event.id.external_event_def_id.name
    if (event_def := context.load(EXTERNAL_EVENT_DEFS, external_event_def_key(context.tenant, name))) is not None:
        digest = _digest(context, event_def, event.id.guid, event.content)
        memory.set_received(context, run.prefix, memory.received(context, run.prefix).replace(digest, b""))


def _is_paused(run: Run | None) -> bool:
    """Whether a pause or a handler may be all that keeps the run from taking an event."""
    return run is not None and run.plan.semantics.reserves_events and bool(run.threads[0].halt_reasons)


@timers.on("correlated_event_expiry")
def _on_correlated_event_expired(context: Context, subject: CorrelatedEventId, created_ms: int) -> None:
    event_key = correlated_event_key(context.tenant, subject)
    event = context.load(CORRELATED_EVENTS, event_key)
    if (queue := queues.find(context, subject)) is not None:
        queues.advance(context, subject, queue)
    elif event is not None and milliseconds(event.created_at) == created_ms:
        correlation.expire(context, event)


@command(
    "PutRequest", PutRequestRequest, (ACL_EXTERNAL_EVENT, RUN), "external_event_def_id", since=version.PYTHON_WORKFLOWS
)
def put_request(context: Context, request: PutRequestRequest) -> StoredAnswer:
    """Stores a request for a WfRun, and returns it. A request whose guid the run already has is only returned.

    Raises NOT_FOUND, or FAILED_PRECONDITION if no handler can answer.
    """
    run, definition = wf_runs.require(context, request.wf_run_id), request.external_event_def_id
    event = PutExternalEventRequest(wf_run_id=run.wf_run.id, external_event_def_id=definition, content=request.content)
    if request.HasField("guid"):
        event.guid = request.guid
        id = ExternalEventId(wf_run_id=run.wf_run.id, external_event_def_id=definition, guid=request.guid)
        if (first := context.load(EXTERNAL_EVENTS, key := external_event_key(context.tenant, id))) is not None:
            _require_same(context, first, request.content)
            return StoredAnswer(EXTERNAL_EVENTS, key)
    _require_handler(run, definition.name)
    return put_external_event(context, event)


def _require_handler(run: Run, name: str) -> None:
    id, main = keys.wf_run_text(run.wf_run.id), run.threads[0]
    if not any(
        each.replies and each.external_event_def_id.name == name for each in run.plan.entrypoint.spec.interrupt_defs
    ):
        raise failed_precondition(f"WfRun {id} of {run.wf_run.wf_spec_id.name} has no handler for the request {name}")
    if main.status in TERMINAL:
        raise failed_precondition(f"WfRun {id} has finished, so it cannot answer the request {name}")
    if len(run.wf_run.pending_interrupts) >= limits.REQUESTS_QUEUED_MAX or run.wf_run.has_stored_interrupts:
        message = f"WfRun {id} has {limits.REQUESTS_QUEUED_MAX} requests and interrupts that wait; try again later"
        raise Rejection(Code.RESOURCE_EXHAUSTED, message)


def has_start_event(request: RunWfRequest) -> bool:
    """Returns whether the request carries an event. Raises INVALID_ARGUMENT if that lacks its name."""
    if request.HasField("event_def_id"):
        return True
    if request.HasField("event_content") or request.HasField("event_guid"):
        raise invalid("event_content and event_guid need the event_def_id")
    return False


def repeats_start_event(run: Run, request: RunWfRequest) -> bool:
    """Returns whether the run has the request's event, or remembers it."""
    if _delivered_start_event(run, request) is not None:
        return True
    if not request.HasField("event_guid") or not (received := memory.received(run.context, run.prefix)):
        return False
    event_def = _require_def(run.context, request.event_def_id.name)
    content = _content(run.context, event_def, request.event_content)
    return _digest(run.context, event_def, request.event_guid, content) in received


def _delivered_start_event(run: Run, request: RunWfRequest) -> ExternalEvent | None:
    """Returns the event with this request's guid that an earlier request has given the run."""
    if not request.HasField("event_guid"):
        return None
    id = ExternalEventId(wf_run_id=run.wf_run.id, external_event_def_id=request.event_def_id, guid=request.event_guid)
    return run.context.load(EXTERNAL_EVENTS, external_event_key(run.context.tenant, id))


def start_event_differs(run: Run, request: RunWfRequest) -> bool:
    """Returns whether the run already has the request's event, but with other content."""
    if (first := _delivered_start_event(run, request)) is None:
        return False
    try:
        event_def = _require_def(run.context, request.event_def_id.name)
        content = _content(run.context, event_def, request.event_content)
    except Rejection:
        return True
    return content_digest(run.context, event_def, content) != content_digest(run.context, event_def, first.content)


def deliver_start_event(run: Run, request: RunWfRequest) -> ExternalEvent | None:
    """Stores the request's event for a new or existing run, and returns it unless the run already had it.

    A run that can never take it is refused.
    """
    name, id = request.event_def_id.name, run.wf_run.id
    run.context.require((ACL_EXTERNAL_EVENT, RUN), name)
    if (first := _delivered_start_event(run, request)) is not None:
        _require_same(run.context, first, request.event_content)
    if repeats_start_event(run, request):
        return None
    if not receivers.takes(run.plan, name):
        spec = run.plan.spec.id
        raise invalid(
            f"version {spec.major_version}.{spec.revision} of {spec.name} neither waits for the event {name!r} nor "
            "has a handler for it"
        )
    if run.wf_run.status in TERMINAL:
        raise failed_precondition(
            f"WfRun {keys.wf_run_text(id)} has finished, so it cannot take the event {name}. "
            "Use another id, or replace finished runs with if_exists 'use-running'"
        )
    event = PutExternalEventRequest(
        wf_run_id=id,
        external_event_def_id=request.event_def_id,
        content=request.event_content,
        guid=request.event_guid if request.HasField("event_guid") else None,
    )
    return run.context.load(EXTERNAL_EVENTS, put_external_event(run.context, event).key)
