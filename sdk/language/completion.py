"""Completion from outside: the exception with which a task frees its worker, and the token that finishes it."""

import base64
import math
import re
from contextlib import suppress
from datetime import timedelta
from typing import Final, NamedTuple, cast, override

from google.protobuf.message import DecodeError

from konik.api.pb.ids_pb2 import TaskRunId
from konik.sdk.errors import ValueConversionError
from konik.sdk.language.retries import is_within

TIMEOUT_MAX: Final = timedelta(days=3_660)

_SIGNATURE_BYTES: Final = 16
_TOKEN: Final = re.compile(r"[kmst][A-Za-z0-9_-]+")


class Traits(NamedTuple):
    """What the holder of a token must know about its task before it sends a result. The cluster does not read them."""

    has_marked_result: bool = False
    """Whether the result has a `Stored` or `Sealed` part."""
    is_sealed: bool = False
    """Whether an input or the result has a `Sealed` part."""


_TRAITS: Final = {"k": Traits(), "m": Traits(True, False), "s": Traits(False, True), "t": Traits(True, True)}
"""By the first letter of a token. It also keeps a token from starting with a hyphen, like an option of a command."""
_LETTERS: Final = {traits: letter for letter, traits in _TRAITS.items()}


class CompleteLater(Exception):
    """A task raises it to free its worker and stay open: `raise CompleteLater(timedelta(days=1))`.

    Before that, it hands out `task_context().token`, with which `client.complete` finishes it. After `timeout`, in
    seconds or as a timedelta, the attempt times out and is retried like any other.
    """

    def __init__(self, timeout: float | timedelta) -> None:
        seconds = timeout.total_seconds() if isinstance(timeout, timedelta) else timeout
        if not is_within(seconds, int | float, -math.inf, math.inf):
            raise TypeError(f"CompleteLater takes a number of seconds or a timedelta, not {timeout!r}")
        if not 0 < seconds <= TIMEOUT_MAX.total_seconds():
            raise ValueError(f"the timeout of CompleteLater must be positive, and at most {TIMEOUT_MAX.days:,} days")
        self.timeout = timedelta(seconds=seconds)
        super().__init__(self.timeout)

    @override
    def __str__(self) -> str:
        return f"the task waits up to {self.timeout} for its completion"


def token_of(id: TaskRunId, signature: bytes, traits: Traits = _TRAITS["k"]) -> str:
    raw = signature + id.SerializeToString(deterministic=True)
    return _LETTERS[traits] + base64.urlsafe_b64encode(raw).decode().rstrip("=")


def traits_of(token: str) -> Traits:
    """Takes a token that `parse_token` accepts."""
    return _TRAITS[token.strip()[0]]


def parse_token(token: str) -> tuple[TaskRunId, bytes]:
    """Returns the TaskRun's id and the cluster's signature. Raises ValueConversionError, without quoting the token."""
    if isinstance(cast(object, token), str) and _TOKEN.fullmatch(text := token.strip()):
        with suppress(ValueError, DecodeError):
            raw = base64.urlsafe_b64decode(text[1:] + "==")
            if (id := TaskRunId.FromString(raw[_SIGNATURE_BYTES:])).task_guid:
                return id, raw[:_SIGNATURE_BYTES]
    raise ValueConversionError("this is not a completion token; pass the whole string of task_context().token")
