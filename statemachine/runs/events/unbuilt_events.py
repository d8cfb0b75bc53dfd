"""The events of webhooks that wait at their keys for the verdicts of their classes.

A delivery is acknowledged when it is stored, so no caller waits for its verdict. The partition's leader asks instead
(`cluster/gateway/unbuilt_events.py`). Only the first event of a key is asked about, and the others wait behind it, so
a worker's absence changes no order.
"""

from collections.abc import Iterator
from typing import NamedTuple

from konik.api.pb.ids_pb2 import CorrelatedEventId
from konik.api.pb.internal_pb2 import DeliveredEvent, PutVerdict, UnbuiltEvent
from konik.api.pb.verdicts_pb2 import ValueQuestion
from konik.statemachine.context import Context
from konik.statemachine.entry import KeyChanged
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import unbuilt_events_prefix
from konik.statemachine.storage.transaction import View


def id_of(event: DeliveredEvent) -> CorrelatedEventId:
    return CorrelatedEventId(key=event.request.key, external_event_def_id=event.request.external_event_def_id)


def first(context: Context, id: CorrelatedEventId) -> tuple[bytes, UnbuiltEvent] | None:
    """Returns the key's first event, after its place."""
    prefix = unbuilt_events_prefix(context.tenant, id)
    found = context.txn.first(prefix, keys.after(prefix))
    return None if found is None else (found[0], UnbuiltEvent.FromString(found[1]))


def append(context: Context, event: DeliveredEvent, question: ValueQuestion | None = None) -> None:
    put(context, unbuilt_events_prefix(context.tenant, id_of(event)) + context.next_arrival(), event, question)


def put(context: Context, place: bytes, event: DeliveredEvent, question: ValueQuestion | None) -> None:
    waiting = UnbuiltEvent(tenant=context.tenant, event=event, question=question)
    if question is not None:
        waiting.question.ClearField("value")
        context.effects.append(KeyChanged(keys.UNBUILT_EVENT))
    context.txn.put(place, waiting.SerializeToString(deterministic=True))


class OpenQuestion(NamedTuple):
    """The question about the first event of a key."""

    question: ValueQuestion
    reply: PutVerdict
    """The command that takes the verdict."""
    next_key: bytes
    """Where the events of the next key begin."""
    next_event: bytes
    """Where those of the next ExternalEventDef begin."""


def open_questions(view: View, start: bytes) -> Iterator[OpenQuestion]:
    """Yields one for each key from `start` on, of all tenants."""
    while (found := view.first(start, keys.after(keys.UNBUILT_EVENT))) is not None:
        place, waiting = found[0], UnbuiltEvent.FromString(found[1])
        tenant_end = keys.end_of_text(place, len(keys.UNBUILT_EVENT))
        event_end = keys.end_of_text(place, tenant_end)
        start = keys.after(place[: keys.end_of_text(place, event_end)])
        if waiting.HasField("question"):
            waiting.question.value.CopyFrom(waiting.event.request.content)
            reply = PutVerdict(tenant=waiting.tenant, id=id_of(waiting.event))
            yield OpenQuestion(waiting.question, reply, start, keys.after(place[:event_end]))
