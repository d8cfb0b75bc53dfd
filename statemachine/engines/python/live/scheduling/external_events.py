"""Finds the thread that an external event is for, without waking all threads that wait for such events."""

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.programs.steps.kinds import Kind
from konik.statemachine.engines.python.live.scheduling import races, wakeups
from konik.statemachine.runs.events import external_events
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.nodes.external_event import EXTERNAL_EVENT_NODE
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys


def wait(at: At) -> None:
    wakeups.add(at.run, _expecting(_name(at)), at.thread.number)


def stop_waiting(at: At) -> None:
    EXTERNAL_EVENT_NODE.ended(at)
    races.settle(at)
    wakeups.remove(at.run, _expecting(_name(at)), at.thread.number)
    pass_on(at)


def pass_on(at: At) -> None:
    """Wakes the next waiting thread for an event that this one may have been woken for, but does not claim now."""
    if at.plan.kind == Kind.EXTERNAL_EVENT and external_events.has_unaddressed(at.run, _name(at)):
        _wake_next(at.run, _name(at))


def on_arrival(run: Run, event: ExternalEvent) -> None:
    name = event.id.external_event_def_id.name
    if event.HasField("thread_run_number"):
        wakeups.wake(run, event.thread_run_number)
    elif event.HasField("node_run_position"):
        wakeups.wake_all(run, _expecting(name))
    else:
        _wake_next(run, name)


def _wake_next(run: Run, name: str) -> None:
    """A thread that finds no event joins the set again."""
    number = wakeups.first(run, _expecting(name))
    if number is not None:
        wakeups.remove(run, _expecting(name), number)
        wakeups.wake(run, number)


def _name(at: At) -> str:
    return at.plan.node.external_event.external_event_def_id.name


def _expecting(name: str) -> bytes:
    return wakeups.EXPECTING + keys.text(name)
