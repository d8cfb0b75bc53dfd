"""Compares the first page of an inbox with many and with few open forms.

Two clusters of one node are asked in turn. Each page has 50 forms and the count of its box. Half of the forms belong to
a user, and half to a group.
"""

import time
from contextlib import AsyncExitStack
from dataclasses import dataclass
from datetime import timedelta
from itertools import batched
from statistics import median
from typing import Any

from rich.progress import Progress

from konik.bench.cluster import started
from konik.bench.comparison.tables import ROUGH_MS, Figures, Metric
from konik.sdk import Client, ask, workflow
from konik.sdk.errors import SettingError
from scripts.benchmark.session import Session

FEW = 100
PAGE = 50
BATCH = 500
READS = 10
"""A sample has the median of this many reads of each page."""
RATIO_MAX = 2.0

PAGES: dict[str, dict[str, Any]] = {
    "mine": {"box": "mine", "user": "carol"},
    "my groups'": {"box": "groups", "groups": ["credit", "risk", "staff"]},
    "all open": {"box": "open"},
    "by name": {"box": "open", "name": "review"},
    "by a common title": {"box": "open", "title": "loan"},
}


@dataclass
class Review:
    is_approved: bool


@workflow
def application(number: int, user: str | None) -> bool:
    deadline = timedelta(days=1, minutes=number * 7_919 % 10_007)  # Forms are not due in the order of their starts.
    return ask(Review, user=user, group="credit", title=f"Loan {number}", deadline=deadline).is_approved


async def open_forms(client: Client, count: int, progress: Progress) -> None:
    await client.deploy(application)
    bar = progress.add_task(f"opening {count:,} forms", total=count, now="")
    for numbers in batched(range(count), BATCH, strict=False):
        await client.start_many(application, [(number, "carol" if number % 2 else None) for number in numbers])
        progress.advance(bar, len(numbers))


async def page_ms(client: Client, arguments: dict[str, Any]) -> float:
    began = time.perf_counter()
    page = await client.inbox(limit=PAGE, **arguments)
    took_ms = (time.perf_counter() - began) * 1000
    assert len(page.forms) == PAGE, f"{arguments} gave {len(page.forms)} forms"
    return took_ms


async def sample(client: Client) -> Figures:
    return {name: median([await page_ms(client, arguments) for _ in range(READS)]) for name, arguments in PAGES.items()}


async def inbox(session: Session, rounds: int = 20, count: int = 100_000, partitions: int = 1) -> None:
    """A page of an inbox among 100,000 open forms, against one among 100."""
    if count < FEW:
        raise SettingError(f"the part inbox needs a --count of at least {FEW}")
    async with AsyncExitStack() as stack:
        clients = {}
        for name, forms in ((f"{count:,} forms", count), (f"Only {FEW}", FEW)):
            cluster = await stack.enter_async_context(started(1, session.directory, partitions=partitions))
            await open_forms(cluster.client, forms, session.progress)
            clients[name] = cluster.client
        samples = await session.alternate(clients, rounds, sample)
    session.compare(samples, [Metric(name, name, ROUGH_MS, RATIO_MAX) for name in PAGES], "The first page, {}")
