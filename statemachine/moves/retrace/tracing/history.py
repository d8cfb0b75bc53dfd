"""Reads the history of a run in the order in which its programs have run."""

import heapq
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice
from typing import Final, NamedTuple

from konik.api.pb.enums_pb2 import COMPLETED, HALTED
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.retracing_pb2 import KeptRepair, RetracingProgress
from konik.api.pb.wf_run_pb2 import CHILD, INTERRUPT, ThreadRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.kernel import flow
from konik.statemachine.engines.python.live.scheduling import wakeups
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.moves.switch import origins as switch_origins
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.meter import HEAP_BYTES_MAX
from konik.statemachine.runs import failures
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import wf_spec_key

_ABANDONED: Final = -1

_THREADS_READ_AHEAD: Final = 64
"""Threads can take their first turns out of the order of their numbers, but only a few at a time do."""


class Untraceable(Exception):
    """The run cannot be retraced, or not with this code. The text has no value of the run."""

    def __init__(self, text: str, place: str = "") -> None:
        super().__init__(text)
        self.text = text
        self.place = place


class Incomplete(Untraceable):
    """The history lacks something that the programs have read."""


@dataclass(slots=True)
class PastStep(At):
    """A record of the history: one NodeRun. `plan` is the node of the version that has made it."""

    ms: int = 0
    """The time of the code that leads to it."""
    is_abandoned: bool = False
    """That code counts, but the step and the following ones up to `Abandonment.resumes_at` do not."""
    raiser: int | None = None
    """The handler whose failure the thread's previous step has raised."""
    pending: int | None = None
    """The handler whose failure thread 0 has yet to raise."""

    @property
    def position(self) -> int:
        return self.node_run.id.position

    @property
    def is_last(self) -> bool:
        return self.node_run.id.position == self.thread.current_node_position

    @property
    def failure(self) -> Failure | None:
        return self.node_run.failures[-1] if self.node_run.failures else None

    @property
    def is_a_note(self) -> bool:
        """Whether it only holds log lines or marks a repair, so that no code stops at it."""
        is_stop = self.node_run.failures or self.is_abandoned or self.node_run.continuation.awaits_permits
        return not self.plan.traits.is_step and not is_stop

    @property
    def version(self) -> Plan:
        return version_of(self.run, self.node_run.wf_spec_id)


class Ended(NamedTuple):
    """A thread has ended, and no rescue can resume it."""

    thread: ThreadRun


def version_of(run: Run, id: WfSpecId) -> Plan:
    found = run.plan if id == run.wf_run.wf_spec_id else run.context.plan(wf_spec_key(run.context.tenant, id))
    if found is None:
        raise Incomplete("it has run a version that was deleted")
    return found


def record(run: Run, thread: ThreadRun, position: int) -> PastStep:
    node_run = run.find_node_run(thread.number, position)
    if node_run is None:
        raise dropped()
    node = version_of(run, node_run.wf_spec_id).threads[node_run.thread_spec_name].nodes[node_run.node_name]
    return PastStep(run, thread, node_run, node, ms=milliseconds(node_run.arrival_time))


def last_record(run: Run, thread: ThreadRun) -> PastStep:
    return record(run, thread, thread.current_node_position)


def last_records(run: Run, *, is_complete: bool = False) -> Iterator[PastStep]:
    """Yields those of the present threads. Unless `is_complete`, the first of many branches stand for the others."""
    numbers = [0]
    for prefix in (run.prefix + wakeups.LIVE, run.prefix + wakeups.FAILED):
        found = islice(run.context.scan(prefix, keys.after(prefix)), None if is_complete else limits.THREADS_SHOWN_MAX)
        numbers += [keys.last_number(key) for key, _ in found]
    for thread in filter(None, map(run.active_thread, numbers)):
        run.context.fuel += limits.FUEL_PER_WAKEUP
        if thread.wf_spec_id == run.wf_run.wf_spec_id and is_present(run, thread):
            yield last_record(run, thread)


def first_position(run: Run) -> int:
    """Returns where retracing begins in thread 0: at the run's start, or at its last restart or switch."""
    return run.wf_run.switch_position or run.wf_run.first_position


def earlier_threads(run: Run) -> int:
    """Returns the number of the last thread that had ended by then."""
    return max(run.wf_run.threads_before_switch, run.wf_run.earlier_threads)


def too_early(run: Run) -> Incomplete:
    return Incomplete(f"it has {'switched versions' if run.wf_run.switch_position else 'restarted'} since that step")


def is_whole(run: Run) -> bool:
    """Returns whether thread 0 and the handlers have all their steps since `first_position`."""
    if run.wf_run.switch_position:  # The count of dropped handlers includes earlier ones. The walk finds a gap.
        return run.threads[0].dropped_steps < run.wf_run.switch_position
    return run.threads[0].dropped_steps < max(1, run.wf_run.first_position) and not run.wf_run.handlers_dropped


