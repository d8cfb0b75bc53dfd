"""Law 1: an acknowledged event, interrupt or request reaches workflow code exactly once, or stays available for the
next waiter, or is visibly recorded as dropped with the reason."""

from collections import Counter

from konik.api.pb.ids_pb2 import ExternalEventDefId, ExternalEventId, WfRunId
from konik.api.pb.queries_pb2 import ExternalEventList, ListExternalEventsRequest
from konik.api.pb.run_requests_pb2 import IF_EXISTS_FAIL
from konik.api.pb.wf_run_pb2 import ThreadRun, WfRun
from konik.sdk import from_value
from konik.statemachine.rejection import Code
from konik.testing.engine import Refused
from tests.explorer import library
from tests.explorer.constructs import OnRequest
from tests.explorer.laws.rules import rule
from tests.explorer.ledger import OK


def is_recorded_as_dropped(sent, ledger, cluster):
    """The run's ExternalEvent has the reason. The caller of a request is also told when it asks for the reply."""
    site = ledger.program.handlers.get(sent.name)
    if site is not None and site.is_a(OnRequest) and _reply_code(site, sent, cluster) is not Code.FAILED_PRECONDITION:
        return False
    for run in ledger.runs:
        request = ListExternalEventsRequest(wf_run_id=WfRunId.FromString(run.id))
        for event in cluster.get("ListExternalEvents", request, ExternalEventList).results:
            if event.content.str == sent.content and event.dropped_reason:
                return True
    return False


def _reply_code(site, sent, cluster):
    definition = ExternalEventDefId(name=site.construct.event)
    id = ExternalEventId(wf_run_id=WfRunId(id=cluster.run_id), external_event_def_id=definition, guid=sent.content)
    try:
        cluster.get("AwaitReply", id, ThreadRun)
    except Refused as refused:
        return refused.code
    return Code.OK


def _unreceived(ledger):
    received = {each.value for each in ledger.receipts}
    received.update(ledger.dropped, *map(ledger.batch_before, ledger.open_steps))
    return [
        each
        for each in ledger.sent
        if each.scope in (None, ledger.scope) and each.name in library.EVENTS and each.content not in received
    ]


@rule
def event_is_received_once(t):
    """Without a queue, an event goes to all steps that wait for it when it arrives."""
    earlier = {each.value for each in t.before.receipts}
    counts = Counter(each.value for each in t.after.receipts)
    for sent in t.after.sent:
        count = counts[sent.content]
        if count > 1 and (sent.name in ("queued", "fresh", "own") or sent.content in earlier and count > sent.waiters):
            yield f"{sent.content} was received {count} times"


@rule
def run_drops_exactly_the_events_from_before_its_start(t):
    """This is `before_run=False`. In two partitions, an event in the millisecond of the start counts as later."""
    after = t.after
    for sent in (each for each in after.sent if each.name == "fresh"):
        is_early = sent.generation < after.generation
        receivers = {each.scope for each in after.receipts if each.value == sent.content}
        if sent.content in after.dropped and (receivers or not is_early):
            yield f"{sent.content} is listed as dropped, although it was received or came after the start"
        if is_early and after.scope in receivers:
            run = t.cluster.get("GetWfRun", WfRunId(id=t.cluster.run_id), WfRun)
            if after.partitions == 1 or sent.time_ms < run.start_time.ToMilliseconds():
                yield f"the run has received {sent.content}, which was sent before its start"


@rule
def events_of_one_name_keep_their_order(t):
    """An event that a rival's batch holds is not overtaken, although the rival may lose at once and return it."""
    for mark in t.after.receipts - t.before.receipts:
        rivals = [each for each in t.after.steps if each not in t.before.steps and each.site is not mark.site]
        batched = {content for each in rivals for content in t.after.batch_before(each)}
        for sent in (each for each in _unreceived(t.after) if each.content not in batched):
            is_overtaken = sent.name == mark.site.construct.event and sent.content < mark.value
            # A held wait may keep its event while a handler or a child takes the next one.
            if is_overtaken and not t.after.waiting_for(sent.name) and not t.after.orphans and not sent.waiters:
                yield f"{mark.site} received {mark.value} before {sent.content}"


@rule
def waiting_step_gets_the_event(t):
    if t.after.orphans:
        return
    for sent in _unreceived(t.after):
        waiting = t.after.waiting_for(sent.name)
        if waiting and set(waiting) <= set(t.after.free_steps) and not is_recorded_as_dropped(sent, t.after, t.cluster):
            yield f"{waiting[0].site} waits, and nothing has received {sent.content}"


