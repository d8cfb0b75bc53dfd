"""Asks for a customer, for answered forms and for step times among few and among ten times as many runs.

It exits with 1 if an answer takes more than twice as long. Two clusters of one node are asked in turn, so that both see
the same load of this machine. They are filled through the client. Each run has one answered form, and each customer
five runs. Pages and samples are full in both clusters from 250 runs per workflow and partition.
"""

import argparse
import asyncio
import sys
import time
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median

from google.protobuf.empty_pb2 import Empty
from rich.console import Console
from rich.table import Table

from konik.api.pb.queries_pb2 import SearchUserTaskRunRequest, UserTaskRunIdList
from konik.api.pb.user_task_pb2 import UNASSIGNED, CompleteUserTaskRunRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.bench.cluster import run_measurement, started
from konik.bench.report import progress
from konik.sdk import Client, ask, workflow

GROWTH, BATCH, PEOPLE, RUNS_PER_CUSTOMER = 10, 200, 8, 5
RATIO_MAX = 2.0

Question = Callable[[Client], Awaitable[int]]
"""Returns the number of results."""


@dataclass
class Review:
    is_approved: bool


def loan(customer: str) -> bool:
    return ask(Review, group="credit", title=f"Loan of {customer}", show=customer, initial=Review(True)).is_approved


async def find(client: Client, text: str) -> int:
    return len((await client.find(text)).runs)


async def answers(client: Client, user: str | None = None, workflow: str | None = None) -> int:
    return len((await client.answers(user=user, workflow=workflow)).forms)


async def step_times(client: Client) -> int:
    return (await client.step_times("loan-0")).sampled


QUESTIONS: dict[str, Question] = {
    "one customer": partial(find, text="customer 7 ltd"),
    "a common prefix": partial(find, text="CUST"),
    "the latest answers": answers,
    "a person's answers": partial(answers, user="Clerk-3"),
    "a workflow's answers": partial(answers, workflow="loan-0"),
    "step times": step_times,
}


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--runs", type=int, default=200_000, help="the runs of the larger cluster; default: 200000")
    add("--workflows", type=int, default=50, help="default: 50")
    add("--partitions", type=int, default=1, help="default: 1")
    add("--rounds", type=int, default=50, help="how often each question is asked; default: 50")
    add("--directory", type=Path, default=Path("build/questions"), help="holds the clusters' data while they run")
    options = parser.parse_args(arguments)
    if options.runs < GROWTH * BATCH or min(options.workflows, options.rounds) < 1:
        parser.error(f"--runs must be at least {GROWTH * BATCH}, and --workflows and --rounds at least 1")
    return options


async def fill(client: Client, count: int, workflows: int) -> None:
    flows = [workflow(name=f"loan-{number}")(loan) for number in range(workflows)]
    await client.deploy(*flows)
    with progress(Console(stderr=True)) as bar:
        filling = bar.add_task(f"running {count:,} loans", total=count, now="")
        for batch, first in enumerate(range(0, count, BATCH)):
            numbers = range(first, min(first + BATCH, count))
            customers = [(f"Customer {each % (count // RUNS_PER_CUSTOMER)} Ltd",) for each in numbers]
            await client.start_many(flows[batch % workflows], customers)
            await answer_all(client)
            bar.update(filling, completed=numbers.stop)


async def answer_all(client: Client) -> None:
    """It calls the API directly, because `Client.answer` would read each form first."""
    search = SearchUserTaskRunRequest(status=UNASSIGNED, limit=BATCH)
    results = {"is_approved": VariableValue(bool=True)}
    while ids := (await client.call("SearchUserTaskRun", search, UserTaskRunIdList)).results:
        requests = (
            CompleteUserTaskRunRequest(user_task_run_id=id, user_id=f"clerk-{number % PEOPLE}", results=results)
            for number, id in enumerate(ids)
        )
        await asyncio.gather(*(client.call("CompleteUserTaskRun", each, Empty) for each in requests))


async def took_ms(client: Client, question: Question) -> float:
    began = time.perf_counter()
    await question(client)
    return (time.perf_counter() - began) * 1000


async def measure(options: argparse.Namespace) -> dict[str, list[tuple[float, int]]]:
    """Returns each question's median milliseconds and number of results, in the small and in the large cluster."""
    async with AsyncExitStack() as stack:
        clients, measured = [], {}
        for count in (options.runs // GROWTH, options.runs):
            cluster = await stack.enter_async_context(started(1, options.directory, partitions=options.partitions))
            await fill(cluster.client, count, options.workflows)
            clients.append(cluster.client)
        for name, question in QUESTIONS.items():
            results = [await question(client) for client in clients]
            assert all(results), f"the question for {name} has found nothing"
            rounds = [[await took_ms(client, question) for client in clients] for _ in range(options.rounds)]
            measured[name] = list(zip(map(median, zip(*rounds, strict=True)), results, strict=True))
    return measured


def main(arguments: list[str]) -> int:
    options = parse(arguments)
    measured = run_measurement(measure(options))
    sizes = f"{options.runs // GROWTH:,} runs", f"{options.runs:,} runs"
    table = Table("median (results)", *sizes, f"ratio, at most {RATIO_MAX:g}")
    ratios = {name: many_ms / few_ms for name, ((few_ms, _), (many_ms, _)) in measured.items()}
    for name, both in measured.items():
        table.add_row(name, *(f"{ms:.1f} ms ({results})" for ms, results in both), f"{ratios[name]:.2f}")
    Console().print(table)
    return int(max(ratios.values()) > RATIO_MAX)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
