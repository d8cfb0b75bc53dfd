"""Applies reports that the straight path tries and declines, for `make benchmark` to count their instructions.

As a program, it prints a case's name when it has prepared its reports, and their number when it has applied them. It
waits for a line of input after each. The last release runs it too, so it may use only what that release has.
"""

import gc
from collections import Counter
from collections.abc import Callable

from konik.api.pb.enums_pb2 import TASK_FAILED, TASK_FAILURE
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.bench.workloads import Order, next_order, order
from konik.sdk import Limit, workflow
from konik.sdk.language.attempts import run_blocking
from konik.statemachine.rejection import Code
from konik.testing.client import EngineClient
from konik.testing.engine import Engine

REPORTS = 32
UNCONTENDED = Limit("uncontended", concurrent=1_000)


@workflow
async def retried(value: Order) -> None:
    await next_order.options(retries=3)(value)


@workflow
async def limited(value: Order) -> None:
    await next_order.options(retries=3, limit=UNCONTENDED)(value)


def failure(task: ScheduledTask) -> ReportTaskRun:
    report = ReportTaskRun(task_run_id=task.task_run_id, attempt_number=task.attempt_number, status=TASK_FAILED)
    report.error.type, report.error.message = TASK_FAILURE, "ConnectionError: the warehouse does not answer"
    return report


CASES = {"a failed attempt": (retried, failure), "a failed attempt under a limit": (limited, failure)}


def prepared(case: str, count: int) -> Callable[[], None]:
    """Returns a function that applies this many reports in one entry. As many have warmed the caches."""
    (flow, report), engine = CASES[case], Engine()
    client = EngineClient(engine)
    run_blocking(flow.register(client))
    for number in range(2 * count):
        run_blocking(client.start(flow.options(id=f"run-{number}"), order(f"run-{number}", lines=5)))
    engine.settle()
    reports = [report(engine.poll(next_order.name)) for _ in range(2 * count)]
    commands = [engine.command("ReportTask", each) for each in reports]
    engine.apply(*commands[:count])

    def apply() -> None:
        assert [result.code for result in engine.apply(*commands[count:])] == [Code.OK] * count
        assert not getattr(engine.machine, "paths", Counter())["ReportTask", ""], f"the straight path takes {case}"

    return apply


if __name__ == "__main__":
    gc.disable()  # One full collection would outweigh the reports.
    for case, apply in [(each, prepared(each, REPORTS)) for each in CASES]:
        input(f"{case}\n")
        apply()
        input(f"{REPORTS}\n")
