"""Whole nodes with schedules, one for each overlap policy, and an operator who controls them during the faults.

A simulation lasts seconds, so a cron minute is shortened to `PERIOD_MS`. Every scheduled time must be accounted for
exactly once, however often leaders change and requests are repeated.
"""

from collections import Counter
from datetime import datetime, timedelta
from itertools import pairwise
from pathlib import Path
from random import Random
from unittest.mock import patch

from konik.api.pb.ids_pb2 import ScheduledWfRunId
from konik.api.pb.schedule_control_pb2 import BackfillScheduleRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.schedules_pb2 import Firing
from konik.sdk import SCHEDULED_TIME, sleep, workflow
from konik.statemachine import limits
from konik.statemachine.rejection import Code
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import WF_RUNS
from konik.statemachine.timing import cron
from tests.sim.clients import Call
from tests.sim.counts import stored
from tests.sim.guarantees import query
from tests.sim.nodes import START_SECONDS_MAX, Nodes, run
from tests.sim.workload import FIRST
from tests.sim.world import Violation

PERIOD_MS = 500
BACKFILLED = 2
"""The number of times in each backfill."""

SHORTER = {"SCHEDULE_ON_TIME_MS": 300, "SCHEDULE_LAG_MS_MAX": 100, "SCHEDULE_SKIPPED_PER_BATCH": 2}


@workflow
def tick(time: datetime) -> None:
    """Takes longer than a period."""
    sleep(timedelta(milliseconds=600))


REQUESTS = {
    overlap: tick.every("* * * * *", id=overlap, overlap=overlap, catch_up=catch_up).request(SCHEDULED_TIME)
    for overlap, catch_up in {
        "allow": timedelta(seconds=1),
        "skip": None,
        "queue": timedelta.max,
        "replace": timedelta(),
    }.items()
}


class OperatorCall(Call):
    """A command with a request id. The schedule may refuse it because one of its runs has not finished."""

    def __init__(self, cluster, method, request, then=lambda body: None):
        def on_answer(result):
            cluster.open_calls -= 1
            if result.message != "refused":
                then(result.body)

        super().__init__(cluster, method, request, on_answer, once=True)
        cluster.open_calls += 1

    def answered(self, sent_as, result):
        is_refused = result.code is Code.FAILED_PRECONDITION
        super().answered(sent_as, result._replace(code=Code.OK, message="refused") if is_refused else result)


