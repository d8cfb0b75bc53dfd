"""Records whether several tenants are using this partition, so that fairness costs a lone tenant nothing.

`cluster/callers/fairness.py` knows the same for one node. An entry's effect may depend only on the state.
"""

from collections.abc import Iterable
from typing import Final

from konik.statemachine import limits
from konik.statemachine.entry import Command
from konik.statemachine.security.access import DEFAULT_TENANT
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable, View

_KEY: Final = keys.META + b"activity"
"""Its value is the time until which the partition counts as shared, followed by the tenant of the last command."""

_TIME_BYTES: Final = len(keys.long(0))
_INITIAL: Final = keys.long(0) + DEFAULT_TENANT.encode()


def note(view: View, commands: Iterable[Command], now_ms: int) -> None:
    """Records the tenants of an entry's commands. It writes nothing while they are all of the same tenant."""
    last = (view.get(_KEY) or _INITIAL)[_TIME_BYTES:].decode()
    if others := {command.tenant for command in commands} - {last, ""}:
        view.put(_KEY, keys.long(now_ms + limits.SHARED_MS) + min(others).encode())


def is_shared(state: Readable, now_ms: int) -> bool:
    """Returns whether the commands of the last `limits.SHARED_MS` have changed from one tenant to another."""
    return now_ms < int.from_bytes((state.get(_KEY) or _INITIAL)[:_TIME_BYTES], "big")
