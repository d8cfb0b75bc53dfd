"""Finds out whether a task's code stands in a loop that could run the present call again for another item."""

import dis
import inspect
from collections.abc import Iterator
from itertools import pairwise
from types import CodeType, FrameType
from typing import Final, NamedTuple

from konik.sdk.source_files import is_library

_ENDS: Final = frozenset(
    ("RETURN_VALUE", "RAISE_VARARGS", "RERAISE", "JUMP_FORWARD", "JUMP_BACKWARD", "JUMP_BACKWARD_NO_INTERRUPT")
)
"""The instructions that never continue with the next one."""
_RETRY_LIBRARIES: Final = frozenset(("tenacity", "stamina"))
"""Their loops, such as `for attempt in Retrying():`, end after a success without a `break`."""


class Call(NamedTuple):
    """A call that has not returned yet."""

    code: CodeType
    offset: int
    line: int

    def can_repeat(self) -> bool:
        """Returns whether the code can get here again without an exception. A retry loop cannot, because it breaks."""
        instructions = list(dis.get_instructions(self.code))
        successors = {found.offset: list[int]() for found in instructions}
        for instruction, following in pairwise(instructions):
            if instruction.opname not in _ENDS:
                successors[instruction.offset].append(following.offset)
        for instruction in instructions:
            # The jump that is not interruptible only continues an `await`, or leaves an `except` clause.
            if instruction.jump_target is not None and instruction.opname != "JUMP_BACKWARD_NO_INTERRUPT":
                successors[instruction.offset].append(instruction.jump_target)
        start = max(offset for offset in successors if offset <= self.offset)
        reached = set[int]()
        pending = list(successors[start])
        while pending:
            if (offset := pending.pop()) not in reached:
                reached.add(offset)
                pending += successors[offset]
        return start in reached


def calls_of_task() -> Iterator[Call]:
    """Yields the calls in the application's code that lead from the task to Konik, innermost first."""
    frame = inspect.currentframe()
    while frame is not None and _package(frame) == "konik":
        frame = frame.f_back
    application = None if frame is None else _package(frame)
    while frame is not None and _package(frame) not in ("konik", "asyncio"):
        is_own = _package(frame) == application or not is_library(str(frame.f_globals.get("__name__")))
        if is_own and not _is_retrying(frame):
            yield Call(frame.f_code, frame.f_lasti, frame.f_lineno)
        frame = frame.f_back


def _package(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _is_retrying(frame: FrameType) -> bool:
    """`for attempt in Retrying(): with attempt:` has an object of the library in a variable."""
    modules = (str(type(value).__module__) for value in frame.f_locals.values())
    return any(module.partition(".")[0] in _RETRY_LIBRARIES for module in modules)
