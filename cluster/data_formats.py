"""The format of stored data, which the log and the state each name.

The format covers keys, values and log entries. A change that the version gate of the state machine guards does not
raise it. Only a change that needs a migration before a node starts does.

Data that does not name a format is of format 0 or 1. `journal.layout.is_format_0_log` and
`store.startup.is_format_0_state` tell the two apart.
"""

from typing import Final

DATA_FORMAT: Final = 1

NAMED: Final = str(DATA_FORMAT).encode()
"""The format as it is stored: decimal digits."""


def describe_unknown(what: object, named: object) -> str:
    """Returns the error message for data that names a format other than `DATA_FORMAT`."""
    shown = named.decode(errors="replace") if isinstance(named, bytes) else str(named)
    return (
        f"{what} has the unknown format {shown:.20}; this release reads format {DATA_FORMAT} and migrates format 0. "
        "Install the release that wrote it, or a later one"
    )
