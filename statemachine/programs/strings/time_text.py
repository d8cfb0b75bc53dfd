"""Formatting and parsing of dates and times, without the C library, the locale or the host's parsers."""

import re
from collections.abc import Callable, Iterable
from datetime import UTC, date, datetime, time, timedelta, timezone
from typing import Final

from konik.statemachine import version
from konik.statemachine.programs.errors import unsupported, value_error
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.strings.unicode import classifiable, string_repr
from konik.statemachine.yielding import paced_for

_DAYS: Final = "Monday Tuesday Wednesday Thursday Friday Saturday Sunday".split()
_MONTHS: Final = "January February March April May June July August September October November December".split()


def _day_of_year(moment: date) -> int:
    return moment.toordinal() - date(moment.year, 1, 1).toordinal() + 1


def _offset(moment: datetime) -> str:
    return moment.isoformat(timespec="seconds")[19:].replace(":", "")


def _year(year: int) -> str:
    if year < 1000:
        raise unsupported("formatting a year before 1000")  # C libraries pad it differently.
    return str(year)


_DIRECTIVES: Final[dict[str, Callable[[datetime], str]]] = {
    "%": lambda moment: "%",
    "a": lambda moment: _DAYS[moment.weekday()][:3],
    "A": lambda moment: _DAYS[moment.weekday()],
    "b": lambda moment: _MONTHS[moment.month - 1][:3],
    "B": lambda moment: _MONTHS[moment.month - 1],
    "d": lambda moment: f"{moment.day:02}",
    "D": lambda moment: f"{moment.month:02}/{moment.day:02}/{moment.year % 100:02}",
    "e": lambda moment: f"{moment.day:2}",
    "f": lambda moment: f"{moment.microsecond:06}",
    "F": lambda moment: f"{_year(moment.year)}-{moment.month:02}-{moment.day:02}",
    "G": lambda moment: _year(moment.isocalendar().year),
    "H": lambda moment: f"{moment.hour:02}",
    "I": lambda moment: f"{moment.hour % 12 or 12:02}",
    "j": lambda moment: f"{_day_of_year(moment):03}",
    "m": lambda moment: f"{moment.month:02}",
    "M": lambda moment: f"{moment.minute:02}",
    "p": lambda moment: "AM" if moment.hour < 12 else "PM",
    "R": lambda moment: f"{moment.hour:02}:{moment.minute:02}",
    "S": lambda moment: f"{moment.second:02}",
    "T": lambda moment: f"{moment.hour:02}:{moment.minute:02}:{moment.second:02}",
    "u": lambda moment: str(moment.isoweekday()),
    "U": lambda moment: f"{(_day_of_year(moment) + 6 - moment.isoweekday() % 7) // 7:02}",
    "V": lambda moment: f"{moment.isocalendar().week:02}",
    "w": lambda moment: str(moment.isoweekday() % 7),
    "W": lambda moment: f"{(_day_of_year(moment) + 6 - moment.weekday()) // 7:02}",
    "y": lambda moment: f"{moment.year % 100:02}",
    "Y": lambda moment: _year(moment.year),
    "z": _offset,
}
_WRITTEN_SHORTHANDS: Final = {"c": "%a %b %e %H:%M:%S %Y", "r": "%I:%M:%S %p", "x": "%m/%d/%y", "X": "%H:%M:%S"}
"""As in the C locale, which Python has unless a program calls `setlocale`."""
_FURTHER_DIRECTIVES: Final[dict[str, Callable[[datetime], str]]] = {
    "h": _DIRECTIVES["b"],
    "k": lambda moment: f"{moment.hour:2}",
    "l": lambda moment: f"{moment.hour % 12 or 12:2}",
    "P": lambda moment: _DIRECTIVES["p"](moment).lower(),
    ":z": lambda moment: moment.isoformat(timespec="seconds")[19:],
}
_UNPADDED: Final = frozenset(f"-{letter}" for letter in "dHIjmMS")
_DIRECTIVE: Final = re.compile(r"%(-?.?)", re.DOTALL)
_FURTHER_DIRECTIVE: Final = re.compile(r"%(:z|-?.?)", re.DOTALL)


