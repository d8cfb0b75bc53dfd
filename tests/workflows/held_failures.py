"""Workflows that hold their failures, and a cluster whose bank is down."""

from dataclasses import dataclass

import pytest

from konik.api.pb.node_run_pb2 import FailureHold
from konik.sdk import Failure, RunFailed, task, task_context, undo, workflow
from konik.testing import Cluster
from tests.durations import DAY
from tests.engine import invariants

HOLD = 3 * DAY


class Declined(Failure):
    pass


@dataclass
class Bank:
    error: Exception | None = None
    keys: tuple[str, ...] = ()


bank = Bank()


@task
def charge(amount: int = 1) -> int:
    bank.keys += (task_context().idempotency_key,)
    if bank.error is not None:
        raise bank.error
    return amount


@task
def note(text: str) -> None: ...


class Desk(Cluster):
    """A cluster whose bank is down, with one run."""

    def __init__(self, flow, *args):
        super().__init__(flow, retries=False)
        bank.error, bank.keys = ConnectionError("the bank is down"), ()
        self.kit = self.start(flow.options(id="run"), *args)

    def fix(self):
        bank.error = None

    @property
    def notes(self):
        return [call[1] for call in self.calls if call[0] == "note"]

    @property
    def held(self):
        """The steps and the numbers of runs of the incidents of held runs."""
        invariants.check_incidents(self.engine.view)
        invariants.check_far_timers(self.engine.view)
        return [(each.step, each.runs) for each in self.incidents() if each.state == "held"]

    @property
    def holds(self):
        return [FailureHold.Outcome.Name(each.hold.outcome) for each in self.kit._node_runs() if each.HasField("hold")]

    def fails_with(self, text):
        assert self.held == [] and self.kit.status in ("ERROR", "EXCEPTION")
        with pytest.raises(RunFailed, match=text):
            _ = self.kit.result


@workflow(hold_failures=HOLD)
def saga() -> int | None:
    undo(note, "undo")
    try:
        return charge()
    finally:
        note("finally")


@workflow
def owing() -> None:
    undo(charge, 1)
    undo(charge, 2)
    raise Declined()


def compensations(desk):
    (incident,) = (each for each in desk.incidents(owing) if each.step == "undo charge")
    return incident
