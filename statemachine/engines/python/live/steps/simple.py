"""Steps without work of their own: ENTRYPOINT, EXIT and THROW_EVENT."""

from contextlib import suppress

from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import CHILD
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.engines.python.live.control import abort, blocks, discarding
from konik.statemachine.engines.python.live.scheduling import size_limits
from konik.statemachine.engines.python.live.sessions.evaluation import evaluator
from konik.statemachine.engines.python.live.steps import restarts
from konik.statemachine.engines.python.live.steps.step import StepType, value_of
from konik.statemachine.runs import failures, outputs
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.nodes.throw_event import THROW_EVENT_NODE
from konik.statemachine.storage.tables import EXTERNAL_EVENTS, WORKFLOW_EVENTS, external_event_key, workflow_event_key
from konik.statemachine.values.conform import flag_masked_fields
from konik.statemachine.values.value import MASK


def _begin(at: At) -> bool:
    if at.thread.number:
        size_limits.admit_thread(at.run, at.thread)
    elif at.run.wf_run.has_earlier_heap:
        return restarts.delete_earlier_heap(at.run)
    return not at.node_run.HasField("continuation") or blocks.may_continue(at)


def _interrupt_content(at: At) -> VariableValue | None:
    if not at.thread.HasField("interrupt_trigger_id"):
        return None
    context = at.run.context
    event = context.load(EXTERNAL_EVENTS, external_event_key(context.tenant, at.thread.interrupt_trigger_id))
    return None if event is None else event.content


def _return(at: At) -> None:
    discarding.check_exit(at)
    _store_result(at)
    if has_unbound_temporaries(at):
        unbind_temporaries(at)


def has_unbound_temporaries(at: At) -> bool:
    """Returns whether the node is an EXIT that unbinds them on arrival, so that the last program stores none in vain.

    That is safe if no code can follow: the EXIT of a branch has no result, and has failure edges only to compensate.
    """
    if at.plan.kind != Kind.EXIT or at.thread.type != CHILD or at.plan.node.failure_edges:
        return False
    return version.EARLY_UNBINDING.is_active(at.run.context.txn)


def unbind_temporaries(at: At) -> None:
    if temporaries := at.run.thread_plan(at.thread).spec.temporaries:
        with evaluator(at.run, at.thread.number) as programs:
            programs.forget(list(temporaries))


def _change_result(old: At, at: At) -> None:
    if at.thread.number == 0:
        at.thread.ClearField("output")
        with suppress(*failures.NODE_ERRORS):  # `_may_end` will raise it.
            _store_result(at)
        at.run.save()


def _store_result(at: At) -> None:
    if at.plan.node.exit.HasField("return_content"):
        content = at.plan.node.exit.return_content
        output = value_of(at, content)
        if output.HasField("struct") and version.MASKED_RESULT_FIELDS.is_active(at.run.context.txn):
            flag_masked_fields(output, at.run.context)
        outputs.store(at.run, at.thread, output)
        at.thread.output_masked = at.run.masks(content)


def _may_end(at: At) -> bool:
    """Thread 0 waits at its EXIT for concurrent and rescued handlers. It raises what has become pending meanwhile.

    The handlers may have changed the object that it returns, so it encodes that again.
    """
    run, thread = at.run, at.thread
    if thread.number == 0 and run.wf_run.concurrent_handlers:
        return False
    if thread.HasField("pending_failure") and version.HANDLER_FAILURES.is_active(run.context.txn):
        discarding.check_exit(at)
        if abort.due_at(at) is not None:
            return False
    if thread.number == 0 and (run.wf_run.handlers_failed or run.plan.concurrent_handlers):
        thread.ClearField("output")
        _return(at)
    if run.plan.restarts and at.plan.node.exit.HasField("restart"):
        at.work = restarts.prepare(at)
    return True


def _throw(at: At) -> None:
    """Only clients read a workflow event, so masked content is not stored at all."""
    size_limits.admit_event(at.run)
    THROW_EVENT_NODE.arrive(at)
    context = at.run.context
    key = workflow_event_key(context.tenant, at.node_run.throw_event.workflow_event_id)
    event = context.load_existing(WORKFLOW_EVENTS, key)
    if at.run.masks(at.plan.node.throw_event.content):
        event.content.CopyFrom(MASK)
        context.save(WORKFLOW_EVENTS, key, event)
    size_limits.on_event_published(at.run, event)


ENTRYPOINT = StepType(proceed=_begin, output=_interrupt_content, stored_output=_interrupt_content)
EXIT = StepType(_return, _may_end, change=_change_result)
THROW_EVENT = StepType(arrive=_throw)
