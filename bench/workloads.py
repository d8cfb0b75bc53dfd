"""The standard load: ten tasks in a row, each of which gets a value and returns it with its step counted.

The value is a number or an order. Each order has the run's id and its step, so no two tasks get the same text.
"""

import json
import sys
from dataclasses import asdict, dataclass
from enum import StrEnum
from functools import cached_property

from konik.api.pb.enums_pb2 import VariableType
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.api.pb.values_pb2 import VariableValue
from konik.bench.cluster import output_of
from konik.bench.load import STEPS, TASK, WORKFLOW, define_task, success, ten_steps
from konik.sdk import workflow
from konik.sdk.builder import ThreadBuilder, Workflow
from konik.sdk.client.async_client import Client
from konik.sdk.language.tasks import task

LINES_MAX = 10_000
"""The longest order that is below the size limit of a value."""

_STEP = '"step":'
_BUILT_ORDERS, _BUILT_ORDER_TASK = "bench-built-orders", "bench-built-order"
_REGISTRATION = """
import asyncio, sys
from konik.bench.workloads import Style, Workload
from konik.sdk import Client

async def register(addresses, style, lines):
    async with Client(addresses, credentials=None, token=None) as client:
        await Workload(Style(style), int(lines)).register(client)

asyncio.run(register(*sys.argv[1:]))
"""


@dataclass
class Line:
    sku: str
    name: str
    count: int
    cents: int


@dataclass
class Order:
    step: int
    id: str
    customer: str
    lines: list[Line]


def order(id: str, lines: int) -> Order:
    return Order(0, id, "Ada", [Line(f"sku-{n}", f"article number {n}", n % 7, 100 * n) for n in range(lines)])


@task(name="bench-number")
async def next_number(number: int) -> int:
    return number + 1


@task(name="bench-order")
async def next_order(value: Order) -> Order:
    value.step += 1
    return value


@workflow(name="bench-numbers")
async def numbers(key: str, value: int) -> None:
    for _ in range(STEPS):
        value = await next_number(value)


@workflow(name="bench-orders")
async def orders(key: str, value: Order) -> None:
    for _ in range(STEPS):
        value = await next_order(value)


def _built_orders(wf: ThreadBuilder) -> None:
    wf.declare_str("key").searchable().required()
    value = wf.declare_json_obj("value")
    for _ in range(STEPS):
        value.assign(wf.execute(_BUILT_ORDER_TASK, value, retries=0))


class Style(StrEnum):
    """How the workflow is written: as a `@workflow` function, or with the builder, which LittleHorse can run too."""

    PYTHON = "python"
    BUILDER = "builder"


@dataclass(frozen=True)
class Workload:
    """The workflow, and the lines of its order. With 0 lines, the value is a number."""

    style: Style = Style.PYTHON
    lines: int = 5

    @property
    def workflow(self) -> str:
        if self.style is Style.PYTHON:
            return orders.name if self.lines else numbers.name
        return _BUILT_ORDERS if self.lines else WORKFLOW

    @property
    def task(self) -> str:
        if self.style is Style.PYTHON:
            return next_order.name if self.lines else next_number.name
        return _BUILT_ORDER_TASK if self.lines else TASK

    @property
    def settings(self) -> dict[str, object]:
        """What a report says about it."""
        return {"workload": {"workflow": self.style, "lines": self.lines}, "steps_per_workflow": STEPS}

    async def register(self, client: Client) -> None:
        if self.style is Style.PYTHON:
            await (orders if self.lines else numbers).register(client)
        elif self.lines:
            await define_task(client, self.task, "value", VariableType.JSON_OBJ)
            await Workflow(self.workflow, _built_orders).register(client)
        else:
            await define_task(client, self.task, "number", VariableType.INT)
            await Workflow(self.workflow, ten_steps).register(client)

    async def register_with(self, python: str, client: Client) -> None:
        """Registers with the SDK that `python` imports, because a release's nodes cannot run what a later SDK compiles.

        Another interpreter uses only the client's addresses, and does not authenticate.
        """
        if python == sys.executable:
            await self.register(client)
        else:
            await output_of(python, "-c", _REGISTRATION, ",".join(client.servers.addresses), self.style, self.lines)

    def run_request(self, id: str) -> bytes:
        variables = {"key": VariableValue(str=id)}
        if self.lines:
            variables["value"] = VariableValue(json_obj=self._text.replace('"id":""', f'"id":"{id}"', 1))
        elif self.style is Style.PYTHON:
            variables["value"] = VariableValue(int=0)
        return RunWfRequest(wf_spec_name=self.workflow, id=id, variables=variables).SerializeToString()

    @cached_property
    def _text(self) -> str:
        return json.dumps(asdict(order("", self.lines)), separators=(",", ":"))


def execute(scheduled: ScheduledTask) -> ReportTaskRun:
    """Returns the report of a task. It does not parse an order, because it shares the cores with the servers."""
    value = scheduled.variables[0].value
    step = step_of(value)
    report = success(scheduled, step + 1)
    if text := value.json_obj:
        report.output.json_obj = text.replace(f"{_STEP}{step}", f"{_STEP}{step + 1}", 1)
    return report


def step_of(value: VariableValue) -> int:
    """Returns how many tasks have had the value."""
    if not (text := value.json_obj):
        return value.int
    start = text.index(_STEP) + len(_STEP)
    return int(text[start : start + len(str(STEPS))].rstrip(",}"))
