"""The stored progress of an advance that has spent its slice of work, and continues in a later entry.

Invariant: a WfRun has this record exactly while a `CONTINUE` message is on its way to it.
"""

import struct
from dataclasses import dataclass
from typing import Final

from konik.api.pb.ids_pb2 import WfRunId
from konik.statemachine import messages
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys

CONTINUE: Final = messages.MessageKind("ContinueWfRun", WfRunId)

AFTER_ALL_THREADS: Final = 2**32 - 1
"""The `next_thread` of a pass that is starting queued threads."""

_STORED: Final = struct.Struct(">II??")


@dataclass(slots=True)
class AdvanceState:
    """How far an advance has come."""

    passes: int = 0
    """The finished passes."""
    next_thread: int = 0
    """The threads with lower numbers have had their step in the current pass."""
    needs_pass: bool = False
    """Whether one of those steps needs another pass."""
    is_woken: bool = False
    """Whether the WfRun was woken while it was suspended. Another advance then follows this one."""


def find(run: Run) -> AdvanceState | None:
    """Returns the progress of a suspended WfRun, or None."""
    raw = run.context.txn.get(run.prefix + keys.PART_SUSPENSION)
    return None if raw is None else AdvanceState(*_STORED.unpack(raw))


def save(run: Run, progress: AdvanceState) -> None:
    raw = _STORED.pack(progress.passes, progress.next_thread, progress.needs_pass, progress.is_woken)
    run.context.txn.put(run.prefix + keys.PART_SUSPENSION, raw)


def remove(run: Run) -> None:
    run.context.txn.delete(run.prefix + keys.PART_SUSPENSION)
