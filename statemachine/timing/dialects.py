"""Refuses a cron expression that is written for another scheduler, or that cannot mean what it seems to.

Schedulers disagree on the number of each weekday, and on whether a sixth field is the second or the year. Accepting
their spellings would take a guess, so a refusal gives Konik's spelling instead. Two spellings have only one
meaning, and are translated: a range past the end of its field, and `L5` for the last Friday.
"""

import re
from typing import Final

from konik.statemachine.rejection import invalid
from konik.statemachine.timing.cron import FIELDS, Cron, CronField, debian_equivalent, value_of

_CHARACTERS_MAX: Final = 2_048
"""No request can have a longer expression, but a log entry can, and must stay cheap."""

_DAY: Final = 2
_WEEKDAY: Final = 4
_WEEKDAYS: Final = FIELDS[_WEEKDAY].words
_CYCLES: Final = (60, 24, 31, 12, 7)
"""The number of different values of each field."""

_INTERVAL: Final = re.compile(r"@EVERY .*|RATE\(.*\)|\d+ ?[SMHD]")
_ZONE: Final = re.compile(r"(CRON_)?TZ=.*")
_WRAPPED: Final = re.compile(r"CRON\((.*)\)")
_LONG_NAME: Final = re.compile(r"\b([A-Z]{3})(?:[A-Z]*[A-KM-Z]|IL)\b")
"""A full name, such as MONDAY or APRIL. Any other final L means the last such weekday."""
_RANGE: Final = re.compile(r"(\w+)-(\w+)(?:/([1-9]\d{0,2}))?")
_PLAIN_RANGE: Final = re.compile(r"(\d{1,2}|[A-Z]{3})-(\d{1,2}|[A-Z]{3})")
_LAST_WEEKDAY: Final = re.compile(r"L([0-7])")
"""Only croniter writes it, and its Sunday is 0 or 7."""
_STEPPED: Final = re.compile(r".+/(\d{1,20})")
_NUMBERED_PLACE: Final = re.compile(r"(?<![^,])[0-7][L#]")
_WEEKDAY_NUMBER: Final = re.compile(r"(?<![/#\d])[0-7](?!\d)")
_NTH_WEEK: Final = {f"{7 * week - 6}-{7 * week}": week for week in range(1, 5)}


def check(expression: str) -> None:
    """Raises INVALID_ARGUMENT. It leaves an expression for which it has no advice to the parser."""
    if len(expression) > _CHARACTERS_MAX or not expression.isascii():
        return
    if (advice := _advice(expression.upper().split())) is not None:
        raise invalid(f"the cron expression {expression!r} {advice}")


def translated(expression: str) -> str:
    """Returns the expression in Konik's spelling if that takes no guess, and otherwise as it is."""
    if len(expression) > _CHARACTERS_MAX or not expression.isascii():
        return expression
    texts = expression.upper().split()
    if len(texts) != len(FIELDS):
        return expression
    fields = [
        ",".join(_translated_term(field, cycle, term) for term in text.split(","))
        for field, cycle, text in zip(FIELDS, _CYCLES, texts, strict=True)
    ]
    is_usable = fields != texts and _advice(fields) is None and _is_valid(" ".join(fields))
    return " ".join(fields) if is_usable else expression


def _translated_term(field: CronField, cycle: int, term: str) -> str:
    if field is FIELDS[_WEEKDAY] and (last := _LAST_WEEKDAY.fullmatch(term)):
        return f"{_named(last[1], sunday=0)}L"
    return _respelt_term(field, cycle, term) if _PLAIN_RANGE.fullmatch(term) else term


