"""The registry of methods.

Each RPC is a function that is registered with its name, its request type, the permission that it needs, the field that
names its subject, and its traits. To add an RPC, add a function in `commands/` or `queries/`, and its route in
`topology/routes.py`.
"""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from operator import attrgetter
from typing import Any, NamedTuple

from google.protobuf.message import Message

from konik.api.pb.security_pb2 import ACLAction, ACLResource
from konik.statemachine.storage.tables import Table
from konik.statemachine.version import Change


class MethodKind(Enum):
    """How a method is served.

    A COMMAND changes the state and goes through the log. A QUERY only reads. INTERNAL is a command that only nodes
    send. A STREAM is served by the node that holds it, which sends INTERNAL commands on its behalf.
    """

    COMMAND = "command"
    QUERY = "query"
    INTERNAL = "internal"
    STREAM = "stream"


Permission = tuple[ACLResource, ACLAction] | None


class Traits(NamedTuple):
    """How gateways, nodes and the audit trail treat a method differently from others."""

    from_worker: bool = False
    """Workers send it routinely, and it records no decision, so it is not audited.

    When a quota is exceeded, it waits at the node instead of being refused with a retry delay. LittleHorse's Python
    worker ignores that delay: it drops a report after 15 refusals, and sleeps for a minute after a refused heartbeat.
    """
    idempotent: bool = False
    """A duplicate changes nothing, so it needs no request id. An id would cost every task three writes."""
    served_while_draining: bool = False
    """A node that is shutting down still accepts it."""
    adds_work: bool = False
    """A full outbox refuses it. Runs that have started continue, and their messages are still stored."""
    derives_id: bool = False
    """The id of its new object is derived from the request id, so a gateway can route it before it is applied."""
    alternatives: tuple[ACLAction, ...] = ()
    """Other actions on the same resource that admit the call. The handler decides what each of them allows."""
    for_guests: bool = False
    """Only a guest may call it, and a guest may call no other method. The handler checks the guest's grant."""
    filters_names: bool = False
    """The permission for any one name admits the call. The handler checks the names that it reads or changes."""
    admits_webhook: bool = False
    """A webhook may call it without the permission. The handler checks that the request is about that webhook."""
    may_pause: bool = False
    """A node may suspend the query at its yield points. After the first one, it reads only definitions, or
    a `detached.snapshot`.
    """
    answers_with: Table[Any] | None = None
    """The command's answer is a whole object of this table, which can grow. See `execution/short_results.py`."""


_PLAIN = Traits()


@dataclass(frozen=True, slots=True)
class Method:
    """One RPC. The caller's ACLs must grant `permission`; None allows every caller.

    `about` returns the subject of a request: a name, an id, or the request itself if it has the name.
    `security/subject.py` turns that into the name that ACLs are matched against.

    Until the change `since` is active, the method is rejected as unknown, because replicas of older releases do that.
    """

    name: str
    kind: MethodKind
    request: type[Message]
    permission: Permission
    about: Callable[[Any], Any]
    run: Callable[[Any, Any], Message | StoredAnswer]
    since: Change | None = None
    traits: Traits = _PLAIN

    @property
    def permissions(self) -> list[tuple[ACLResource, ACLAction]]:
        """`permission` and its alternatives."""
        if self.permission is None:
            return []
        return [self.permission, *((self.permission[0], action) for action in self.traits.alternatives)]


class StoredAnswer(NamedTuple):
    """Answers with the object under `key`, read after the command's messages have been delivered.

    If they delete it, the answer is the object as the command left it.
    """

    table: Table[Any]
    key: bytes
    additions: bytes = b""
    """Serialised fields that only the answer has."""


METHODS: dict[str, Method] = {}

SURVEYS: dict[str, Callable[[Any, Any], Message | None]] = {}


def traits_of(method: str) -> Traits:
    """Returns the traits of a method. An unknown method has none."""
    registered = METHODS.get(method)
    return _PLAIN if registered is None else registered.traits


def command[Handler: Callable[..., Message | StoredAnswer]](
    name: str,
    request: type[Message],
    permission: Permission,
    about: str | Callable[[Any], str] = "",
    since: Change | None = None,
    traits: Traits = _PLAIN,
) -> Callable[[Handler], Handler]:
    """Registers `handler(context, request) -> response` for a command.

    `about` is the path of the field that names the request's subject, such as `id.name`, or a function that returns
    the name. By default the subject is the request itself.
    """
    return _register(MethodKind.COMMAND, name, request, permission, about, since, traits)


def query[Handler: Callable[..., Message | StoredAnswer]](
    name: str, request: type[Message], permission: Permission, about: str = "", traits: Traits = _PLAIN
) -> Callable[[Handler], Handler]:
    """Registers `handler(reader, request) -> response` for a query. See `command` for `about`."""
    return _register(MethodKind.QUERY, name, request, permission, about, traits=traits)


def internal[Handler: Callable[..., Message | StoredAnswer]](
    name: str, request: type[Message], since: Change | None = None, traits: Traits = _PLAIN
) -> Callable[[Handler], Handler]:
    """Registers a command that only nodes send."""
    return _register(MethodKind.INTERNAL, name, request, None, "", since, traits)


def stream(name: str, request: type[Message], permission: Permission, about: str = "") -> None:
    """Registers a stream, so that its permission is checked like any other. See `command` for `about`."""

    def run(context: Any, request: Any) -> Message:
        raise AssertionError(f"{name} is a stream, not a command or query")

    _register(MethodKind.STREAM, name, request, permission, about)(run)


def survey[Survey: Callable[..., Message | None]](name: str) -> Callable[[Survey], Survey]:
    """Registers `handler(reader, request)` as the survey of a command whose outcome depends on every partition.

    A survey is a query with the command's name, request and permission. If the cluster has several partitions, the
    gateway sends it to all of them before it sends the command (`partitions/surveys.py`).
    """

    def register(handler: Survey) -> Survey:
        SURVEYS[name] = handler
        return handler

    return register


def _register[Handler: Callable[..., Message | StoredAnswer]](
    kind: MethodKind,
    name: str,
    request: type[Message],
    permission: Permission,
    about: str | Callable[[Any], str],
    since: Change | None = None,
    traits: Traits = _PLAIN,
) -> Callable[[Handler], Handler]:
    find = about if callable(about) else attrgetter(about) if about else _itself
    find(request())  # Raises AttributeError at import time if the request has no such field.

    def register(handler: Handler) -> Handler:
        if name in METHODS:
            raise ValueError(f"{name} is registered twice")
        METHODS[name] = Method(name, kind, request, permission, find, handler, since, traits)
        return handler

    return register


def _itself(request: Any) -> Any:
    return request
