"""The messages of a link. Each is a msgpack array whose first item is its kind.

The client numbers its requests, and all messages about a request carry that number. The kinds are part of the wire
protocol and must not change.
"""

from typing import Any, Final

from konik.cluster.peers import wire
from konik.cluster.replica.frontend import Call
from konik.statemachine.entry import ClientId

VERSION: Final = 1
"""The version of this protocol. Both ends of a link must speak the same."""

MESSAGE_BYTES_MAX: Final = 32 << 20


# From the client. Each of these gets one RESULT.
COMMAND: Final = 0  # number, call, request, deadline in seconds or None
SUBMIT: Final = 1  # number, call, request
QUERY: Final = 2  # number, call, request, deadline in seconds or None
ADMIT: Final = 3  # number, call, request or None
INTERNAL: Final = 4  # number, method, request
OPERATE: Final = 5  # number, name, request
# From the client. The first two open a stream.
FOLLOW: Final = 6  # number, call, request
OPEN: Final = 7  # number, name, request
CANCEL: Final = 8  # number
# 9 to 11 go in both directions, on a stream. They are in `partitions/streams.py`.
# From the server.
WELCOME: Final = 12  # VERSION, partition, the Hello of the server's node or None; the first message
RESULT: Final = 13  # number, the fields of `streams.encode_result`; none for DONE
STATUS: Final = 14  # the fields of a ReplicaStatus
TABLE: Final = 15  # a serialised RoutingTable
ROSTER: Final = 16  # a packed Roster; only from partition 0, and only on a Unix socket

_OPTIONS = len(Call._fields) - Call._fields.index("stale")
text: Final = wire.text(MESSAGE_BYTES_MAX)
data: Final = wire.data(MESSAGE_BYTES_MAX)


def call(raw: Any) -> Call:
    """Reads a Call. Raises WireError for a field of the wrong type, which must never reach the log.

    Every call passes here, so the checks are written out instead of being composed from those of `wire`.
    """
    method, tenant, principal, id, *options = raw
    if not (type(method) is type(tenant) is type(principal) is str and len(options) == _OPTIONS):
        raise wire.WireError(f"expected a call, found {raw!r:.80}")
    client_id = None if id is None else ClientId(text(id[0]), wire.number(id[1]))
    return Call(method, tenant, principal, client_id, *options)
