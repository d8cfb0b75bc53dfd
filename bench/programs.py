"""The Python workflows of the benchmarks."""

from konik.sdk import WorkflowFunction, workflow
from konik.sdk.language.primitives import Event, WorkflowEvent, parallel, undo
from konik.sdk.language.tasks import task


@task(name="bench-double")
async def double(number: int) -> int:
    return 2 * number


@workflow(name="bench-loop")
async def loop(items: list[int]) -> int:
    total = 0
    for item in items:
        total += await double(item)
    return total


@workflow(name="bench-append")
async def append(items: list[int]) -> int:
    results: list[int] = []
    for item in items:
        results.append(await double(item))
    return sum(results)


@workflow(name="bench-undo")
async def loop_with_undo(items: list[int]) -> int:
    total = 0
    for item in items:
        total += await double(item)
        undo(double, item)
    return total


@workflow(name="bench-parallel")
async def fan_out(items: list[int]) -> int:
    results = [await double(item) for item in parallel(items)]
    return sum(results)


@workflow(name="bench-child")
async def child(item: int) -> int:
    return await double(item)


@workflow(name="bench-children")
async def children(items: list[int]) -> int:
    results = [await child(item) for item in parallel(items)]
    return sum(results)


SCALING = {"loop": loop, "append": append, "undo": loop_with_undo, "parallel": fan_out, "children": children}
"""Each runs one task per item, and returns twice the sum of the items."""


@workflow(name="bench-burn")
def burn(key: str) -> None:
    """Computes for almost a million units of fuel, which every release allows."""
    for _ in range(25_000):
        key = key[::-1]


MONTHS = 20
billed = WorkflowEvent("bench-billed", str)
closed = Event("bench-closed", str)


@workflow(name="bench-billing")
async def billing(account: str) -> int:
    total = 0
    for month in range(MONTHS):
        total += await double(month)
    billed.throw(account)
    closed.wait(account)
    return total


@workflow(name="bench-billing")
async def corrected_billing(account: str) -> int:
    """It takes the same steps as `billing`, with another total."""
    total = 0
    for month in range(MONTHS):
        total += await double(month) + 1
    billed.throw(account)
    closed.wait(account)
    return total


renewed = Event("bench-renewed", bool)


def subscription(price: int) -> WorkflowFunction[[str], int]:
    """Returns the version with this price. It has no task, so that one command prepares a live run."""

    @workflow(name="bench-subscription")
    def version(account: str) -> int:
        total = 0
        while True:
            if not renewed.wait(account):
                return total
            total += price

    return version
