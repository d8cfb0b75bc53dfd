"""Waits while obstore retries a request during an outage of its store."""

from collections.abc import Callable
from concurrent.futures import Future, wait
from datetime import timedelta
from threading import Thread
from typing import Final

from konik.sdk.errors import KonikError

ROUND = timedelta(minutes=5)
"""How long obstore retries. It signs a request only once, and the credentials may expire after that time."""
ROUNDS: Final = 3
TICK_S = 1.0


def retry_config() -> dict[str, object]:
    """obstore's settings for one round. Only the time limits its exponential backoff."""
    return {"retry_timeout": ROUND, "max_retries": 1_000_000}


def outlast[T](
    request: Callable[[], T], failure: KonikError, note: Callable[[str], None], on_waiting: Callable[[], None]
) -> T:
    """Repeats a request that has failed. Its client must have the `retry_config`.

    obstore decides what is an outage. It returns a refusal at once, so the rounds of a refused request take no time.
    `note` receives the reason for a wait. `on_waiting` is called every second, and ends the wait if it raises.
    """
    for rounds_left in range(ROUNDS, 0, -1):
        answer = _in_thread(request)
        if not wait([answer], TICK_S).done:
            note(f"{failure} (retrying for up to {rounds_left * ROUND.total_seconds():.0f} s)")
        while not wait([answer], TICK_S).done:
            on_waiting()
        try:
            return answer.result()
        except KonikError as error:
            failure = error
    raise failure


def _in_thread[T](request: Callable[[], T]) -> Future[T]:
    """obstore's calls do not react to Ctrl-C, and the threads of an executor would delay the exit."""
    answer = Future[T]()

    def run() -> None:
        try:
            answer.set_result(request())
        except BaseException as error:
            answer.set_exception(error)

    Thread(target=run, name="konik outage", daemon=True).start()
    return answer
