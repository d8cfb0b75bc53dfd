"""Finds the parts of a cron expression that do not mean what they seem to. The cluster checks everything else."""

import re

_FIELDS = (
    ("minute", 0, 60, "hour"),
    ("hour", 0, 24, "day"),
    ("day of the month", 1, 31, "month"),
    ("month", 1, 12, "year"),
    ("day of the week", 0, 7, "week"),
)
"""Each field's name, its first value, its number of values, and the period after which it starts again."""

_STEPPED = re.compile(r"(\*|\w{1,3})(?:-\w{1,3})?/(\d{1,20})", re.ASCII)


def step_warnings(expression: str) -> list[str]:
    """Returns a message for each field with a step that is larger than the field, as in `*/90 * * * *`.

    It has one more if both kinds of day are restricted, as in `0 8 1-7 * MON`.
    """
    texts, warnings = expression.split(), list[str]()
    if len(texts) != len(_FIELDS):
        return []
    for text, (name, first, count, period) in zip(texts, _FIELDS, strict=True):
        terms = filter(None, map(_STEPPED.fullmatch, text.split(",")))
        if term := next((each for each in terms if int(each[2]) > count), None):
            start = first if term[1] == "*" else term[1]
            warnings.append(
                f"{term[0]} in the cron expression matches only {name} {start} of each {period}, because a step starts "
                f"again each {period}. For a longer period, give the schedule an interval"
            )
    if not {texts[2], texts[4]} & {"*", "*/1", "?"}:
        warnings.append(
            f"the cron expression matches each day {texts[2]} of a month, and also each weekday {texts[4]}. For the "
            "first Monday of a month, write `*` as the day and MON#1 as the weekday. The day LW is the last weekday"
        )
    return warnings
