"""Measures several subjects in alternating rounds, so that all of them see the same load of the machine."""

from collections.abc import Awaitable, Callable, Collection
from contextlib import AbstractAsyncContextManager, nullcontext

from rich.progress import Progress


async def alternate[Subject, Sample](
    title: str,
    subjects: Collection[Subject],
    rounds: int,
    measure: Callable[[Subject], Awaitable[Sample]],
    progress: Progress,
    around_round: Callable[[], AbstractAsyncContextManager[object]] = nullcontext,
) -> dict[Subject, list[Sample]]:
    """Measures each subject once in every round, and returns its samples by round.

    Every second round is reversed, so that a drifting machine favours no subject.
    """
    bar = progress.add_task(title, total=rounds * len(subjects), now="")
    samples: dict[Subject, list[Sample]] = {subject: [] for subject in subjects}
    for number in range(rounds):
        async with around_round():
            for subject in reversed(samples) if number % 2 else samples:
                progress.update(bar, now=f"round {number + 1}: {subject}")
                samples[subject].append(await measure(subject))
                progress.advance(bar)
    return samples
