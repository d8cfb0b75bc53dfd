"""Compares the cost of a task by the size of its value: `@workflow` and builder, with a release or LittleHorse.

Every subject has the same worker, which uses LittleHorse's protocol.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from rich.progress import Progress

from konik.bench.comparison import sampling
from konik.bench.comparison.sampling import FEW_POLLS, MANY_POLLS, ONE_POLL
from konik.bench.comparison.servers import Servers, Subject, in_turn
from konik.bench.workers import Protocol
from konik.bench.workloads import Style, Workload

IN_FLIGHT = {0: 256, 5: 256, 100: 128, 1000: 16}
"""The lines of each order that is measured, with the runs in flight."""
SMALL, LARGE = (0, 5), (100, 1000)


@dataclass(frozen=True)
class Series:
    """The results of one subject with one workload, by round. Only the default size has latencies, and few polls."""

    subject: Subject
    workload: Workload
    has_few_polls: bool
    cpu_ms_per_task: list[float] = field(default_factory=list)
    latency_ms: list[float] = field(default_factory=list)


def series_of(subjects: list[Subject], sizes: Sequence[int]) -> list[Series]:
    """Returns empty series. Those of one size are neighbours, so that they are measured close together."""
    return [
        Series(subject, Workload(style, lines), has_few_polls)
        for lines in sizes
        for has_few_polls in ((False, True) if lines == Workload.lines else (False,))
        for subject in subjects
        for style in Style
        if subject is not Subject.LITTLEHORSE or style is Style.BUILDER
    ]


async def add_round(
    series: list[Series], servers: Mapping[Subject, Servers], seconds: float, latency_runs: int, progress: Progress
) -> None:
    """Adds one result to each series."""
    number = len(series[0].cpu_ms_per_task)
    bar = progress.add_task(f"sizes, round {number + 1}", total=len(series), now="")
    for each in in_turn(series, number):
        measured, workload = servers[each.subject], each.workload
        name = f"{each.subject}, {workload.style}, {workload.lines} lines{', few polls' if each.has_few_polls else ''}"
        idle, loaded = (FEW_POLLS, FEW_POLLS) if each.has_few_polls else (ONE_POLL, MANY_POLLS)
        progress.update(bar, now=name)
        await sampling.register(measured, workload)
        if workload.lines == Workload.lines:
            latency = await sampling.latency_ms(measured, Protocol.LITTLEHORSE, workload, latency_runs, idle)
            each.latency_ms.append(latency["p50"])
        window = await sampling.window(
            measured, Protocol.LITTLEHORSE, workload, seconds, IN_FLIGHT[workload.lines], loaded
        )
        each.cpu_ms_per_task.append(window.cpu_ms_per_task)
        progress.console.print(f"round {number + 1}, {name}: {window.cpu_ms_per_task:.2f} ms", highlight=False)
        progress.advance(bar)
    progress.remove_task(bar)
