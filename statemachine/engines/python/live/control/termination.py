"""Terminating: a run ends at once, and none of its code runs any more."""

from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine import limits
from konik.statemachine.engines.python.live.control import failure_holds
from konik.statemachine.engines.python.live.history import node_runs
from konik.statemachine.engines.python.live.scheduling import backlog, threads, wakeups
from konik.statemachine.runs import failures, node_type
from konik.statemachine.runs.tasks import pauses
from konik.statemachine.runs.termination import stop_work
from konik.statemachine.runs.wf_runs import TERMINAL, Run


def terminate(run: Run, failure: Failure) -> None:
    """Ends an unfinished run with the failure. Its other threads end when they are woken."""
    main = run.threads[0]
    if main.status not in TERMINAL:
        failures.shorten(failure)
        backlog.end_computation(run)
        end_thread(run, main, failure)
        pauses.withdraw_queued(run)
        wakeups.wake_all(run, wakeups.LIVE)


def end_other_threads(run: Run, failure: Failure) -> None:
    """Ends the threads of a terminated run now, for a caller that cannot wait until they are woken."""
    while (number := wakeups.first(run, wakeups.LIVE)) is not None:
        end_thread(run, run.thread(number), failure)


def end_thread(run: Run, thread: ThreadRun, failure: Failure) -> None:
    """Ends one thread of a terminated run."""
    at = node_type.current_node(run, thread)
    failure_holds.cancel(at)
    stop_work(at, failure)
    pauses.release_parked(run, thread)
    threads.end(run, thread, node_runs.fail(at, failure))
    run.context.fuel += limits.FUEL_PER_NODE
