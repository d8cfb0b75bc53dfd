"""Refuses an event that nobody would take, or whose content does not fit a strict workflow.

An event for a key, or for a run that has not started, has no receiver yet. Its definition therefore lists the strict
workflows that read it, and the content must fit the latest version of one of them.
"""

from collections.abc import Iterator, Sequence

from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.ids_pb2 import CorrelatedEventId, ExternalEventId, WfRunId
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.verdicts_pb2 import ValueVerdict
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.event_keys import normalised
from konik.api.programs.notes import BUILT, VALIDATED
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.definitions import latest_plan
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.rejection import failed_precondition, invalid, wrong_fields
from konik.statemachine.runs import class_verdicts, wf_runs
from konik.statemachine.runs.class_verdicts import Building
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    EXTERNAL_EVENT_DEFS,
    correlation_waiters_prefix,
    external_event_def_key,
    switch_rule_key,
)
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.ingest import ingest


def waits_for(plan: Plan, name: str) -> bool:
    nodes = (node for thread in plan.threads.values() for node in thread.nodes.values())
    return any(
        x.kind == Kind.EXTERNAL_EVENT and x.node.external_event.external_event_def_id.name == name for x in nodes
    )


def takes(plan: Plan, name: str) -> bool:
    """Returns whether the version has a wait or a handler for the event."""
    return any(name in thread.interrupts for thread in plan.threads.values()) or waits_for(plan, name)


def is_over(run: wf_runs.Run) -> bool:
    """Returns whether the run has finished, and no rescue can continue it."""
    return run.wf_run.status in wf_runs.TERMINAL and not run.wf_run.rescuable


def require_run(context: Context, id: ExternalEventId) -> None:
    """Raises NOT_FOUND or FAILED_PRECONDITION unless the event's run can take it."""
    run = wf_runs.require(context, id.wf_run_id)
    _require_taking(run, id.external_event_def_id.name, has_finished=run.wf_run.status in wf_runs.TERMINAL)


def require_possible(context: Context, event_def: ExternalEventDef, to: WfRunId) -> None:
    """Raises FAILED_PRECONDITION if the event is for a `@workflow` run or a job that can never take it."""
    if not version.DECLARED_EVENTS.is_active(context.txn):
        return
    if (run := wf_runs.find(context, to)) is None:
        if event_def.HasField("declared"):
            _require_spelling(context, keys.wf_run_text(to))
    elif run.plan.semantics.reserves_events and (is_over(run) or not _takes_later(run, event_def.id.name)):
        _require_taking(run, event_def.id.name, has_finished=is_over(run))


def _takes_later(run: wf_runs.Run, name: str) -> bool:
    """Whether a restart or a switch may give the run the current version, and that takes the event."""
    context, plan = run.context, run.plan
    if not plan.restarts and context.txn.get(switch_rule_key(context.tenant, plan.name)) is None:
        return False
    return (latest := latest_plan(context, plan.name)) is not None and takes(latest, name)


def _require_taking(run: wf_runs.Run, name: str, *, has_finished: bool) -> None:
    text = keys.wf_run_text(run.wf_run.id)
    if has_finished:
        raise failed_precondition(f"WfRun {text} has finished, so it cannot take the event {name}")
    if not takes(run.plan, name):
        raise failed_precondition(f"WfRun {text} of {run.plan.name} has no wait and no handler for the event {name}")


def _require_spelling(context: Context, id: str) -> None:
    """Unlike keys, the ids of runs are exact. Only a run in this partition can be seen."""
    if (lower := normalised(id)) != id and wf_runs.find(context, WfRunId(id=lower)) is not None:
        raise failed_precondition(f"there is no WfRun {id}, but there is {lower}. Write the id in lower case")


def has_waiter(context: Context, id: CorrelatedEventId) -> bool:
    prefix = correlation_waiters_prefix(context.tenant, id.external_event_def_id.name, id.key)
    return context.txn.first(prefix, keys.after(prefix)) is not None


