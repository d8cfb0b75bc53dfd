"""Retries the requests to an object store during an outage. A refusal, such as for a wrong key, is never retried."""

import re
from collections.abc import Callable
from time import monotonic, sleep
from typing import Final, TypeVar

from konik.sdk.errors import KonikError

T = TypeVar("T")

PAUSE_S_MAX: Final = 16
OUTAGE_S_MAX = 900
"""A request fails once its pauses add up to this."""
UNREACHED_S_MAX = 120
"""The same for a store that has never answered, because its address may be wrong."""
REPORT_EVERY_S: Final = 10.0

# obstore has one class for most errors, and gives the status only in the message.
_TEMPORARY_STATUS: Final = re.compile(
    r"status code: (?:408|429|5(?!01|07)\d\d)|<Code>(?:RequestTimeout|InternalError)<"
)
_NO_ANSWER: Final = "HTTP error: "


class Outages:
    """The retries for one store. Threads may share it. `note` receives the reason at most every REPORT_EVERY_S."""

    def __init__(self, note: Callable[[str], None]) -> None:
        self._note = note
        self._has_answered = False
        self._report_at = monotonic()

    def outlast(self, request: Callable[[], T], on_waiting: Callable[[], None]) -> T:
        """Repeats a request with exponential backoff. Its errors must have obstore's as their cause.

        `on_waiting` is called every second, and ends the wait if it raises.
        """
        waited_s, pause_s = 0, 1
        while True:
            try:
                answer = request()
            except KonikError as error:
                if (left_s := self._patience_s(str(error.__cause__)) - waited_s) <= 0:
                    raise
                if monotonic() >= self._report_at:
                    self._report_at = monotonic() + REPORT_EVERY_S
                    self._note(f"{error} (retrying for another {left_s} s)")
            else:
                self._has_answered = True
                return answer
            for _ in range(pause_s):
                on_waiting()
                sleep(1)
            waited_s, pause_s = waited_s + pause_s, min(2 * pause_s, PAUSE_S_MAX)

    def _patience_s(self, failure: str) -> int:
        if _TEMPORARY_STATUS.search(failure):
            self._has_answered = True
        elif _NO_ANSWER not in failure:
            return 0
        return OUTAGE_S_MAX if self._has_answered else UNREACHED_S_MAX
