"""Durations in ISO 8601, as the codecs of the SDK and of programs write and read them.

`apply` calls these functions, so changing a result needs a new version of the state machine.
"""

import re
from datetime import timedelta
from typing import Final

_DURATION: Final = re.compile(
    r"([-+]?)P(?=.)(?:(\d+)Y)?(?:(\d+)W)?(?:(\d+)D)?(?:T(?=.)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)(?:\.(\d+))?S)?)?", re.ASCII
)
_UNIT_SECONDS: Final = (365 * 86400, 7 * 86400, 86400, 3600, 60, 1)


def parse_duration(text: str) -> timedelta:
    """Reads an ISO 8601 duration without months. Raises ValueError or OverflowError."""
    match = _DURATION.fullmatch(text)
    if match is None:
        raise ValueError("not a duration")
    sign, *amounts, fraction = match.groups(default="0")
    seconds = sum(int(amount) * unit for amount, unit in zip(amounts, _UNIT_SECONDS, strict=True))
    microseconds = seconds * 1_000_000 + int(fraction[:6].ljust(6, "0"))
    return timedelta(microseconds=-microseconds if sign == "-" else microseconds)


def duration_text(value: timedelta, all_units: bool) -> str:
    """Returns ISO 8601. pydantic uses all units, with years of 365 days; msgspec uses only days and seconds."""
    if not value:
        return "PT0S" if all_units else "P0D"
    size = abs(value)
    years, days = divmod(size.days, 365) if all_units else (0, size.days)
    hours, minutes = divmod(size.seconds // 60, 60) if all_units else (0, 0)
    whole = size.seconds - 3600 * hours - 60 * minutes
    seconds = f"{whole}.{size.microseconds:06d}".rstrip("0") if size.microseconds else whole
    clock = _units((hours, "H"), (minutes, "M"), (seconds, "S"))
    return f"{'-' if value.days < 0 else ''}P{_units((years, 'Y'), (days, 'D'))}{'T' if clock else ''}{clock}"


def _units(*amounts: tuple[int | str, str]) -> str:
    return "".join([f"{amount}{unit}" for amount, unit in amounts if amount])
