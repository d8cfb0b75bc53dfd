"""Narrows a schedule's times to its start, its end and the days that it does not skip, and draws its jitter."""

from functools import partial
from hashlib import blake2b
from typing import Protocol

from konik.api.pb.schedules_pb2 import ScheduleCalendar, ScheduleOptions
from konik.statemachine import limits
from konik.statemachine.rejection import invalid
from konik.statemachine.timing import working_days, zones
from konik.statemachine.timing.working_days import DAY_MS, Days, NextOnClock


class Times(Protocol):
    def next_ms(self, after_ms: int) -> int | None:
        """Returns the first time after `after_ms`, in milliseconds since the epoch, or None if there is none."""


def check(calendar: ScheduleCalendar, interval_seconds: int) -> None:
    """Raises INVALID_ARGUMENT."""
    end_ms = calendar.end_ms if calendar.HasField("end_ms") else limits.TIME_MS_MAX
    if not 0 <= calendar.start_ms <= end_ms <= limits.TIME_MS_MAX:
        raise invalid("the start of a schedule must not be after its end, and both lie in the years 1970 to 9999")
    if calendar.phase_seconds and not 0 < calendar.phase_seconds < interval_seconds:
        raise invalid("a phase needs an interval, and must be positive and shorter than it")
    if calendar.jitter_seconds < 0:
        raise invalid("the jitter must not be negative")
    working_days.check(calendar)


class Narrowed:
    def __init__(self, on_clock_ms: NextOnClock, options: ScheduleOptions, *, follows_clock: bool) -> None:
        self._calendar = options.calendar
        self._zone = options.time_zone
        self._days = Days(options.calendar)
        series = partial(self._days.rolled_ms, on_clock_ms) if self._days.step else on_clock_ms
        self._next_ms = partial(zones.next_ms, self._zone, series, follows_clock=follows_clock)

    def next_ms(self, after_ms: int) -> int | None:
        time_ms = self._next_ms(max(after_ms, self._calendar.start_ms - 1))
        skipped = 0
        while time_ms is not None and not self._days.step and (end_ms := self._end_of_skipped_ms(time_ms)) is not None:
            skipped += 1
            if skipped > limits.SCHEDULE_DAYS_OFF_MAX and self._calendar.HasField("working_days"):
                return None
            time_ms = self._next_ms(end_ms - 1)
        has_ended = time_ms is None or (self._calendar.HasField("end_ms") and time_ms > self._calendar.end_ms)
        return None if has_ended else time_ms

    def _end_of_skipped_ms(self, time_ms: int) -> int | None:
        """Returns the next midnight or change of the clock, or None if the time's day is not skipped."""
        zone, period = self._zone, zones.period_at(self._zone, time_ms)
        day, into_day_ms = divmod(zones.wall_ms(zone, time_ms), DAY_MS)
        if not self._days.is_skipped(day):
            return None
        midnight_ms = time_ms - into_day_ms + DAY_MS
        return min(midnight_ms, zone.transitions[period] * 1000) if period < len(zone.transitions) else midnight_ms


def open_ms(options: ScheduleOptions, time_ms: int) -> int:
    """Returns for how long from a time on a run may start: until the end, or the next skipped day. 0 means never."""
    calendar, zone = options.calendar, options.time_zone
    today = zones.wall_ms(zone, time_ms) // DAY_MS
    skipped = Days(calendar).next_skipped(today)
    if time_ms < calendar.start_ms or skipped == today:
        return 0
    closed_ms = (calendar.end_ms if calendar.HasField("end_ms") else limits.TIME_MS_MAX) + 1
    if skipped is not None:
        midnight_ms = zones.next_ms(zone, lambda _: skipped * DAY_MS, time_ms, follows_clock=False)
        closed_ms = min(closed_ms, midnight_ms or closed_ms)
    return max(closed_ms - time_ms, 0)


def delay_ms(schedule_key: bytes, time_ms: int, most_ms: int) -> int:
    """Returns a time's jitter, below `most_ms`. It is derived, so that every replica and a restart agree on it."""
    digest = blake2b(schedule_key + str(time_ms).encode(), digest_size=8).digest()
    return int.from_bytes(digest, "big") % most_ms
