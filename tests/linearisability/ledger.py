"""A ledger: an object that several clients change and read at once, so that its history can be checked.

It is the external events under one WfRunId: PutExternalEvent writes a guid once, ListExternalEvents reads all,
DeleteWfRun clears it. After a recovery or a restore, the operation `found` sets it to the surviving contents.
"""

from collections.abc import Hashable

Entries = frozenset[str]


class Ledger:
    """The sequential specification of a ledger."""

    initial: Entries = frozenset()

    def step(self, state: Entries, input: Hashable) -> tuple[Hashable, Entries]:
        match input:
            case ("write", str(guid)):
                return ("exists", state) if guid in state else ("written", state | {guid})
            case "clear":
                return "cleared", self.initial
            case ("found", frozenset() as left):
                return "found", left
            case "read":
                return tuple(sorted(state)), state
        raise AssertionError(f"a ledger does not know {input}")
