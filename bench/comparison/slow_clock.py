"""Slows down the clocks and timers of a server process that runs under valgrind.

At their normal rate, its timers would cause most of its instructions, its batches would close too early, and its peers
would take it for dead.
"""

import time
from collections.abc import Callable
from typing import Any

import uvloop


def install(factor: int, origin_ns: int) -> None:
    """Call it before the server is imported. Processes with the same `origin_ns` agree on the time of day."""
    time_ns, sleep, call_later = time.time_ns, time.sleep, uvloop.Loop.call_later

    def slowed(clock: Callable[..., float]) -> Callable[..., float]:
        return lambda *owner: clock(*owner) / factor

    def call_even_later(loop: uvloop.Loop, delay: float, *arguments: Any, **options: Any) -> Any:
        return call_later(loop, delay * factor, *arguments, **options)

    vars(time).update(
        monotonic=slowed(time.monotonic),
        perf_counter=slowed(time.perf_counter),
        time_ns=lambda: origin_ns + (time_ns() - origin_ns) // factor,
        time=lambda: time.time_ns() / 1e9,
        sleep=lambda seconds: sleep(seconds * factor),
    )
    loop_class: Any = uvloop.Loop
    loop_class.time, loop_class.call_later = slowed(loop_class.time), call_even_later  # `call_at` uses both.
