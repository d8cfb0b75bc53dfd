"""Formats values, timestamps and durations for people."""

import base64
import json
import math
import re
from contextlib import suppress
from datetime import UTC, datetime
from itertools import pairwise
from typing import Any

from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.inputs.escapes import printable_json
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.steps.forms import GUEST
from konik.sdk.ids import wf_run_id_text
from konik.sdk.names import ANONYMOUS
from konik.sdk.values.codec.classes import FINAL_KEY
from konik.sdk.values.conversion import as_plain
from konik.sdk.values.narrowing import is_dict, is_list

SHOWN_CHARACTERS_MAX = 200

_ENVELOPE = re.compile(r'\{"\$(stored|sealed|stored\+sealed)": "[^"]*"\}')
"""An envelope in JSON. Its path or ciphertext tells a reader nothing."""

_ZONE_CHARACTERS_MAX = 6
"""Windows has names such as "W. Europe Standard Time". Their offset is written instead."""
_UNITS = (("days", 86_400), ("h", 3_600), ("min", 60), ("s", 1))


def in_full(value: VariableValue) -> str:
    """Formats a value without shortening it: a string, a time or an id as it is, and everything else as JSON."""
    if value.WhichOneof("value") is None:
        return ""
    found = as_plain(value)
    if isinstance(found, str | bytes | datetime | WfRunId):
        return _as_string(found)
    return as_json(found)


def as_json(value: object) -> str:
    """Formats what `as_plain` returns as JSON."""
    return printable_json(json.dumps(_for_readers(value), default=_as_string, ensure_ascii=False))


def _as_string(value: object) -> str:
    match value:
        case bytes():
            return base64.b64encode(value).decode()
        case datetime():
            return value.isoformat()
        case WfRunId():
            return wf_run_id_text(value)
        case _:
            return str(value)


def _for_readers(value: Any) -> Any:
    """Drops the marks of final records, and turns times and bytes as keys into strings, as `json.dumps` requires."""
    if is_dict(value):
        return {
            key if isinstance(key, int | float) else _as_string(key): _for_readers(item)
            for key, item in value.items()
            if not _is_final_mark(key, item)
        }
    return [_for_readers(item) for item in value] if is_list(value) else value


def _is_final_mark(key: object, item: object) -> bool:
    """Whether the entry only tells a record's receiver to restore the fields. The SDK writes True, and a run "run"."""
    return key == FINAL_KEY and (item is True or item == "run")


def shown(value: VariableValue) -> str:
    """Formats a value as one short line, for a table."""
    if value.HasField("omitted_bytes"):
        return "(too large to show here; `konik show --output json` prints up to 8 MB)"
    return shortened(_ENVELOPE.sub(r"<\1>", in_full(value)).replace("\n", " "))


def shortened(text: str) -> str:
    return text if len(text) <= SHOWN_CHARACTERS_MAX else text[: SHOWN_CHARACTERS_MAX - 1] + "…"


def actor(user: str, caller: str) -> str:
    """Names who has acted on a form: the given user, and the authenticated caller if that is somebody else."""
    if caller == GUEST and user not in ("", GUEST):
        return f"the guest {user}"
    return user if caller in ("", ANONYMOUS, user) else ", through ".join(filter(None, (user, caller)))


def moment(of: Timestamp | datetime | None) -> str:
    """Formats a timestamp in the local time zone and with that zone, without the date if it is today."""
    if of is None or (isinstance(of, Timestamp) and not of.ByteSize()):
        return ""
    here = of.ToDatetime(tzinfo=UTC) if isinstance(of, Timestamp) else of
    with suppress(OverflowError, OSError):  # The year 9999 may have no local time.
        here = here.astimezone()
    is_today = here.date() == datetime.now(UTC).astimezone().date()
    name = here.tzname() or ""
    zone = name if len(name) <= _ZONE_CHARACTERS_MAX else here.strftime("%z")
    return f"{here:%H:%M:%S} {zone}" if is_today else f"{here:%Y-%m-%d %H:%M} {zone}"


def upcoming(of: Timestamp) -> str:
    """Formats a timestamp that something waits for, with the time that is left."""
    left_s = of.ToMilliseconds() / 1000 - datetime.now(UTC).timestamp()
    return f"{moment(of)} (in {duration(math.ceil(left_s))})" if left_s > 0 else f"{moment(of)} (due now)"


def took(began: Timestamp, ended: Timestamp) -> str:
    """Formats the duration between two timestamps. It is empty if `ended` is not set."""
    if not ended.ByteSize():
        return ""
    seconds = (ended.ToMilliseconds() - began.ToMilliseconds()) / 1000
    return f"{seconds:.2f} s" if seconds < 60 else duration(seconds)


def duration(seconds: float) -> str:
    """Formats a duration in its two largest units, such as `30 days` or `1 h 30 min`."""
    if seconds < 60:
        return f"{seconds:.3g} s"
    (larger, larger_s), (smaller, smaller_s) = next(pair for pair in pairwise(_UNITS) if seconds >= pair[0][1])
    whole, rest = divmod(round(seconds / smaller_s), larger_s // smaller_s)
    unit = "day" if (whole, larger) == (1, "days") else larger
    return f"{whole:,} {unit}" + (f" {rest} {smaller}" if rest else "")