def strftime(meter: Meter, value: date | time, template: str) -> str:
    meter.spend(10 + len(template) // 4 + 20 * template.count("%"))
    clock = value if isinstance(value, datetime | time) else datetime.combine(value, time())
    moment = clock if isinstance(clock, datetime) else datetime.combine(date(1900, 1, 1), clock)
    has_further = version.FURTHER_TIME_FORMATS.is_in(meter.language)

    def expand(found: re.Match[str]) -> str:
        if found[1] == "Z":
            return meter.abbreviation(clock) or ""
        if found[1] in _UNPADDED:
            return str(int(_DIRECTIVES[found[1][1]](moment)))
        if found[1] in _WRITTEN_SHORTHANDS and version.TIME_SHORTHANDS.is_in(meter.language):
            return strftime(meter, value, _WRITTEN_SHORTHANDS[found[1]])
        if found[1] in _FURTHER_DIRECTIVES and has_further:
            return _FURTHER_DIRECTIVES[found[1]](moment)
        if found[1] not in _DIRECTIVES:
            raise unsupported(f"the strftime directive {found[0]}")
        return _DIRECTIVES[found[1]](moment)

    text = (_FURTHER_DIRECTIVE if has_further else _DIRECTIVE).sub(paced_for(template, expand), template)
    meter.spend_text(len(text))
    return text


def checked_date(year: int, month: int, day: int) -> date:
    if max(abs(year), abs(month), abs(day)) >= 2**31:
        raise OverflowError
    if not 1 <= year <= 9999:
        raise value_error(f"year {year} is out of range")
    if not 1 <= month <= 12:
        raise value_error("month must be in 1..12")
    try:
        return date(year, month, day)
    except ValueError:
        raise value_error("day is out of range for month") from None


def checked_time(hour: int, minute: int, second: int, microsecond: int, fold: int = 0) -> time:
    fields = {"hour": (hour, 23), "minute": (minute, 59), "second": (second, 59), "microsecond": (microsecond, 999_999)}
    if max(abs(number) for number, _ in fields.values()) >= 2**31 or abs(fold) >= 2**31:
        raise OverflowError
    for name, (number, most) in fields.items():
        if not 0 <= number <= most:
            raise value_error(f"{name} must be in 0..{most}")
    if fold not in (0, 1):
        raise value_error("fold must be either 0 or 1")
    return time(hour, minute, second, microsecond, fold=fold)


_ISO_DATE: Final = re.compile(r"(\d{4})(-?)(\d\d)\2(\d\d)", re.ASCII)
_ISO_TIME: Final = re.compile(
    r"(\d\d)(?:(:?)(\d\d)(?:\2(\d\d)(?:[.,](\d+))?)?)?(Z|[-+]\d\d(?::[0-5]\d(?::[0-5]\d)?|[0-5]\d)?)?", re.ASCII
)
_ISO_WEEK: Final = re.compile(r"\d{4}-?W\d\d", re.ASCII)
_LIKE_A_TIME: Final = re.compile(r"\d\d.*[-+Z\0].*|\d\d[\d:.,]*", re.ASCII | re.DOTALL)
"""Text that some version of Python might accept."""
_ISO_LENGTH_MAX: Final = 100


def _invalid(meter: Meter, text: str) -> Exception:
    return value_error(f"Invalid isoformat string: {string_repr(meter, text[:_ISO_LENGTH_MAX])}")


def _iso_day(meter: Meter, text: str) -> tuple[date, str]:
    meter.spend(40 + len(text) // 4)
    if _ISO_WEEK.match(text):
        raise unsupported("parsing an ISO week date")
    found = _ISO_DATE.match(text)
    if found is None:
        raise _invalid(meter, text)
    return checked_date(int(found[1]), int(found[3]), int(found[4])), text[found.end() :]


def parse_date(meter: Meter, text: str) -> date:
    day, rest = _iso_day(meter, text)
    if rest:
        raise _invalid(meter, text)
    return day


def parse_time(meter: Meter, text: str, whole: str | None = None) -> time:
    meter.spend(60 + len(text) // 4)
    clock = text.removeprefix("T") if whole is None else text
    found = _ISO_TIME.fullmatch(clock)
    if found is None:
        if _LIKE_A_TIME.fullmatch(clock[:_ISO_LENGTH_MAX]):
            raise unsupported("parsing this form of an ISO 8601 time")
        raise _invalid(meter, whole or text)
    hour, minute, second = (int(found[group] or 0) for group in (1, 3, 4))
    parsed = checked_time(hour, minute, second, int((found[5] or "").ljust(6, "0")[:6]))
    return parsed.replace(tzinfo=_parse_offset(found[6]) if found[6] else None)


def parse_datetime(meter: Meter, text: str) -> datetime:
    day, rest = _iso_day(meter, text)
    return datetime.combine(day, parse_time(meter, rest[1:], text) if rest else time())


def _parse_offset(text: str) -> timezone:
    if text == "Z":
        return UTC
    digits = text[1:].replace(":", "").ljust(6, "0")
    offset = timedelta(hours=int(digits[:2]), minutes=int(digits[2:4]), seconds=int(digits[4:]))
    if offset.days:
        raise value_error("offset must be a timedelta strictly between -timedelta(hours=24) and timedelta(hours=24)")
    return timezone(-offset if text[0] == "-" else offset)


def _any_of(names: Iterable[str]) -> str:
    return f"(?a:{'|'.join(names)})"  # Without the flag, a long s would match an s.


_PATTERNS: Final = {
    "Y": r"\d{4}",
    "y": r"\d\d",
    "m": r"1[0-2]|0[1-9]|[1-9]",
    "b": _any_of(month[:3] for month in _MONTHS),
    "B": _any_of(_MONTHS),
    "d": r"3[01]|[12]\d|0[1-9]|[1-9]| [1-9]",
    "a": _any_of(day[:3] for day in _DAYS),
    "A": _any_of(_DAYS),
    "H": r"2[0-3]|[01]\d|\d",
    "I": r"1[0-2]|0[1-9]|[1-9]",
    "p": "AM|PM",
    "M": r"[0-5]\d|\d",
    "S": r"6[01]|[0-5]\d|\d",
    "f": "[0-9]{1,6}",
    "z": r"[-+]\d\d(?::[0-5]\d(?::[0-5]\d)?|[0-5]\d(?:[0-5]\d)?)|(?-i:Z)",
}
_FURTHER_PATTERNS: Final = {
    "H": _PATTERNS["H"] + r"| \d",
    "I": _PATTERNS["I"] + "| [1-9]",
    "j": r"36[0-6]|3[0-5]\d|[12]\d\d|0[1-9]\d|00[1-9]|[1-9]\d|0[1-9]|[1-9]",
    "G": r"\d{4}",
    **dict.fromkeys("UW", r"5[0-3]|[0-4]\d|\d"),
    "V": r"5[0-3]|0[1-9]|[1-4]\d|\d",
    "u": "[1-7]",
    "w": "[0-6]",
    "Z": _any_of(["UTC", "GMT"]),  # Python also takes the names of the machine's zone, and a run has none.
}
_PARSED_SHORTHANDS: Final = {
    **_WRITTEN_SHORTHANDS,
    "c": "%a %b %d %H:%M:%S %Y",
    "D": "%m/%d/%y",
    "e": "%d",
    "F": "%Y-%m-%d",
    "k": "%H",
    "l": "%I",
    "P": "%p",
    "R": "%H:%M",
    "T": "%H:%M:%S",
}
_SAME_FIELD: Final = {"y": "Y", "b": "m", "B": "m", "I": "H", "W": "U"}
_DAY_NUMBERS: Final = {day[:3].lower(): number for number, day in enumerate(_DAYS)}
_MONTH_NUMBERS: Final = {month[:3].lower(): number for number, month in enumerate(_MONTHS, 1)}


def strptime(meter: Meter, text: str, template: str) -> datetime:
    _require_parsable(meter, text, template)
    expanded = _without_shorthands(meter, classifiable(meter, template))
    meter.spend(100 + 4 * len(expanded))
    fields = _match_template(meter, classifiable(meter, text), _steps(meter, expanded))
    if fields is None:
        raise value_error(f"time data {string_repr(meter, text)} does not match format {string_repr(meter, template)}")
    if fields["rest"]:
        raise value_error(f"unconverted data remains: {text[-len(fields['rest']) :]}")
    # As in POSIX and Python, `%y` reads 69 to 99 as 1969 to 1999, and 0 to 68 as 2000 to 2068.
    year = int(fields["y"]) + (2000 if int(fields["y"]) < 69 else 1900) if "y" in fields else int(fields.get("Y", 1900))
    name = fields.get("b") or fields.get("B")
    month = _MONTH_NUMBERS[name[:3].lower()] if name else int(fields.get("m", 1))
    hour = int(fields.get("H", 0))
    if "I" in fields:
        hour = int(fields["I"]) % 12 + (12 if fields.get("p", "").lower() == "pm" else 0)
    clock = checked_time(hour, int(fields.get("M", 0)), int(fields.get("S", 0)), int(fields.get("f", "").ljust(6, "0")))
    zone = _parse_offset(fields["z"]) if "z" in fields else None
    if zone is not None and "Z" in fields:
        zone = timezone(zone.utcoffset(None), fields["Z"])
    day = _counted_day(year, fields) or checked_date(year, month, int(fields.get("d", 1)))
    return datetime.combine(day, clock, zone)


def _require_parsable(meter: Meter, text: str, template: str) -> None:
    if not version.FURTHER_TIME_FORMATS.is_in(meter.language):
        return _legacy_require_parsable(text, template)
    if len(template) > _ISO_LENGTH_MAX:
        raise unsupported(f"a strptime format that is longer than {_ISO_LENGTH_MAX} characters")
    meter.spend_text(len(text))


def _counted_day(year: int, fields: dict[str, str]) -> date | None:
    """Returns the day that the fields give by its number in the year, or by a week and a weekday."""
    weekday = _weekday(fields)
    week = fields.get("U") or fields.get("W")
    is_iso = "G" in fields or "V" in fields
    if is_iso and ("G" not in fields or "V" not in fields or weekday is None or "j" in fields):
        raise value_error("the ISO directives '%G' and '%V' must be used together, with a weekday and without '%j'")
    if "j" in fields:
        return date.fromordinal(checked_date(year, 1, 1).toordinal() + int(fields["j"]) - 1)
    if weekday is None:
        return None
    if week is None:
        return date.fromisocalendar(int(fields["G"]), int(fields["V"]), weekday + 1) if is_iso else None
    new_year = checked_date(year, 1, 1)
    shift = int("U" in fields)  # These weeks start on Sunday.
    first_weekday = (new_year.weekday() + shift) % 7
    start = -first_weekday if int(week) == 0 else -first_weekday % 7 + 7 * (int(week) - 1)
    return date.fromordinal(new_year.toordinal() + start + (weekday + shift) % 7)


def _weekday(fields: dict[str, str]) -> int | None:
    """Returns the last weekday among the fields. Monday is 0."""
    for letter, text in reversed(fields.items()):
        if letter in ("a", "A"):
            return _DAY_NUMBERS[text[:3].lower()]
        if letter in ("u", "w"):
            return (int(text) - 1) % 7
    return None


_COMPILED: Final = {letter: re.compile(pattern, re.IGNORECASE) for letter, pattern in _PATTERNS.items()}
_FURTHER_COMPILED: Final = _COMPILED | {
    letter: re.compile(pattern, re.IGNORECASE) for letter, pattern in _FURTHER_PATTERNS.items()
}
_FIELD_LENGTH_MAX: Final = 9
_CHARACTERS_PER_UNIT: Final = 128
"""A step may copy the text. This exceeds the length that earlier language versions accept, so their fuel stays."""


def _patterns(meter: Meter) -> dict[str, re.Pattern[str]]:
    return _FURTHER_COMPILED if version.FURTHER_TIME_FORMATS.is_in(meter.language) else _COMPILED


def _without_shorthands(meter: Meter, template: str) -> str:
    if not version.TIME_SHORTHANDS.is_in(meter.language):
        return template
    return _DIRECTIVE.sub(lambda found: _PARSED_SHORTHANDS.get(found[1], found[0]), template)


def _steps(meter: Meter, template: str) -> list[str]:
    """Splits a template into directives, single blanks for runs of white space, and other characters."""
    steps = [" " if step.isspace() else step for step in re.findall(r"%.?|\s+|.", template, re.DOTALL)]
    letters = [step[1:] for step in steps if step[0] == "%" and step != "%%"]
    is_repeating = len({_SAME_FIELD.get(letter, letter) for letter in letters}) < len(letters)
    if is_repeating or not set(letters) <= _patterns(meter).keys():
        raise unsupported(f"the strptime format {template!r}")
    return steps


def _match_template(meter: Meter, text: str, steps: list[str]) -> dict[str, str] | None:
    """Matches with backtracking, longest field first. A regular expression per template could not be metered."""
    pending: list[tuple[int, int, dict[str, str]]] = [(0, 0, {})]
    patterns = _patterns(meter)
    while pending:
        meter.spend(25 + len(text) // _CHARACTERS_PER_UNIT)
        number, at, fields = pending.pop()
        if number == len(steps):
            return {**fields, "rest": text[at:]}
        step = steps[number]
        if step == " ":
            if blanks := len(text[at:]) - len(text[at:].lstrip()):
                pending.append((number + 1, at + blanks, fields))
        elif step[0] != "%" or step == "%%":
            if text[at : at + 1].lower() == step[0].lower():
                pending.append((number + 1, at + 1, fields))
        else:
            if step == "%z" and version.OPTIONAL_OFFSETS.is_in(meter.language):
                pending.append((number + 1, at, fields))
            for end in range(at + 1, min(at + _FIELD_LENGTH_MAX, len(text)) + 1):
                if patterns[step[1]].fullmatch(text, at, end):
                    pending.append((number + 1, end, {**fields, step[1]: text[at:end]}))
    return None


# Legacy: the behaviour and the data of earlier versions.


def _legacy_require_parsable(text: str, template: str) -> None:
    if max(len(text), len(template)) > _ISO_LENGTH_MAX or not (text.isascii() and template.isascii()):
        raise unsupported(f"strptime of text that is not ASCII or is longer than {_ISO_LENGTH_MAX} characters")
