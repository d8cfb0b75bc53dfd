"""The days that a schedule skips, and the rolling of their times to a working day. Day 0 is 1 January 1970."""

from calendar import SATURDAY
from collections.abc import Callable
from datetime import date, timedelta
from itertools import count
from typing import Final

from konik.api.pb.schedules_pb2 import ROLL_AFTER, ROLL_BEFORE, Roll, ScheduleCalendar, ScheduleOptions
from konik.statemachine import limits
from konik.statemachine.rejection import invalid
from konik.statemachine.timing import zones

DAY_MS: Final = 86_400_000

type NextOnClock = Callable[[int], int | None]
"""Returns the first time of a series after a time, both on the wall clock, or None."""

_EPOCH: Final = date(1970, 1, 1)


class Days:
    def __init__(self, calendar: ScheduleCalendar) -> None:
        self._listed = frozenset(calendar.skipped_days)
        self._has_week = calendar.HasField("working_days")
        self._weekend = frozenset(calendar.working_days.weekend)
        self._exceptions = frozenset(calendar.working_days.exceptions)
        self.step = {ROLL_BEFORE: -1, ROLL_AFTER: 1}.get(calendar.roll, 0)
        """The direction in which times roll, or 0."""

    def is_skipped(self, day: int) -> bool:
        return day in self._listed or (_weekday(day) in self._weekend) != (day in self._exceptions)

    def is_working(self, day: int) -> bool:
        """Without a week, no weekend is skipped, but no time is rolled to one either."""
        return not self.is_skipped(day) and (self._has_week or _weekday(day) < SATURDAY)

    def next_skipped(self, day: int) -> int | None:
        """Returns the first skipped day from that one on."""
        if self._weekend:
            return next(filter(self.is_skipped, count(day)))
        return min((later for later in self._listed | self._exceptions if later >= day), default=None)

    def _working_from(self, day: int, step: int) -> int:
        return next(filter(self.is_working, count(day, step)))

    def shift_ms(self, day: int) -> int:
        """Returns how far the day's times roll."""
        return (self._working_from(day, self.step) - day) * DAY_MS if self.step and self.is_skipped(day) else 0

    def rolled_ms(self, next_on_clock_ms: NextOnClock, after_ms: int) -> int | None:
        """Like `next_on_clock_ms`, with each time of a skipped day on its working day. Times that meet are one."""
        day = after_ms // DAY_MS
        if self.step > 0:  # The skipped days just before it may roll to a later time.
            day = self._working_from(day - 1, -1) + 1
        first_ms = limits.TIME_MS_MAX + 1
        last_day = limits.TIME_MS_MAX // DAY_MS
        while (time_ms := next_on_clock_ms(day * DAY_MS - 1)) is not None and (day := time_ms // DAY_MS) <= last_day:
            shift_ms = self.shift_ms(day)
            if time_ms + shift_ms <= after_ms:
                time_ms = next_on_clock_ms(after_ms - shift_ms)
            if time_ms is not None and time_ms // DAY_MS == day and time_ms + shift_ms < first_ms:
                first_ms = time_ms + shift_ms
                # Only the days up to this one can still roll to an earlier time.
                last_day = first_ms // DAY_MS if self.step > 0 else self._working_from(day + 1, 1) - 1
            day += 1
        return first_ms if first_ms <= limits.TIME_MS_MAX else None


def _weekday(day: int) -> int:
    return (day + _EPOCH.weekday()) % 7


def check(calendar: ScheduleCalendar) -> None:
    """Raises INVALID_ARGUMENT."""
    if calendar.roll not in Roll.values():
        raise invalid(f"{calendar.roll} is not a way to roll a skipped day")
    if not set(calendar.working_days.weekend) < set(range(7)):
        raise invalid("a weekend has up to six days, from 0 for Monday to 6 for Sunday")
    if not (days := Days(calendar)).step:
        return
    for day in sorted({*calendar.skipped_days, *calendar.working_days.exceptions}):
        # A week has a working day, so only a listed day can lengthen a closure.
        if not any(map(days.is_working, range(day, day + limits.SCHEDULE_ROLL_DAYS_MAX + 1))):
            raise invalid(f"the schedule skips over {limits.SCHEDULE_ROLL_DAYS_MAX} days in a row. Pass roll='never'")


def check_change(old: ScheduleOptions, new: ScheduleOptions, next_on_clock_ms: NextOnClock, now_ms: int) -> None:
    """Raises INVALID_ARGUMENT if the new calendar rolls a time that is still to come into the past, or the reverse."""
    calendars = Days(old.calendar), Days(new.calendar)
    now_ms = zones.wall_ms(new.time_zone, now_ms)
    today = now_ms // DAY_MS
    for day in range(today - limits.SCHEDULE_ROLL_DAYS_MAX, today + limits.SCHEDULE_ROLL_DAYS_MAX + 1):
        shifts = {days.shift_ms(day) for days in calendars if days.step or not days.is_skipped(day)}
        if len(shifts) < 2:
            continue
        coming = {next_on_clock_ms(max(day * DAY_MS - 1, now_ms - shift_ms)) for shift_ms in shifts}
        if len(coming) > 1 and any(time_ms is not None and time_ms // DAY_MS == day for time_ms in coming):
            raise invalid(
                f"this change would move the run of {_EPOCH + timedelta(days=day)} across the present, so it would be "
                "lost or start twice. Change the schedule once both days have passed, or delete it and start it again"
            )


def unknown_year(options: ScheduleOptions, time_ms: int) -> int | None:
    """Returns the time's year if the schedule's calendar has no holidays for it."""
    if not (years := options.calendar.working_days.years):
        return None
    day = _EPOCH + timedelta(milliseconds=min(zones.wall_ms(options.time_zone, time_ms), limits.TIME_MS_MAX))
    return None if day.year in years else day.year
