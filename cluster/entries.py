"""Encodes the state machine's entries for the log, as msgpack of version, time, floors and commands.

A replica that cannot decode an entry must stop instead of guessing. The first entry of each term is empty.
"""

from typing import Any

import msgpack

from konik.statemachine.entry import Batch, ClientId, Command, CommandId

FIRST_FORMAT = 1
FORMAT = 2
"""The latest format of the encoding, which is always its first field. It is not the state machine version.

During an upgrade, a replica may run an older release than the one that wrote the entry. A new format must therefore
come with a new state machine version. `pack` must then write the format that belongs to `entry.version`, which every
member supports, and `unpack` must read all formats.

Format 2 adds `outage_end_ms`. An entry without it keeps the first format.
"""


class UnreadableEntry(Exception):
    """Bytes in the log are not an entry that this release can read. The replica must stop."""


def pack(entry: Batch) -> bytes:
    """The entry as bytes for the log."""
    packed: bytes = msgpack.packb((FORMAT, *entry) if entry.outage_end_ms else (FIRST_FORMAT, *entry[:-1]))
    return packed


def unpack(raw: bytes) -> Batch:
    """Decode an entry that `pack` has encoded. Raises UnreadableEntry for other bytes, or for a newer format."""
    try:
        format, *fields = msgpack.unpackb(raw, use_list=False)
        if format == FIRST_FORMAT:
            fields.append(0)
        elif format != FORMAT:
            raise UnreadableEntry(
                f"an entry of the log has format {format!r:.20}, this release reads {FORMAT}: install a later one"
            )
        version, time_ms, floors, commands, outage_end_ms = fields
        floors = tuple(CommandId(*floor) for floor in floors)
        return Batch(version, time_ms, floors, tuple(map(command, commands)), outage_end_ms)
    except (ValueError, TypeError, msgpack.UnpackException) as error:
        raise UnreadableEntry(f"{len(raw)} bytes of the log are not an entry: {error!r:.200}") from error


def command(raw: tuple[Any, ...]) -> Command:
    """The command that is packed in an entry, or in a frame from a follower to the leader."""
    method, tenant, principal, id, client_id, request = raw
    return Command(
        method, tenant, principal, CommandId(*id), None if client_id is None else ClientId(*client_id), request
    )
