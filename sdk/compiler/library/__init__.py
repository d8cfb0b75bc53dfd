"""Functions of Python's library, written as workflow code. The compiler translates them in place of the originals.

Their parameters have the names of the originals. They are of type `Any` where the run has to raise Python's TypeError.
"""

import sys
from collections.abc import Callable
from typing import Any

from konik.sdk.compiler.library import base_encodings, basics, digests, paths, texts, urls

_EQUIVALENTS: dict[str, Callable[..., Any]] = {
    "typing:assert_never": basics.assert_never,
    "operator:add": basics.add,
    "operator:sub": basics.sub,
    "operator:mul": basics.mul,
    "functools:reduce": basics.reduce,
    "time:monotonic": basics.seconds,
    "time:perf_counter": basics.seconds,
    "time:monotonic_ns": basics.nanoseconds,
    "time:perf_counter_ns": basics.nanoseconds,
    "time:time_ns": basics.nanoseconds,
    **{f"hashlib:{name}": digests.with_fixed_size(name, size) for name, size in digests.FIXED_SIZES.items()},
    **{f"hashlib:{name}": digests.with_chosen_size(name, size) for name, size in digests.LARGEST_SIZES.items()},
    "hashlib:new": digests.new,
    "uuid:uuid3": digests.uuid3,
    "uuid:uuid5": digests.uuid5,
    "base64:b64encode": base_encodings.b64encode,
    "base64:b64decode": base_encodings.b64decode,
    "base64:standard_b64encode": base_encodings.b64encode,
    "base64:standard_b64decode": base_encodings.b64decode,
    "base64:urlsafe_b64encode": base_encodings.urlsafe_b64encode,
    "base64:urlsafe_b64decode": base_encodings.urlsafe_b64decode,
    "base64:b32encode": base_encodings.b32encode,
    "base64:b32decode": base_encodings.b32decode,
    "html:escape": texts.escape,
    "textwrap:dedent": texts.dedent,
    "os:fspath": paths.fspath,
    "posixpath:join": paths.join,
    "posixpath:split": paths.split,
    "posixpath:dirname": paths.dirname,
    "posixpath:basename": paths.basename,
    "posixpath:splitext": paths.splitext,
    "urllib.parse:quote": urls.quote,
    "urllib.parse:quote_plus": urls.quote_plus,
    "urllib.parse:urlencode": urls.urlencode,
}


def is_named(function: object, path: str) -> bool:
    """Whether the function is `module:name`. This imports nothing."""
    module, _, name = path.partition(":")
    return getattr(sys.modules.get(module), name, None) is function and function is not None


def equivalent_of(function: object) -> Callable[..., Any] | None:
    return next((equivalent for path, equivalent in _EQUIVALENTS.items() if is_named(function, path)), None)
