"""Each ordinary edit of a task, with old and new callers, workers, schedules and queued jobs, in every order.

A job gives the result of the plain Python call on a worker that can read it, or waits as an incident.
"""

from dataclasses import dataclass, make_dataclass
from datetime import timedelta
from enum import IntEnum
from inspect import signature
from itertools import product
from typing import Annotated

import pytest

from konik.api.pb.enums_pb2 import TASK_SCHEDULED, TASK_SUCCESS
from konik.sdk import Limit, Var, source_files, task
from konik.sdk.language.attempts import run_blocking
from tests.engine.workers.fleet import pass_time
from tests.workflows.standalone.rollouts import Site, Worker

pytestmark = pytest.mark.slow

NAMES = {
    "Secret": Annotated[str, Var(masked=True)],
    "Small": make_dataclass("Mail", [("to", str)]),
    "Large": make_dataclass("Mail", [("to", str), ("copies", int, 2)]),
    "RedFirst": IntEnum("Color", "RED GREEN"),
    "GreenFirst": IntEnum("Color", "GREEN RED"),
}
OLD, NEW = 0, 1

SAME = {(OLD, OLD), (OLD, NEW), (NEW, OLD), (NEW, NEW)}
"""The pairs of a caller and a worker that may serve it."""
COMPATIBLE = SAME - {(NEW, OLD)}
INCOMPATIBLE = {(OLD, OLD), (NEW, NEW)}


@dataclass
class Edit:
    pairs: set
    parameters: tuple[str, str] = ("a: int", "a: int")
    arguments: tuple[str, str] = ("1", "1")
    options: dict | None = None
    read_as: str | None = None
    """The old caller's arguments in the new code, if they are written differently there."""


EDITS = {
    "default": Edit(SAME, ("a: int, vat: int = 19", "a: int, vat: int = 21")),
    "old default passed": Edit(SAME, ("vat: int = 19", "vat: int = 21"), ("19", "19")),
    "masked default": Edit(SAME, ("a: int, key: Secret = 'x'", "a: int, key: Secret = 'y'")),
    "timeout": Edit(SAME),
    "queue": Edit(SAME, options={"queue": "heavy"}),
    "limit": Edit(SAME, options={"limit": Limit("smtp", concurrent=100)}),
    "optional parameter": Edit(COMPATIBLE, ("a: int", "a: int, b: int = 2"), ("1", "1, 3")),
    "parameter and queue": Edit(COMPATIBLE, ("a: int", "a: int, b: int = 2"), options={"queue": "heavy"}),
    "rename and default": Edit(COMPATIBLE, ("a: int, b: int = 2", "a: int, c: int = 3")),
    "added default": Edit(COMPATIBLE, ("a: int", "a: int = 5"), ("1", "")),
    "removed default": Edit(COMPATIBLE, ("a: int = 5", "a: int"), ("", "1"), read_as="5"),
    "wider type": Edit(COMPATIBLE, ("a: int", "a: int | None"), ("1", "None")),
    "field": Edit(COMPATIBLE, ("a: Small", "a: Large"), ("Small('x')", "Large('x', 3)"), read_as="Large('x')"),
    "required parameter": Edit(INCOMPATIBLE, ("a: int", "a: int, b: str"), ("1", "1, 'x'")),
    "removed parameter": Edit(INCOMPATIBLE, ("a: int, b: int = 2", "a: int")),
    "swap": Edit(INCOMPATIBLE, ("a: int, b: int", "b: int, a: int"), ("1, 2", "2, 1")),
    "type and queue": Edit(INCOMPATIBLE, ("a: int", "a: str"), ("1", "'x'"), {"queue": "heavy"}),
    "first type hint": Edit(INCOMPATIBLE, ("a", "a: str"), ("1", "'x'")),
    "enum": Edit(INCOMPATIBLE, ("a: RedFirst", "a: GreenFirst"), ("RedFirst.RED", "GreenFirst.RED")),
}
TIMEOUTS = 1_000, 2_000

