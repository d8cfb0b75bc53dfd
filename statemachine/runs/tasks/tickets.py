"""Stores the tickets that wait for a task. `queue.py` explains tickets.

A worker with many free slots sends many polls at once. Their tickets differ only in their numbers, and share a row:

    TICKET + line + position                     the row's first ticket, and how many follow it
    TICKET_PLACE + process + stream + number     the key above

Both keys are those of the row's last ticket, so they stay the same while attempts take tickets from its front.
"""

from collections.abc import Iterable
from struct import Struct
from typing import Final

from konik.api.pb.internal_pb2 import Ticket, TicketRef, WaitingTicket
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.entry import Process
from konik.statemachine.runs.tasks.task_sets import POSITION
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import canonical
from konik.statemachine.storage.tables import TICKETS

ID: Final = Struct(">QQ")
"""Encodes a ticket's stream and request number in a key."""

Changes = dict[bytes, bytes | None]


def enqueue(context: Context, process: Process, alike: Iterable[Ticket], line: bytes) -> None:
    """Appends tickets that ask for the same queues to their line."""
    shares_rows, rows = version.TICKET_ROWS.is_active(context.txn), list[list[Ticket]]()
    for ticket in alike:
        if rows and shares_rows and _follows(ticket, rows[-1][-1]):
            rows[-1].append(ticket)
        else:
            rows.append([ticket])
    waiting = WaitingTicket(node=process.node, nonce=process.nonce)
    changes: Changes = {}
    for row in rows:
        waiting.ticket.CopyFrom(row[0])
        waiting.following = len(row) - 1
        context.counter += len(row)
        changes |= _row(line + POSITION.pack(context.index, context.counter), waiting)
    context.txn.write(changes)


def _follows(ticket: Ticket, last: Ticket) -> bool:
    return (
        ticket.number == last.number + 1
        and ticket.stream == last.stream
        and ticket.is_leased == last.is_leased
        and ticket.reads_large_calls == last.reads_large_calls
        and ticket.worker_id == last.worker_id
        and ticket.worker_version == last.worker_version
        and ticket.HasField("worker_version") == last.HasField("worker_version")
    )


def without_first(key: bytes, waiting: WaitingTicket) -> Changes:
    """Returns the changes that remove a row's first ticket. It modifies `waiting`, so use that ticket before."""
    if not waiting.following:
        return {key: None, _place(waiting): None}
    waiting.following -= 1
    waiting.ticket.number += 1
    return {key: canonical(waiting)}


def remove(context: Context, process: Process, ticket: TicketRef) -> bytes | None:
    """Removes a ticket from anywhere in its row. Returns the row's key, or None if the ticket does not wait."""
    txn, places = context.txn, keys.of_process(keys.TICKET_PLACE, *process)
    start = places + ID.pack(ticket.stream, ticket.number)
    if (key := txn.get(start)) is None:
        if (later := txn.first(start, keys.after(places + keys.long(ticket.stream)))) is None:
            return None
        key = later[1]
    waiting = TICKETS.parse(txn.get(key) or b"")
    if (ahead := ticket.number - waiting.ticket.number) < 0:
        return None
    behind = waiting.following - ahead
    if ahead:
        index, last = POSITION.unpack(key[-POSITION.size :])
        waiting.following = ahead - 1
        txn.write(_row(key[: -POSITION.size] + POSITION.pack(index, last - behind - 1), waiting))
    waiting.ticket.number, waiting.following = ticket.number, behind
    txn.write(without_first(key, waiting))
    return key


def in_row(raw: bytes) -> list[Ticket]:
    """Returns the tickets that a stored row stands for."""
    waiting, found = TICKETS.parse(raw), []
    for offset in range(waiting.following + 1):
        found.append(ticket := Ticket())
        ticket.CopyFrom(waiting.ticket)
        ticket.number += offset
    return found


def _row(key: bytes, waiting: WaitingTicket) -> Changes:
    return {key: canonical(waiting), _place(waiting): key}


def _place(waiting: WaitingTicket) -> bytes:
    places, ticket = keys.of_process(keys.TICKET_PLACE, waiting.node, waiting.nonce), waiting.ticket
    return places + ID.pack(ticket.stream, ticket.number + waiting.following)
