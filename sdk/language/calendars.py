"""The options that narrow or shift the times of a schedule."""

from collections.abc import Iterable
from datetime import date, datetime, timedelta
from typing import Literal, TypedDict

from konik.sdk.language.working_days import Calendar

Roll = Literal["before", "after", "never"]


class CalendarOptions(TypedDict, total=False):
    """`WorkflowFunction.every` describes them."""

    start: datetime | date | None
    end: datetime | date | None
    phase: timedelta | None
    jitter: timedelta | None
    skip: Iterable[date]
    calendar: Calendar | None
    roll: Roll | None