ORDERS = ["".join(each) for each in product("on", repeat=4)]
"""An old worker runs at first. Each letter starts or stops the old worker or the new one."""


@pytest.fixture(autouse=True)
def literal_defaults(monkeypatch):
    """The tasks have no source that could show it."""
    monkeypatch.setattr(source_files, "literal_defaults", lambda function: set(signature(function).parameters))


def arguments(text):
    return eval(f"[{text}]", dict(NAMES))


class Rollout:
    def __init__(self, edit):
        self.edit, self.site, self.seen = edit, Site(), []
        self.tasks = [self._task(OLD, {}), self._task(NEW, edit.options or {})]
        self.workers, self.waiting = {}, {}
        self.toggle(OLD)
        self.schedule = self.site.schedule(self.tasks[OLD], "yearly", *arguments(edit.arguments[OLD]))

    def _task(self, code, options):
        names = NAMES | {"seen": self.seen, "__name__": "shop"}
        exec(f"def send({self.edit.parameters[code]}) -> None: seen.append(repr(locals()))", names)
        return task(timeout=timedelta(seconds=TIMEOUTS[code]), **options)(names["send"])

    def toggle(self, code):
        if code in self.workers:
            self.workers.pop(code).disconnect()
        else:
            self.workers[code] = Worker(self.site, self.tasks[code])

    def able(self, caller):
        return [code for code in self.workers if (caller, code) in self.edit.pairs]

    def start_jobs(self):
        runs = [(x, self.site.start(self.tasks[x], *arguments(self.edit.arguments[x]))) for x in (OLD, NEW)]
        for caller, run in (*runs, (OLD, run_blocking(self.schedule.trigger()))):
            self.waiting[run.id], call = (caller, run), self.site.call_of(run)
            if able := self.able(caller):
                assert (call.timeout_seconds, call.queue or None) == (TIMEOUTS[max(able)], self.tasks[max(able)].queue)

    def work(self, order):
        """Each worker leaves a ticket waiting, so that later jobs meet tickets as well as queues."""
        for code in (each for each in order if each in self.workers):
            self.workers[code].poll(len(self.waiting) + 1)
        for code, worker in self.workers.items():
            for scheduled in worker.tasks:
                if (job := self.waiting.pop(scheduled.task_run_id.wf_run_id.id, None)) is not None:
                    self._run(code, scheduled, *job)
        for caller, run in self.waiting.values():
            call = self.site.call_of(run)
            assert call.status == TASK_SCHEDULED
            assert (call.queue or None) not in [self.tasks[code].queue for code in self.able(caller)]

    def _run(self, code, scheduled, caller, run):
        assert (caller, code) in self.edit.pairs
        self.seen.clear()
        self.workers[code].run(scheduled)
        self.tasks[code](*arguments((caller != code and self.edit.read_as) or self.edit.arguments[caller]))
        as_job, as_call = self.seen
        assert as_job == as_call and self.site.call_of(run).status == TASK_SUCCESS


CASES = list(product(EDITS, ORDERS, ["old first", "new first", "backlog"]))


@pytest.mark.sampled(20)
@pytest.mark.parametrize(("edit", "order", "mode"), CASES)
def test_a_job_gives_the_result_of_the_python_call_or_waits_as_an_incident(edit, order, mode):
    rollout = Rollout(EDITS[edit])
    for letter in (None, *order):
        if letter:
            rollout.toggle("on".index(letter))
        rollout.start_jobs()
        if mode != "backlog":
            rollout.work((OLD, NEW) if mode == "old first" else (NEW, OLD))
    rollout.work((NEW, OLD))
    pass_time(rollout.site, 60 if rollout.waiting else 0)
    incidents = run_blocking(rollout.site.client.incidents())
    assert sum(each.runs for each in incidents) == len(rollout.waiting)
    queues = {rollout.tasks[code].queue or "default" for code in rollout.workers}
    assert all(("signature" in each.error) == (each.queue in queues) for each in incidents)
    for code in {OLD, NEW} - rollout.workers.keys():
        rollout.toggle(code)
    rollout.work((NEW, OLD))
    assert not rollout.waiting