class Scheduling(Nodes):
    def __init__(self, seed, *arguments):
        super().__init__(seed, *arguments)
        self.ledger_clients, self._callers = [], self._callers[:1]  # Other simulations cover them, and they are costly.
        self.open_calls = 0
        self._rng = Random(f"{seed}/schedules")
        self._triggered = {id: set() for id in REQUESTS}
        self._backfilled = {id: [] for id in REQUESTS}
        self._backfills = 0

    def _define(self):
        super()._define()
        OperatorCall(self, "PutWfSpec", tick.compile()).send()
        self._await_calls()
        for request in REQUESTS.values():
            OperatorCall(self, "ScheduleWf", request).send()
        self._await_calls()

    def _await_calls(self):
        self._until(lambda: not self.open_calls, START_SECONDS_MAX, lambda: "an operator's command was not answered")

    def _run_round(self, seconds, steps):
        for id in REQUESTS:
            OperatorCall(self, "ResumeSchedule", ScheduledWfRunId(id=id)).send()
        self._await_calls()
        super()._run_round(seconds, steps)
        for id in REQUESTS:
            OperatorCall(self, "PauseSchedule", ScheduledWfRunId(id=id)).send()
        self._await_calls()
        self._until(self._is_idle, 2 * START_SECONDS_MAX, lambda: f"schedules are busy: {self._schedules()}")
        runs = stored(self._latest().store, FIRST, WF_RUNS)
        for schedule in self._schedules():
            self._check(schedule, [each for each in runs if each.scheduled_by.schedule_id == schedule.id])

    def _start_faults(self):
        super()._start_faults()
        self._operate()

    def _operate(self):
        if not self.is_faulty:
            return
        self.world.after(self._rng.uniform(0, 0.6), self._operate)
        id = self._rng.choice([*REQUESTS])
        call = self._rng.choice((self._register, self._trigger, self._trigger, self._backfill, self._toggle))(id)
        call.send()
        self.world.after(self._rng.uniform(0, 1), call.send)  # As a client does whose answer was lost.

    def _register(self, id):
        return OperatorCall(self, "ScheduleWf", REQUESTS[id])

    def _trigger(self, id):
        def on_started(body):
            self._triggered[id].add(Firing.FromString(body).wf_run_id.id)

        return OperatorCall(self, "TriggerSchedule", ScheduledWfRunId(id=id), on_started)

    def _backfill(self, id):
        """Each backfill has a period of its own, shortly after the epoch."""
        self._backfills += 1
        times = [(self._backfills * BACKFILLED + each) * PERIOD_MS for each in range(BACKFILLED)]
        request = BackfillScheduleRequest(id=ScheduledWfRunId(id=id))
        request.start.FromMilliseconds(times[0])
        request.end.FromMilliseconds(times[-1])
        return OperatorCall(self, "BackfillSchedule", request, lambda _: self._backfilled[id].extend(times))

    def _toggle(self, id):
        return OperatorCall(self, self._rng.choice(("PauseSchedule", "ResumeSchedule")), ScheduledWfRunId(id=id))

    def _is_done(self):
        return not self.open_calls and super()._is_done()

    def _latest(self):
        return max(self.running(), key=lambda node: node.services.applier.applied)

    def _schedules(self):
        machine = self._latest().services.machine
        answers = (query(machine, "GetScheduledWfRun", ScheduledWfRunId(id=id)) for id in REQUESTS)
        return [ScheduledWfRun.FromString(answer.body) for answer in answers]

    def _is_idle(self):
        return all(each.state.paused and not (each.state.running or each.state.backfill) for each in self._schedules())

    def _check(self, schedule, runs):
        id, state = schedule.id.id, schedule.state
        by_cause = {
            cause: [each for each in runs if each.scheduled_by.cause == cause] for cause in Firing.Cause.values()
        }
        times = {cause: [milliseconds(each.scheduled_by.time) for each in found] for cause, found in by_cause.items()}
        if twice := [time for time, count in Counter(times[Firing.CRON]).items() if count > 1]:
            raise Violation(f"schedule {id} has started the times {twice} twice")
        due = (milliseconds(state.next_time) - _next_ms(schedule, milliseconds(schedule.created_at))) // PERIOD_MS
        skipped = state.skipped_overlap + state.skipped_missed + state.skipped_paused
        if len(times[Firing.CRON]) + skipped + len(state.queued) != due or state.started != len(runs):
            raise Violation(f"schedule {id} was due {due} times and has {len(runs)} runs, but its state is {state}")
        if {each.id.id for each in by_cause[Firing.TRIGGER]} != self._triggered[id]:
            raise Violation(f"the triggered runs of schedule {id} are not {self._triggered[id]}")
        if sorted(times[Firing.BACKFILL]) != sorted(self._backfilled[id]):
            raise Violation(f"schedule {id} has backfilled {times[Firing.BACKFILL]}, not {self._backfilled[id]}")
        if unfinished := [each.id.id for each in runs if not each.HasField("end_time")]:
            raise Violation(f"schedule {id} has lost track of {unfinished}")
        spans = sorted((milliseconds(each.start_time), milliseconds(each.end_time)) for each in runs)
        if id != "allow" and any(later[0] < earlier[1] for earlier, later in pairwise(spans)):
            raise Violation(f"runs of schedule {id} overlap: {spans}")
        self.counts.update({f"runs by {Firing.Cause.Name(cause)}": len(found) for cause, found in by_cause.items()})
        self.counts.update({"times missed": state.skipped_missed, "times skipped": state.skipped_overlap})


def _next_ms(schedule, after_ms):
    return (after_ms // PERIOD_MS + 1) * PERIOD_MS


def run_with_schedules(seed: int, seconds: float, directory: Path) -> Nodes:
    """Runs one simulation. Raises SimulationFailure."""
    with patch.object(cron.Cron, "next_ms", _next_ms), patch.multiple(limits, **SHORTER):
        return run(seed, seconds, directory, kind=Scheduling)
