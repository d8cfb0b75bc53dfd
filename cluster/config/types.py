"""The types of settings. Each accepts the spellings of `konik.api.inputs`, from the file and from variables alike."""

import os
import re
import tomllib
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Any

from pydantic import AfterValidator, BeforeValidator, PlainSerializer, PlainValidator
from pydantic_settings import NoDecode

from konik.api.inputs.quantities import parse_boolean, parse_bytes, parse_integer, parse_number, parse_seconds
from konik.cluster.config.address import Address
from konik.statemachine import version


def _parsed(parse: Callable[[str], object]) -> BeforeValidator:
    """Parses strings. Booleans take the same way, because pydantic would read `true` as the number 1."""
    return BeforeValidator(lambda given: parse(str(given).lower()) if isinstance(given, bool) else _text(given, parse))


def _text(given: Any, parse: Callable[[str], object]) -> Any:
    return parse(given) if isinstance(given, str) else given


Flag = Annotated[bool, _parsed(parse_boolean)]
Count = Annotated[int, _parsed(parse_integer)]
Number = Annotated[float, _parsed(parse_number)]
Seconds = Annotated[float, _parsed(parse_seconds)]
Bytes = Annotated[int, _parsed(parse_bytes)]

ANY_CASE = _parsed(lambda word: word.strip().lower())
"""For a setting that is one of a few words."""

# An Address is a tuple, so without NoDecode its variable would have to be JSON.
HostPort = Annotated[
    Address,
    NoDecode,
    PlainValidator(lambda given: Address.parse(str(given).strip())),
    PlainSerializer(str, when_used="json"),
]


_HOLDABLE = range(version.REPLICA_PLACEMENT.version, version.KNOWN + 1)
"""The founders of a cluster wait for the first of these versions, so an earlier one would block them."""


def _holdable(given: object) -> int:
    with suppress(ValueError):
        if (number := parse_integer(str(given))) in _HOLDABLE:
            return number
    raise ValueError(
        f"this release can hold the machine versions {_HOLDABLE[0]} to {_HOLDABLE[-1]}, but not {given}: "
        "write the machine version that `konik status` shows"
    )


HeldVersion = Annotated[int, BeforeValidator(_holdable)]


_ORIGIN = re.compile(r"([a-z][-+.a-z0-9]*)://(?:[-.\w]+|\[[0-9a-f:]+\])(?::[0-9]{1,5})?", re.ASCII)
_BASE_URL = re.compile(
    r"(?P<scheme>https?)://(?P<host>[-.\w]+|\[[0-9a-f:]+\])(:[0-9]{1,5})?(/[-.~\w]+)*", re.ASCII | re.IGNORECASE
)


def _origin(given: str) -> str:
    """Returns it as a browser writes it in the header `Origin`."""
    if (found := _ORIGIN.fullmatch(given.strip().lower().removesuffix("/"))) is None:
        raise ValueError(f"{given!r} is not an origin; write one such as https://shop.example.com, without * or a path")
    return found[0].removesuffix({"http": ":80", "https": ":443"}.get(found[1], ""))


def base_url(given: str) -> str:
    """Returns it without a final slash. Raises ValueError, which says what to write."""
    url = given.strip().rstrip("/")
    if (found := _BASE_URL.fullmatch(url)) is None:
        raise ValueError(f"{given!r} is not a base address; write one such as https://forms.example.com")
    if found["scheme"].lower() == "http" and not Address(found["host"].strip("[]"), 80).is_loopback:
        raise ValueError(f"{url} would send guests' links and answers unencrypted; use https")
    return url


BaseUrl = Annotated[str, AfterValidator(base_url)]


def _items(text: str) -> object:
    """Parses a list that is written with commas, or as an array of TOML or JSON."""
    if not text.lstrip().startswith("["):
        return [item for item in text.split(",") if item.strip()]
    try:
        return tomllib.loads(f"items = {text.strip()}")["items"]
    except tomllib.TOMLDecodeError:
        raise ValueError(f'{text!r} is not a list; write a,b or ["a", "b"]') from None


Names = Annotated[tuple[Annotated[str, AfterValidator(str.strip)], ...], NoDecode, _parsed(_items)]
Origins = Annotated[tuple[Annotated[str, AfterValidator(_origin)], ...], NoDecode, _parsed(_items)]


def _expanded(path: Path) -> Path:
    """Expands a leading `~` or `$VARIABLE`, as a shell would."""
    written = str(path)
    if not written.startswith(("~", "$")):
        return path
    expanded = os.path.expanduser(os.path.expandvars(written))
    if expanded.startswith(("~", "$")):
        raise ValueError(f"cannot expand {path.parts[0]} in {written}; write the full path")
    if path.exists():  # Releases before 0.2 took such a path literally, so it may hold a node's data.
        raise ValueError(f"{written} means {expanded}, but {path.absolute()} exists too; write the full path of one")
    return Path(expanded)


def _existing(path: Path) -> Path:
    if not path.is_file():
        raise ValueError(f"there is no file {path}")
    return path


def _not_a_file(path: Path) -> Path:
    if path.is_file():
        raise ValueError(f"{path} is a file; name a directory")
    return path


_Path = Annotated[Path, _parsed(str.strip), AfterValidator(_expanded)]
ExistingFile = Annotated[_Path, AfterValidator(_existing)]
Directory = Annotated[_Path, AfterValidator(_not_a_file)]
