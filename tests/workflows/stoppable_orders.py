"""Workflows with compensations, parallel children and nested timeouts."""

from konik.sdk import Aborted, Failure, parallel, sleep, task, timeout, undo, workflow
from tests.durations import HOUR


class Lost(Failure): ...


@task
def note(text: str) -> str:
    if text == "lost":
        raise Lost
    return text


@workflow
def deliver(item: str) -> None:
    undo(note, f"recall {item}")
    try:
        if item == "slow":
            sleep(24 * HOUR)
        note(item)
    finally:
        note(f"close {item}")


@workflow
def order(items: list[str]) -> None:
    undo(note, "refund")
    try:
        for item in parallel(items):
            deliver(item)
    except Exception:
        note("failed")
        raise
    except Aborted as aborted:
        note(f"aborted: {aborted}")
        raise


@workflow(deadline=10 * HOUR)
def limits(inner: int, outer: int, afterwards: int) -> None:
    undo(note, "undone")
    try:
        with timeout(outer * HOUR):
            try:
                with timeout(inner * HOUR):
                    try:
                        sleep(3 * HOUR)
                    except Exception:
                        note("an Exception is not a deadline")
                    finally:
                        note("closed")
            except TimeoutError:
                note("inner")
    except TimeoutError:
        note("outer")
    sleep(afterwards * HOUR)