def require_waiter(context: Context, id: CorrelatedEventId) -> None:
    """Raises FAILED_PRECONDITION unless a NodeRun waits for the key, or INVALID_ARGUMENT for a misspelt UUID."""
    name = id.external_event_def_id.name
    if has_waiter(context, id):
        return
    if normalised(id.key) != id.key:
        advice = "A run that has a UUID as its key waits for it in lower case"
        raise invalid(f"no run waits for the event {name} with this key. {advice}")
    raise failed_precondition(
        f"no run waits for the event {name} with this key now. To reach an @interrupt handler, send it to the run"
    )


def on_deployed(context: Context, spec: WfSpec) -> None:
    """Lists a strict workflow in the definitions of its events."""
    if not (plan := Plan(spec)).is_strict_in(context.txn):
        return
    for name in sorted(plan.programs.event_types):
        event_def = context.load(EXTERNAL_EVENT_DEFS, key := external_event_def_key(context.tenant, name))
        if event_def is not None and spec.id.name not in event_def.strict_readers:
            event_def.strict_readers.append(spec.id.name)
            context.save(EXTERNAL_EVENT_DEFS, key, event_def)


def require_fit(
    context: Context,
    event_def: ExternalEventDef,
    content: VariableValue,
    sent: VariableValue,
    to: WfRunId | None = None,
) -> None:
    """Raises INVALID_ARGUMENT with the wrong fields. `sent` is the content as it was before `ingest`."""
    name = event_def.id.name
    first: dict[str, str] = {}
    for plan in _readers(context, event_def, to):
        if not (wrong := engine_of(plan).check_event(context, plan, name, content, sent)):
            return
        first = first or wrong
    if first:
        raise wrong_fields(_misfit(name), first)


def _misfit(name: str) -> str:
    return f"the content does not fit the event {name}"


def _readers(context: Context, event_def: ExternalEventDef, to: WfRunId | None) -> Iterator[Plan]:
    """Yields the strict versions that may read the event's content."""
    if not event_def.strict_readers:
        return
    run = None if to is None else wf_runs.find(context, to)
    for plan in (latest_plan(context, name) for name in event_def.strict_readers) if run is None else [run.plan]:
        if plan is not None and plan.is_strict_in(context.txn) and event_def.id.name in plan.programs.event_types:
            yield plan


def built_content(
    context: Context,
    event_def: ExternalEventDef,
    sent: VariableValue,
    to: WfRunId | str,
    verdicts: Sequence[ValueVerdict] | None = None,
) -> tuple[VariableValue, Building]:
    """Returns the content as a reader's class has built it, or else as it was sent. Raises like `Building.built`.

    `to` is the event's run, or its key.
    """
    name = event_def.id.name
    run_id = None if isinstance(to, str) else to
    owner = ("events", name, to) if isinstance(to, str) else ("runs", keys.wf_run_text(to))
    building = Building(context, owner, _misfit(name), verdicts)
    if sent.claim in (VALIDATED, BUILT) or not version.ASKED_CLASSES.is_active(context.txn):
        return sent, building
    readers = _readers(context, event_def, run_id)
    plans = {plan: class_verdicts.receiver(context, plan, ("event", name)) for plan in readers}
    checking = [receiver for receiver in plans.values() if receiver is not None]

    def fits(plan: Plan) -> bool:
        try:
            content = ingest(sent, None, "content", context)
        except InvalidValue:
            return False
        return not engine_of(plan).check_event(context, plan, name, content, sent)

    if not checking or any(fits(plan) for plan, receiver in plans.items() if receiver is None):
        return class_verdicts.without_claim(sent) if sent.claim else sent, building
    if run_id is not None and (run := wf_runs.find(context, run_id)) is not None:
        building.owner = class_verdicts.owner_of(run.wf_run.id)
    return building.built_for_any(checking, sent, lambda: any(map(fits, plans))), building