def _advice(texts: list[str]) -> str | None:
    if _INTERVAL.fullmatch(" ".join(texts)):
        return "is an interval. Write it as a timedelta, or as 5m on the command line"
    if texts and _ZONE.fullmatch(texts[0]):
        return f"names a time zone. Write {' '.join(texts[1:])!r}, and pass the zone as `timezone`"
    wrapped = _WRAPPED.fullmatch(" ".join(texts))
    given = wrapped[1].split() if wrapped else texts
    # EventBridge ends with the year, Spring starts with the second, and Quartz can have both.
    ends_with_year = len(given) == len(FIELDS) + 1 and "?" in (given[_DAY], given[_WEEKDAY])
    seconds = given[:1] if len(given) > len(FIELDS) and not ends_with_year else []
    fields = given[len(seconds) :][: len(FIELDS)]
    years = given[len(seconds) + len(FIELDS) :]
    if len(fields) < len(FIELDS) or len(years) > 1:
        return None
    if seconds not in ([], ["0"], ["00"]) or years not in ([], ["*"]):
        return (
            f"has {len(given)} fields, not 5: minute, hour, day of month, month, day of week. For seconds, use an "
            "interval. For years, pass `start` and `end`"
        )
    if _NUMBERED_PLACE.search(fields[_WEEKDAY]) or ("?" in fields and _WEEKDAY_NUMBER.search(fields[_WEEKDAY])):
        quartz, unix = (_respelt([*fields[:_WEEKDAY], _named(fields[_WEEKDAY], sunday)]) for sunday in (1, 0))
        return (
            f"has a number for the day of the week, which schedulers count differently. Write {quartz!r} if Sunday is "
            f"1, as in Quartz and EventBridge, or {unix!r} if Sunday is 0"
        )
    if (respelt := _respelt(fields)) != " ".join(texts):
        return f"is in another dialect. Write {respelt!r}" if _is_valid(respelt) else None
    return _misreading(fields)


def _named(weekdays: str, sunday: int) -> str:
    if sunday == 1:  # A step then ends on Saturday, and not on the Sunday after it.
        weekdays = re.sub(r"(?<![^,])([1-7])/", r"\1-7/", weekdays)
    return _WEEKDAY_NUMBER.sub(lambda number: _WEEKDAYS[(int(number[0]) - sunday) % len(_WEEKDAYS)], weekdays)


def _respelt(fields: list[str]) -> str:
    return " ".join(
        ",".join(_respelt_term(field, cycle, term) for term in text.split(","))
        for field, cycle, text in zip(FIELDS, _CYCLES, fields, strict=True)
    )


def _respelt_term(field: CronField, cycle: int, term: str) -> str:
    """Replaces `?`, a step without a start, a full name, the weekday `L`, and a range past the end of its field."""
    if term == "L" and field is FIELDS[_WEEKDAY]:
        return _WEEKDAYS[-1]
    term = _LONG_NAME.sub(r"\1", re.sub(r"^(\?|(?=/))", "*", term))
    if (span := _RANGE.fullmatch(term)) is None or span[2] == "SUN":  # In a range, SUN is the last day of the week.
        return term
    first, last = value_of(field, span[1]), value_of(field, span[2])
    if first is None or last is None or first <= last:
        return term
    values = [(value - field.values[0]) % cycle + field.values[0] for value in range(first, last + cycle + 1)]
    if field.words:
        return ",".join(field.words[value - field.values[0]] for value in values[:: int(span[3] or 1)])
    if span[3]:
        return ",".join(map(str, values[:: int(span[3])]))
    return f"{first}-{field.values[-1]},{field.values[0]}-{last}"


def _is_valid(expression: str) -> bool:
    try:
        Cron(debian_equivalent(expression) or expression)
    except ValueError:
        return False
    return True


def _misreading(fields: list[str]) -> str | None:
    for field, cycle, text in zip(FIELDS, _CYCLES, fields, strict=True):
        for term in filter(None, map(_STEPPED.fullmatch, text.split(","))):
            if int(term[1]) > cycle:
                return f"has the step {term[0]}, but the {field.name} has only {cycle} values. Use an interval"
    weekday = value_of(FIELDS[_WEEKDAY], fields[_WEEKDAY])
    if weekday is not None and (week := _NTH_WEEK.get(fields[_DAY])) is not None:
        name = _WEEKDAYS[weekday % len(_WEEKDAYS)]
        return (
            f"matches each day {fields[_DAY]} of a month, and also every {name}. For the {name} among those days, "
            f"write '{fields[0]} {fields[1]} * {fields[3]} {name}#{week}'"
        )
    return None