def require_capacity(run: Run, heap_bytes: int) -> None:
    """A heap can exceed its limit by a session and by the reserve for clean-up."""
    is_large = version.COMPUTATION_QUEUE.is_active(run.context.txn)
    if heap_bytes > (most := 2 * HEAP_BYTES_MAX if is_large else limits.HEAP_BYTES_RETRACED_MAX):
        raise Incomplete(f"it has held more than {most:,} bytes of values")


def was_stopped(record: PastStep) -> bool:
    """Returns whether the record's program has failed at a point that depends on its fuel, which no trace can find."""
    node_run = record.node_run
    if record.plan.kind != Kind.NOP or not node_run.failures or record.is_abandoned:
        return False
    if node_run.was_stopped:
        return True
    raised = node_run.failures[0]
    if not failures.is_limit(raised) or not version.COMPUTATION_QUEUE.is_active(record.run.context.txn):
        return False
    return not flow.is_caught(record.version, node_run.thread_spec_name, record.plan.name, raised)


def dropped() -> Incomplete:
    return Incomplete("it has dropped old steps because of keep_steps")


def is_failure_of(handler: ThreadRun, raised: Failure) -> bool:
    """Returns whether a step's failure is the handler's. Only the step's copy records that code has caught it."""
    expected = Failure(was_properly_handled=raised.was_properly_handled)
    expected.MergeFrom(handler.failure)
    return raised == expected


def is_present(run: Run, thread: ThreadRun) -> bool:
    """Returns whether the thread can still move, even if only after a rescue."""
    if thread.number == 0 or thread.status not in TERMINAL:
        return True
    if thread.status == COMPLETED:
        return False
    parent = run.thread(thread.parent_thread_id)
    if thread.type == CHILD:
        return parent.current_node_position == thread.group_position and is_present(run, parent)
    is_raised_last = parent.failed_handler == thread.number and thread.failure in run.node_run(parent).failures
    # A rescue can resume a failed handler if its failure is pending or was raised last, or if it was aborted.
    return is_raised_last or thread.is_unraised or thread.number in run.wf_run.aborted_handlers


