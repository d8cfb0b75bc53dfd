"""Parses numbers, booleans, durations and sizes.

Each function raises ValueError with a message that quotes the input and says what to write. An ambiguous input, such as
`1,000` or `1G`, is refused and never guessed.
"""

import math
import re
from decimal import Decimal

_NUMBER = r"(?:\d+(?:_\d+)*(?:\.\d*)?|\.\d+)"
_SIGNED = re.compile(rf"[-+]?{_NUMBER}(?:[eE][-+]?\d{{1,3}})?")

_BOOLEANS = dict.fromkeys("true t yes y on 1".split(), True) | dict.fromkeys("false f no n off 0".split(), False)

_SECONDS = {
    unit: Decimal(seconds)
    for units, seconds in (
        ("ms msec millisecond milliseconds", "0.001"),
        ("s sec secs second seconds", "1"),
        ("m min mins minute minutes", "60"),
        ("h hr hrs hour hours", "3600"),
        ("d day days", "86400"),
        ("w week weeks", "604800"),
    )
    for unit in units.split()
}
_DURATION_PART = rf"({_NUMBER})\s*([A-Za-z]+)\s*"
_ISO_DURATION = re.compile(
    rf"P(?:(?P<w>{_NUMBER})W)?(?:(?P<d>{_NUMBER})D)?"
    rf"(?:T(?:(?P<h>{_NUMBER})H)?(?:(?P<m>{_NUMBER})M)?(?:(?P<s>{_NUMBER})S)?)?",
    re.IGNORECASE,
)
_CLOCK_DURATION = re.compile(r"(?P<h>\d+):(?P<m>[0-5]\d):(?P<s>[0-5]\d(?:\.\d+)?)")

_BYTES = {"b": 1, "byte": 1, "bytes": 1} | {
    prefix + suffix: base**power
    for power, prefix in enumerate("kmgt", start=1)
    for suffix, base in (("b", 1000), ("ib", 1024), ("i", 1024))
}


def parse_boolean(text: str) -> bool:
    """Accepts true/false, yes/no, on/off and 1/0, in any case."""
    found = _BOOLEANS.get(text.strip().lower())
    if found is None:
        raise ValueError(f"{text!r} is not a boolean; write true or false")
    return found


def parse_integer(text: str) -> int:
    """Accepts `1000`, `1_000`, `1e3` and `1000.0`."""
    number = _decimal(text, "a whole number", "write digits, such as 1000")
    if number != number.to_integral_value():
        raise ValueError(f"{text!r} is not a whole number")
    return int(number)


def parse_number(text: str) -> float:
    """Accepts a finite number with a decimal point, such as `1.5` or `2e-3`."""
    return _finite(_decimal(text, "a number", "write digits, such as 1.5"), text)


def parse_seconds(text: str) -> float:
    """Returns a duration in seconds. Accepts `90`, `500ms`, `1h30m`, `2 days`, `PT1H30M` and `01:30:00`."""
    given = text.strip()
    if match := _ISO_DURATION.fullmatch(given) or _CLOCK_DURATION.fullmatch(given):
        parts = [(number, unit) for unit, number in match.groupdict().items() if number]
    elif re.fullmatch(f"(?:{_DURATION_PART})+", given):
        parts = re.findall(_DURATION_PART, given)
    else:
        parts = []
    if [unit for _, unit in parts] == ["M"]:
        raise ValueError(f"{text!r} could mean minutes or months; write m for minutes, or d for days")
    if parts and all(unit.lower() in _SECONDS for _, unit in parts):
        return _finite(sum((Decimal(number) * _SECONDS[unit.lower()] for number, unit in parts), Decimal()), text)
    seconds = _decimal(text, "a duration", "write a number with ms, s, m, h, d or w, such as 90s or 1h30m")
    if seconds < 0:
        raise ValueError(f"{text!r} is negative, and a duration cannot be")
    return _finite(seconds, text)


def has_unit(duration: str) -> bool:
    """Whether a valid duration is more than a bare number."""
    return _SIGNED.fullmatch(duration.strip()) is None


def parse_bytes(text: str) -> int:
    """Returns a size in bytes. Accepts `1024`, `1GiB` and `1Gi` (powers of 1024), and `1.5 GB` (powers of 1000)."""
    if match := re.fullmatch(rf"({_NUMBER})\s*([A-Za-z]+)", text.strip()):
        number, unit = match.groups()
        if unit.lower() in _BYTES:
            return round(Decimal(number) * _BYTES[unit.lower()])
        if f"{unit.lower()}b" in _BYTES:  # Kubernetes reads 1G as 10^9 bytes, Docker and systemd as 2^30.
            prefix = number + unit.upper()
            raise ValueError(f"{text!r} is ambiguous; write {prefix}iB for powers of 1024, or {prefix}B for 1000")
    size = _decimal(text, "a size", "write a number of bytes, or a number with a unit, such as 512MiB or 2GB")
    if size < 0 or size != size.to_integral_value():
        raise ValueError(f"{text!r} is not a whole number of bytes; add a unit, such as MiB")
    return int(size)


def _decimal(text: str, what: str, advice: str) -> Decimal:
    given = text.strip().replace("\N{MINUS SIGN}", "-")
    if _SIGNED.fullmatch(given):
        return Decimal(given)
    if re.search(r"\d,\d", given):
        advice = "a comma is ambiguous, so write a point for decimals and nothing between thousands"
    raise ValueError(f"{text!r} is not {what}; {advice}")


def _finite(number: Decimal, text: str) -> float:
    if not math.isfinite(number):  # It converts to a float first.
        raise ValueError(f"{text!r} is too large")
    return float(number)
