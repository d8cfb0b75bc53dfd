"""Tracers: messages whose only effect is to be recorded, so that a loss, a duplicate or a wrong order shows.

The engine's own messages would hide most duplicates, because their handlers are idempotent. A tracer is an
ExternalEvent whose guid names its writer and its number. It is sent from the writer's home to that of its WfRunId, and
stored there under its position. The writer's home counts what it has sent.
"""

from collections import ChainMap
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from itertools import combinations
from typing import TYPE_CHECKING, Final
from unittest.mock import patch

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import ExternalEventDefId, ExternalEventId, WfRunId
from konik.statemachine import messages
from konik.statemachine.context import Context
from konik.statemachine.partitions import outbox
from konik.statemachine.registry import METHODS, Method, MethodKind
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import DEFERRED, EXTERNAL_EVENTS, external_event_key
from konik.statemachine.storage.transaction import View
from konik.statemachine.topology import routes, routing, slots
from konik.statemachine.version.release import THIS
from tests.sim.workload import FIRST
from tests.sim.world import Violation

if TYPE_CHECKING:
    from tests.sim.partitions.cluster import Partitioned

SEND: Final = "konik.SendTracer"
_KIND: Final = "Tracer"

WRITERS: Final = tuple(f"writer-{number}" for number in range(3))
ADDRESSES: Final = tuple(f"address-{number}" for number in range(4))


def slot_of_writer(tracer: ExternalEvent) -> int:
    return slots.of_wf_run(FIRST, WfRunId(id=tracer.id.guid.partition("/")[0]))


def _send(context: Context, tracer: ExternalEvent) -> Empty:
    routing.require_slot(context.txn, slot_of_writer(tracer))
    count = ExternalEvent(id=tracer.id)
    count.id.wf_run_id.id, _, number = tracer.id.guid.partition("/")
    count.id.guid, count.content.int = "count", int(number)
    context.save(EXTERNAL_EVENTS, external_event_key(context.tenant, count.id), count)
    context.send(messages.KINDS[_KIND], tracer)
    return Empty()


def _receive(context: Context, tracer: ExternalEvent) -> None:
    position = sum(1 for _ in _events(context.txn, tracer.id.wf_run_id.id))
    tracer.id.guid = f"{position:05}/{tracer.id.guid}"
    tracer.content.bool = context.command is not None and context.command.method == SEND
    context.save(EXTERNAL_EVENTS, external_event_key(context.tenant, tracer.id), tracer)


def _events(state: View, wf_run: str) -> Iterable[tuple[bytes, bytes]]:
    prefix = keys.wf_run(FIRST, WfRunId(id=wf_run)) + keys.PART_EXTERNAL_EVENT
    return state.scan(prefix, keys.after(prefix))


def received(state: View, address: str) -> list[str]:
    """Returns the guids with which the tracers were sent, in the order of their arrival."""
    return [EXTERNAL_EVENTS.parse(raw).id.guid.partition("/")[2] for _, raw in _events(state, address)]


def _received_at_once(state: View, address: str) -> set[str]:
    """Returns the guids of the tracers that the sending command has delivered itself, within one partition."""
    found = (EXTERNAL_EVENTS.parse(raw) for _, raw in _events(state, address))
    return {tracer.id.guid.partition("/")[2] for tracer in found if tracer.content.bool}


def sent(state: View) -> frozenset[str]:
    """Returns the guids of the tracers of all writers whose homes are in this state."""
    guids = set[str]()
    for writer in WRITERS:
        for _, raw in _events(state, writer):
            guids.update(f"{writer}/{number + 1}" for number in range(EXTERNAL_EVENTS.parse(raw).content.int))
    return frozenset(guids)


def in_transit(state: View) -> list[str]:
    """Returns the guids of the tracers that are in the outbox, or deferred."""
    deferred = (DEFERRED.parse(raw) for _, raw in state.scan(keys.DEFERRED, keys.after(keys.DEFERRED)))
    waiting = [*outbox.SPOOL.after(state, 0), *deferred]
    return [ExternalEvent.FromString(message.request).id.guid for message in waiting if message.kind == _KIND]


_METHOD: Final = {SEND: Method(SEND, MethodKind.INTERNAL, ExternalEvent, None, lambda tracer: tracer, _send)}
RELEASE: Final = THIS._replace(methods=ChainMap(_METHOD, METHODS))


@contextmanager
def declared() -> Iterator[None]:
    """Adds the command, its route and the kind of message for the time of one simulation."""
    rules = {**routes.RULES, SEND: lambda tenant, tracer: routes.Route(routes.Reach.SLOT, slot_of_writer(tracer))}
    with patch.dict(METHODS, _METHOD), patch.object(routes, "RULES", rules), patch.dict(messages.KINDS):
        messages.MessageKind(_KIND, ExternalEvent, _receive)
        yield


class Writer:
    """Sends one tracer after the other, for as long as there are faults."""

    def __init__(self, cluster: "Partitioned", name: str, pause: float) -> None:
        self._cluster, self._name, self._pause = cluster, name, pause
        self._sent: dict[str, list[str]] = {address: [] for address in ADDRESSES}
        self._count = 0
        self._is_busy = False

    def begin(self) -> None:
        world = self._cluster.world
        self._is_busy = self._cluster.is_faulty
        if not self._is_busy:
            return
        self._count += 1
        address, guid = world.random.choice(ADDRESSES), f"{self._name}/{self._count}"
        self._sent[address].append(guid)
        self._cluster.counts["tracers"] += 1
        id = ExternalEventId(
            wf_run_id=WfRunId(id=address), external_event_def_id=ExternalEventDefId(name="go"), guid=guid
        )
        pause = world.between(0, 2) * self._pause
        self._cluster.call(SEND, ExternalEvent(id=id), lambda _: world.after(pause, self.begin))

    def is_done(self) -> bool:
        return not self._is_busy

    def check(self) -> None:
        """At rest, each address has this writer's tracers once, and in the order that `messages.py` promises."""
        for address, sent in self._sent.items():
            state = self._cluster.home(address).state
            arrived = [guid for guid in received(state, address) if guid.startswith(f"{self._name}/")]
            at_once = _received_at_once(state, address)
            is_in_order = all(
                later in at_once and earlier not in at_once
                for earlier, later in combinations(sent, 2)
                if {earlier, later} <= set(arrived) and arrived.index(later) < arrived.index(earlier)
            )
            if sorted(arrived) != sorted(sent) or not is_in_order:
                raise Violation(f"{address} was sent {sent} and has received {arrived}")
