"""The kinds of graph nodes."""

from collections.abc import Iterable
from enum import StrEnum

from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.wf_spec_pb2 import Node


class Kind(StrEnum):
    """Each value is the name of a case of `Node`. Stored digests contain those strings."""

    ENTRYPOINT = "entrypoint"
    NOP = "nop"
    """A program: the code between two steps."""
    EXIT = "exit"
    """The end of a thread, or a restart."""
    TASK = "task"
    EXTERNAL_EVENT = "external_event"
    USER_TASK = "user_task"
    """A form."""
    SLEEP = "sleep"
    WAIT_FOR_CONDITION = "wait_for_condition"
    ACQUIRE = "acquire"
    """The start of a `with limit:` block."""
    THROW_EVENT = "throw_event"
    """Publishes a workflow event."""
    SEND_EVENT = "send_event"
    RUN_CHILD_WF = "run_child_wf"
    WAIT_FOR_CHILD_WF = "wait_for_child_wf"
    START_MULTIPLE_THREADS = "start_multiple_threads"
    """In a `@workflow`, a group: it starts branches and waits for them."""
    START_THREAD = "start_thread"
    WAIT_FOR_THREADS = "wait_for_threads"
    UNKNOWN = ""
    """A kind of a later release, which a client can meet. The state machine refuses it."""

    __repr__ = str.__repr__


def kind_of(node: Node | NodeRun) -> Kind:
    """The contract has no NodeRun of kind NOP, so that of a program has the kind ENTRYPOINT."""
    case = node.WhichOneof("node") if isinstance(node, Node) else node.WhichOneof("node_type")
    return _KINDS[case or ""]


_KINDS = {kind.value: kind for kind in Kind}


def require_all(described: Iterable[str], place: str, without: Iterable[Kind] = ()) -> None:
    """Fails the import unless `place` has exactly the members of Kind, apart from `without`."""
    odd = set(described) ^ (set(Kind) - set(without))
    assert not odd, f"each of these must be in both Kind and {place}: {', '.join(sorted(odd))}"


require_all((case.name for case in Node.DESCRIPTOR.oneofs_by_name["node"].fields), "Node", [Kind.UNKNOWN])
require_all(
    (case.name for case in NodeRun.DESCRIPTOR.oneofs_by_name["node_type"].fields), "NodeRun", [Kind.UNKNOWN, Kind.NOP]
)