class Walk:
    """Merges the NodeRuns of all threads with the repairs. Its whole position is in `progress`.

    The history only grows, so a walk can continue in a later transaction, unless the run has been repaired since.
    `as_of` is a sequence: the walk ignores what was abandoned after it.
    """

    def __init__(self, run: Run, progress: RetracingProgress, as_of: int = 2**64) -> None:
        self._run = run
        self._progress = progress
        self._as_of = as_of
        self._agenda: list[tuple[int, int, tuple[int, ...], int, PastStep]] = []
        self._over = defaultdict[int, list[ThreadRun]](list)
        """By their parents: the threads that have ended, and have no further NodeRun."""
        self._finished: ThreadRun | None = None
        if not progress.threads:
            progress.last_thread, main = earlier_threads(run), progress.threads[0]
            main.standing, main.next = first_position(run), first_position(run) + 1
            progress.last_repair = switch_origins.stored(run).sequence
        self._repair = recording.next_repair(run, progress.last_repair)
        for number in sorted(progress.threads):
            self._schedule(self._thread(number))

    def next(self) -> PastStep | KeptRepair | Ended | None:
        """Returns None at the end of the history. `progress.threads` then has the threads that are present."""
        while True:
            self._add_started_threads()
            sequence, ms, _, number, found = self._agenda[0] if self._agenda else (2**64, 2**63, (), None, None)
            if (ended := self._finished or self._ended(number, ms)) is not None:
                return self._end(ended)
            if self._repair is not None and self._repair[0] < sequence:
                self._progress.last_repair, repair = self._repair
                self._repair = recording.next_repair(self._run, self._progress.last_repair)
                if not repair.name:  # The steps that a rewind has abandoned have raised all earlier failures.
                    del self._progress.unraised[:]
                return repair
            if found is None:
                return None
            heapq.heappop(self._agenda)
            if not self._is_in_abandoned_group(found.thread):
                return self._pass(found)
            del self._progress.threads[found.thread.number]

    def _thread(self, number: int) -> ThreadRun:
        if (thread := self._run.active_thread(number)) is None:
            raise dropped()
        return thread

    def _add_started_threads(self) -> None:
        progress = self._progress
        while progress.last_thread < self._run.wf_run.greatest_threadrun_number:
            thread = self._thread(progress.last_thread + 1)
            if self._agenda and self._starts_later(thread, *self._agenda[0][:2]):
                return
            if len(progress.threads) > limits.THREADS_RETRACED_MAX:
                raise Incomplete(f"it has run more than {limits.THREADS_RETRACED_MAX:,} branches at once")
            progress.last_thread, progress.threads[thread.number].next = thread.number, 1
            self._schedule(thread)

    def _starts_later(self, thread: ThreadRun, sequence: int, ms: int) -> bool:
        if milliseconds(thread.start_time) > ms:
            return True
        # Many branches can start in one millisecond. Reading them all at once would exceed the limit on threads.
        is_far_ahead = len(self._progress.threads) > _THREADS_READ_AHEAD and thread.current_node_position > 0
        return is_far_ahead and record(self._run, thread, 1).node_run.sequence > sequence

    def _schedule(self, thread: ThreadRun) -> None:
        self._run.context.fuel += limits.FUEL_PER_WAKEUP
        position = self._progress.threads[thread.number].next
        if position > thread.current_node_position:
            if not is_present(self._run, thread):
                self._over[thread.parent_thread_id].append(thread)
            return
        found = record(self._run, thread, position)
        sequence, abandoned = found.node_run.sequence, found.node_run.abandoned
        if 0 < abandoned.sequence <= self._as_of:
            found.is_abandoned = True
            if not found.plan.traits.is_step or abandoned.follows_failed_code:
                sequence, found.ms = abandoned.sequence, milliseconds(abandoned.time)
        elif found.node_run.status == HALTED and not abandoned.sequence:
            found.is_abandoned = True  # A migration plan has given up this wait.
        path = () if sequence else self._path(thread, position)
        heapq.heappush(self._agenda, (sequence, found.ms, path, thread.number, found))

    def _path(self, thread: ThreadRun, position: int) -> tuple[int, ...]:
        """Orders the NodeRuns of one millisecond that have no sequence: causes first, and otherwise as is most likely.

        A wrong guess is noticed if it matters, because the run's own code then does not give its present state.
        """
        if thread.number == 0:
            return (position,)
        if thread.type == INTERRUPT:
            return 1, 2**31, thread.number, position
        return *self._path(self._thread(thread.parent_thread_id), thread.group_position), thread.group_index, position

    def _is_in_abandoned_group(self, thread: ThreadRun) -> bool:
        if thread.type != CHILD:
            return False
        places, parent = self._progress.threads, thread.parent_thread_id
        # The group counts only while its parent stands at it, which is never so for an abandoned step.
        return parent not in places or places[parent].standing != thread.group_position

    def _pass(self, found: PastStep) -> PastStep:
        thread, place = found.thread, self._progress.threads[found.thread.number]
        place.next = max(found.position + 1, found.node_run.abandoned.resumes_at if found.is_abandoned else 0)
        if not found.is_a_note:
            if thread.number == 0 and self._progress.unraised:
                self._track_handler_failures(found, place.standing)
            place.standing = _ABANDONED if found.is_abandoned else found.position
        self._schedule(thread)
        if found.plan.traits.ends_thread and thread in self._over[thread.parent_thread_id][-1:]:
            self._finished = thread
        self._progress.steps += 1
        return found

    def _track_handler_failures(self, found: PastStep, standing: int) -> None:
        unraised = self._progress.unraised
        raised = () if standing == _ABANDONED else self._run.node_run(found.thread, standing).failures
        if any(is_failure_of(self._thread(unraised[0]), each) for each in raised):
            found.raiser = unraised.pop(0)
        found.pending = unraised[0] if unraised else None

    def _ended(self, parent: int | None, ms: int) -> ThreadRun | None:
        """Returns a thread that has ended before its parent's next NodeRun. Its own members go first."""
        for each in sorted(self._over) if parent is None else (parent,):
            for thread in self._over.get(each, ()):
                if milliseconds(thread.end_time) <= ms and not self._has_busy_member(thread):
                    return self._ended(thread.number, ms) or thread
        return None

    def _has_busy_member(self, thread: ThreadRun) -> bool:
        return thread.type == INTERRUPT and any(
            each[-1].thread.parent_thread_id == thread.number for each in self._agenda
        )

    def _end(self, thread: ThreadRun) -> Ended:
        self._finished, siblings = None, self._over[thread.parent_thread_id]
        del siblings[[each.number for each in siblings].index(thread.number)]
        if not siblings:
            del self._over[thread.parent_thread_id]
        del self._progress.threads[thread.number]
        # Thread 0 raises a handler's failure later, unless the handler answers a request, whose caller gets it.
        if thread.type == INTERRUPT and thread.HasField("failure") and not thread.aborted:
            handlers = version_of(self._run, thread.wf_spec_id).entrypoint.spec.interrupt_defs
            if not any(each.replies and each.handler_spec_name == thread.thread_spec_name for each in handlers):
                self._progress.unraised.append(thread.number)
        return Ended(thread)
