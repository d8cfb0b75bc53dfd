"""Completion from outside: the exception with which a task frees its worker, and the token that finishes it."""

import base64
import math
import re
from contextlib import suppress
from datetime import timedelta
from typing import Final, cast

from google.protobuf.message import DecodeError

from konik.api.pb.ids_pb2 import TaskRunId
from konik.sdk.errors import ValueConversionError
from konik.sdk.language.retries import is_within

TIMEOUT_MAX: Final = timedelta(days=3_660)

_SIGNATURE_BYTES: Final = 16
_TOKEN: Final = re.compile(r"k[A-Za-z0-9_-]+")
"""The letter keeps a token from starting with a hyphen, which a command would take for an option."""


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

    def __str__(self) -> str:
        return f"the task waits up to {self.timeout} for its completion"


def token_of(id: TaskRunId, signature: bytes) -> str:
    return "k" + base64.urlsafe_b64encode(signature + id.SerializeToString(deterministic=True)).decode().rstrip("=")


def parse_token(token: str) -> tuple[TaskRunId, bytes]:
    """Returns the TaskRun's id and the cluster's signature. Raises ValueConversionError, without quoting the token."""
    if isinstance(cast(object, token), str) and _TOKEN.fullmatch(text := token.strip()):
        with suppress(ValueError, DecodeError):
            raw = base64.urlsafe_b64decode(text[1:] + "==")
            if (id := TaskRunId.FromString(raw[_SIGNATURE_BYTES:])).task_guid:
                return id, raw[:_SIGNATURE_BYTES]
    raise ValueConversionError("this is not a completion token; pass the whole string of task_context().token")
