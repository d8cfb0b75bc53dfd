"""Reads the rules of a time zone from the `tzdata` package, as the table that a schedule carries to the cluster.

The system's own data is not used. It has no version that would tell which of two programs has the later rules.
"""

from bisect import bisect_left
from datetime import datetime, timedelta
from functools import cache
from importlib import import_module, resources
from zoneinfo import ZoneInfo

from konik.api.pb.schedules_pb2 import TimeZone
from konik.sdk.errors import WorkflowError, abridged
from konik.sdk.resources.zone_advice import advice

_END_S = 4_102_444_800
"""2100-01-01. The table covers the years from 1970 to then, so it does not depend on when it was made."""

_DAY_S = 24 * 3600


@cache
def _names() -> dict[str, str]:
    return {each.lower(): each for each in resources.files("tzdata").joinpath("zones").read_text().split()}


@cache
def names() -> frozenset[str]:
    """Returns the official name of every zone."""
    return frozenset(_names().values())


def official_name(name: str) -> str:
    """Returns the IANA name of a zone that is given in any case. Raises WorkflowError for an unknown one."""
    known, wanted = _names(), name.strip().lower().replace(" ", "_")
    if wanted in known:
        return known[wanted]
    raise WorkflowError(f"there is no time zone {abridged(name)!r}; {advice(wanted, names())}")


@cache
def load(name: str) -> ZoneInfo:
    """Returns the zone with that official name."""
    with resources.files("tzdata").joinpath("zoneinfo").joinpath(name).open("rb") as file:
        return ZoneInfo.from_file(file, key=name)


@cache
def rules(name: str) -> TimeZone:
    """Returns the table of the zone with that official name. It is shared, so do not change it."""
    zone = load(name)

    def offset_s(time_s: int) -> int:
        return (datetime.fromtimestamp(time_s, zone).utcoffset() or timedelta()) // timedelta(seconds=1)

    table = TimeZone(name=name, version=import_module("tzdata").IANA_VERSION, offsets=[offset_s(0)])

    def has_changed(time_s: int) -> bool:
        return offset_s(time_s) != table.offsets[-1]

    # `zoneinfo` does not list transitions. No zone changes its offset twice in a day, so each day is bisected.
    for day_s in range(0, _END_S, _DAY_S):
        if has_changed(day_s + _DAY_S):
            seconds = range(day_s, day_s + _DAY_S + 1)
            table.transitions.append(seconds[bisect_left(seconds, True, key=has_changed)])
            table.offsets.append(offset_s(day_s + _DAY_S))
    return table
