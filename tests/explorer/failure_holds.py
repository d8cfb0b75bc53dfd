"""A cluster whose workflows have `hold_failures`, and what an operator and the clock can do to a held run."""

from contextlib import suppress

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import RescueThreadRunRequest
from konik.api.pb.runs_pb2 import FailWfRunRequest, SupplyResultRequest
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.api.pb.wf_run_pb2 import WfRun
from konik.testing.engine import Refused
from tests.explorer.clusters import OnePartition
from tests.explorer.stimuli import Stimulus

HOLD_S = 3_600
"""Longer than every other timer of a workflow."""


class Holding(OnePartition):
    def __init__(self, program):
        for version in filter(None, (program.revised, program)):
            for each in version.workflows:
                each.request.retention_policy.seconds_holding_failures = HOLD_S
        super().__init__(program)


class Losing(Holding):
    """A plain task loses its result where it would fail."""

    loses_results = True


def _run_of(step, ledger):
    return WfRunId.FromString(next(each.id for each in ledger.runs if each.site is step.thread[0]))


class Decision(Stimulus, is_abstract=True):
    """It concerns the first held step."""

    @staticmethod
    def is_possible(ledger):
        return bool(ledger.held_steps)


class RetryHeld(Decision):
    skips = False

    def apply(self, ledger, cluster):
        step = ledger.held_steps[0]
        request = RescueThreadRunRequest(
            wf_run_id=_run_of(step, ledger), thread_run_number=step.thread[1], skip_current_node=self.skips
        )
        with suppress(Refused):  # The workflow's own code has failed.
            cluster.call("RescueThreadRun", request, WfRun)
            return ledger._replace(skipped=ledger.skipped | {step.call}) if self.skips else ledger
        return ledger


class SkipHeld(RetryHeld):
    skips = True

    @staticmethod
    def is_possible(ledger):
        return bool(ledger.held_steps) and ledger.held_steps[0].kind == "task"


class SupplyHeld(Decision):
    """The laws take the supplied result for that of the call's last attempt."""

    @staticmethod
    def is_possible(ledger):
        return any(map(_has_lost_result, ledger.held_steps[:1]))

    def apply(self, ledger, cluster):
        last = ledger.attempts_of(ledger.held_steps[0].call)[-1]
        id = ScheduledTask.FromString(last.scheduled).task_run_id
        cluster.call("SupplyResult", SupplyResultRequest(task_run_id=id, result={"str": last.call}), Empty)
        supplied = last._replace(has_succeeded=True)
        return ledger._replace(attempts=tuple(supplied if each is last else each for each in ledger.attempts))


def _has_lost_result(step):
    is_lost = step.kind == "task" and step.outcome.exception == "UnreadableResult"
    return is_lost and step.outcome.text.endswith(step.call)


class LetFail(Decision):
    def apply(self, ledger, cluster):
        cluster.call("FailWfRun", FailWfRunRequest(wf_run_id=_run_of(ledger.held_steps[0], ledger)), Empty)
        return ledger


class Expire(Stimulus):
    """Advances the clock to the end of the first hold, unless another timer is due earlier."""

    @staticmethod
    def is_possible(ledger):
        return _next_expiry_ms(ledger) is not None

    def apply(self, ledger, cluster):
        cluster.advance(_next_expiry_ms(ledger))
        return ledger


def _next_expiry_ms(ledger):
    due_ms = min((each.held_until_ms for each in ledger.held_steps if each.held_until_ms > ledger.now_ms), default=None)
    return due_ms if due_ms is not None and due_ms <= (ledger.next_timer_ms() or due_ms) else None