def available_events(cluster, names):
    """Returns the contents of the events that a new waiter would get from the key."""
    with cluster.fork():
        request = library.next_waiter.request(cluster.key, names)
        request.id = f"{cluster.run_id}_next"  # It shares the run's home.
        request.if_exists = IF_EXISTS_FAIL
        cluster.call("RunWf", request, WfRun)
        run = cluster.get("GetWfRun", WfRunId(id=request.id), WfRun)
    return from_value(run.thread_runs[0].output, list[str])


@rule
def event_outlives_the_run(t):
    """After the run, a new waiter gets exactly those events that the run has not received."""
    names = sorted({each.name for each in t.after.sent if each.scope is None})
    if t.after.outcome is None or t.after.orphans or not names:
        return
    if not t.after.is_connected or t.before.outcome is not None and t.before.is_connected and t.is_same_run:
        return
    available = available_events(t.cluster, names)
    unreceived = [each for each in _unreceived(t.after) if each.scope is None]
    for sent in unreceived:
        if sent.content not in available:
            yield f"the run has finished without {sent.content}, and the next waiter does not get it"
    for content in set(available) - {each.content for each in unreceived}:
        yield f"the run has received {content}, and the next waiter gets it again"


@rule
def event_of_a_finished_run_is_recorded(t):
    for sent in () if t.after.outcome is None else _unreceived(t.after):
        if sent.scope is not None and not is_recorded_as_dropped(sent, t.after, t.cluster):
            yield f"the run has finished without {sent.content}, and nothing records that"


@rule
def first_drops_no_event(t):
    """The event that ends a branch is its result, which no code sees if another branch wins.

    A branch that has caught its cancellation has lost already. Law 5 lets it take further steps, and so further events.
    """
    for won in t.after.marked("won"):
        received = {each.site: each.value for each in t.after.marked("received")}
        results = [received.get(block[-1]) for block in won.site.blocks]
        for index, content in enumerate(results):
            others = {each.value for each in t.after.receipts if each.site is not won.site.blocks[index][-1]}
            caught = (each for each in t.after.marked("caught") if (won.site, index) in each.site.path)
            has_lost = any(each.value.startswith("Aborted another branch of first()") for each in caught)
            if index != int(won.value) and content is not None and content not in others and not has_lost:
                yield f"branch {index} of {won.site} has consumed {content}, and branch {won.value} has won"


@rule
def aborted_wait_takes_no_event(t):
    """No step could act on the event any more, so it must stay for the next waiter."""
    aborted = {each.thread for each in t.before.open_steps} if t.after.aborts > t.before.aborts else t.before.aborted
    for step in t.ended_steps if t.is_same_run and t.before.is_live else ():  # An abort ends with its run.
        if step.kind == "external_event" and step.outcome == OK and not step.is_cleanup and step.thread in aborted:
            earlier = [each for each in t.ended_steps if each.thread == step.thread and each.position < step.position]
            if all(each.outcome.exception != "Aborted" for each in earlier):
                yield f"{step.site} has taken an event after the abort"


@rule
def interrupt_is_handled_once(t):
    after = t.after
    started = Counter(each.scope for each in after.handlers)
    handled = {each.scope for each in after.marked("handles")}
    has_capacity = len(after.open_handlers) < t.cluster.limits["INTERRUPT_HANDLERS_MAX"]
    is_stopped = after.is_paused or after.aborted or after.repairs.is_rewinding or after.is_restarting
    is_due = after.outcome is not None or has_capacity and not is_stopped
    for sent in (each for each in after.sent if each.name in after.program.handlers):
        if started[sent.content] > 1:
            yield f"{sent.content} has started {started[sent.content]} handlers"
        elif sent.scope == after.scope and sent.content not in handled and is_due:
            if not is_recorded_as_dropped(sent, after, t.cluster):
                yield f"no handler has got {sent.content}, and nothing records that"


@rule
def restart_waits_only_for_earlier_handlers(t):
    """The changes of a later handler would be lost, so its interrupt stays queued until the run has restarted."""
    before, after = t.before, t.after
    if after.is_restarting and not after.open_handlers and not after.is_paused:
        yield "the run does not restart, although no handler is running"
    if before.is_restarting and after.is_restarting and t.is_same_run:
        for scope in {each.scope for each in after.handlers} - {each.scope for each in before.handlers}:
            yield f"the handler of {scope} has started while the run waits to restart"


@rule
def handled_request_has_a_reply(t):
    for handler in set(t.after.handlers) - set(t.before.handlers):
        if handler.site.is_a(OnRequest) and handler.outcome is not None:
            sent = next(each for each in t.after.sent if each.content == handler.scope)
            if (code := _reply_code(handler.site, sent, t.cluster)) is not Code.OK:
                yield f"the handler of {sent.content} has finished, and its caller gets {code.name}"
