"""The paths of stored values: `TENANT/KIND/OWNER…/HOUR-DIGEST`. That of a `File` has `files/` before its kind.

An object's owner is the root run, the schedule or the keyed event for which it was written. `HOUR` is the time of
writing. The collector removes only objects of past hours, and writers use only the current one, so a removal cannot
meet a new run that has the id and the content of a deleted one. An erasure cannot wait for that, so the collector then
asks the store when each object was written.
"""

import json
import re
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple

from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.object_paths import FILES, escaped
from konik.objectstore.errors import ValueConversionError

DEFAULT_TENANT: Final = "default"
HOUR_S: Final = 3_600
CLOCK_SKEW_S_MAX: Final = 600
"""Between the cluster, the collector and the writers. It also covers a message between two partitions."""
OWNER_KINDS: Final = ("runs", "schedules", "events")
FOLDERS: Final = (*OWNER_KINDS, FILES)
"""The folders of a tenant that have objects."""
SUBSCRIPTION_PREFIX: Final = "objects-"
"""Begins the name of a collector's subscription. The rest is random, so the name identifies a cluster."""
SEGMENT_CHARACTERS_MAX: Final = 200
"""A file name has at most 255 bytes, and the collector's notes add to a segment."""

_SEGMENT: Final = r"(?:[a-z0-9_-]|=[0-9a-f]{2})++|="
_ENVELOPE_KEYS: Final = ("$stored", "$stored+sealed")
_HOUR_FORMAT: Final = "%Y%m%d%H"
_PATH: Final = re.compile(
    rf"(?P<tenant>{_SEGMENT})/(?:{FILES}/)?(?P<owner>(?:runs|schedules|events/(?:{_SEGMENT}))/(?:{_SEGMENT}))/"
    r"(?P<hour>2\d{9})-(?P<digest>[0-9a-f]{64})"
)

now = time.time
"""The wall clock that dates objects. Tests replace it."""


def segment(text: str) -> str:
    """Encodes a name as one part of a path. Raises ValueConversionError for a long one."""
    if len(encoded := escaped(text)) > SEGMENT_CHARACTERS_MAX:
        raise ValueConversionError(
            f"{text[:40]!r}… is too long to name a Stored value. Use an id or key of at most {SEGMENT_CHARACTERS_MAX} "
            "characters, where each byte other than a-z, 0-9, '-' and '_' counts as three"
        )
    return encoded


def text_of(encoded: str) -> str:
    """The reverse of `segment`."""
    raw = re.sub(rb"=([0-9a-f]{2})?", lambda found: bytes.fromhex((found[1] or b"").decode()), encoded.encode())
    return raw.decode(errors="replace")


def hour_text(time_s: float) -> str:
    return datetime.fromtimestamp(time_s, UTC).strftime(_HOUR_FORMAT)


def hour_start_s(text: str) -> float:
    """The reverse of `hour_text`. Raises ValueError."""
    return datetime.strptime(text, _HOUR_FORMAT).replace(tzinfo=UTC).timestamp()


def confirmation(tenant: str, subscription: str) -> str:
    """The path of the empty object which says that the cluster with this subscription uses the location."""
    return f"{segment(tenant)}/collector/confirmed-{subscription}"


class Owner(NamedTuple):
    """The root run, schedule or keyed event for which objects are written."""

    tenant: str
    kind: str
    """One of OWNER_KINDS."""
    names: tuple[str, ...]
    """The id of a run or a schedule, or the name and the key of an event."""

    @property
    def folder(self) -> str:
        """Raises ValueConversionError for a name that is too long."""
        return "/".join([segment(self.tenant), self.kind, *map(segment, self.names)])

    @property
    def folder_of_files(self) -> str:
        return self.folder.replace("/", f"/{FILES}/", 1)

    def path_for(self, digest: bytes, *, is_file: bool = False) -> str:
        """The path of an object that is written now."""
        return f"{self.folder_of_files if is_file else self.folder}/{hour_text(now())}-{digest.hex()}"


class ObjectName(NamedTuple):
    """A parsed path."""

    path: str
    owner: Owner
    hour_s: float
    """The start of the hour in which it was written."""
    digest: bytes

    def lasts_for(self, owner: Owner) -> bool:
        """Whether the object stays for as long as the owner has it. A schedule or a key drops its earlier objects."""
        return self.owner == owner and (owner.kind == "runs" or now() < self.hour_s + HOUR_S)

    @property
    def is_file(self) -> bool:
        """Whether it is the content of a `File`."""
        return self.path.split("/")[1] == FILES

    @property
    def file(self) -> str:
        return self.path.rpartition("/")[2]


def parse(path: str) -> ObjectName | None:
    """Returns None for a path that `Owner.path_for` cannot have made."""
    if (found := _PATH.fullmatch(path)) is None:
        return None
    kind, *names = found["owner"].split("/")
    owner = Owner(text_of(found["tenant"]), kind, tuple(map(text_of, names)))
    try:
        return ObjectName(path, owner, hour_start_s(found["hour"]), bytes.fromhex(found["digest"]))
    except ValueError:
        return None


def objects_in(value: VariableValue) -> list[ObjectName]:
    """The objects to which a value refers, apart from those that only the content of an envelope names."""
    if b"$stored" not in value.SerializeToString():
        return []
    return [name for text in _envelope_texts(value) if (name := parse(text.rpartition(":")[2]))]


def _envelope_texts(value: VariableValue) -> Iterator[str]:
    pending: list[Any] = [value]
    for part in pending:
        match part:
            case VariableValue() if text := part.json_obj or part.json_arr:
                try:
                    pending.append(json.loads(text))
                except ValueError as error:
                    raise ValueConversionError(f"not JSON: {error}") from None
            case VariableValue():
                entries = part.map.entries
                if len(entries) == 1 and entries[0].key.str in _ENVELOPE_KEYS:
                    yield entries[0].value.str
                pending += part.array.items
                pending += (entry.value for entry in entries)
                pending += (field.value for field in part.struct.struct.fields.values())
            case dict():
                if len(part) == 1:
                    yield from (text for key, text in part.items() if key in _ENVELOPE_KEYS and type(text) is str)
                pending += part.values()
            case list():
                pending += part
