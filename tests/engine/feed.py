"""A subscription of an in-process cluster, used through the API's messages."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb import changes_pb2 as pb
from konik.api.pb.enums_pb2 import LHStatus, TaskStatus
from konik.statemachine.storage import keys
from konik.statemachine.topology import slots
from konik.testing.engine import Engine


class Feed:
    def __init__(self, engine: Engine, name: str = "feed", **settings) -> None:
        self.engine, self.name, self.position = engine, name, 0
        self.id = engine.call("PutSubscription", pb.PutSubscriptionRequest(name=name, **settings), pb.Subscription).id

    def request(self, **more) -> pb.AwaitChangesRequest:
        return pb.AwaitChangesRequest(name=self.name, id=self.id, after=cursor(self.position), **more)

    def read(self) -> list[pb.Change]:
        """Returns the changes since the last call."""
        changes = []
        while True:
            batch = self.engine.get("AwaitChanges", self.request(no_wait=True), pb.ChangeBatch)
            changes += batch.changes
            self.position = batch.cursor.position
            if not batch.has_more:
                return changes

    def lines(self) -> list[str]:
        return list(map(line, self.read()))

    def ack(self, position: int | None = None) -> None:
        at = cursor(self.position if position is None else position)
        self.engine.call("AcknowledgeChanges", pb.AcknowledgeChangesRequest(name=self.name, id=self.id, cursor=at))

    def delete(self) -> None:
        self.engine.call("DeleteSubscription", pb.DeleteSubscriptionRequest(name=self.name))

    @property
    def summary(self) -> pb.SubscriptionSummary:
        listed = self.engine.get("ListSubscriptions", Empty(), pb.SubscriptionList)
        return next(each for each in listed.results if each.subscription.name == self.name)


def cursor(position: int) -> pb.FeedCursor:
    return pb.FeedCursor(end_slot=slots.COUNT, position=position)


def stored(engine: Engine) -> dict[bytes, bytes]:
    """Returns everything that the queues store."""
    return dict(engine.view.scan(keys.FEED, keys.after(keys.FEED)))


def line(change: pb.Change) -> str:
    """Describes a change in a few words."""
    kind, record = pb.ChangeKind.Name(change.kind).removeprefix("CHANGE_").lower(), change.record
    match kind:
        case "wf_run":
            return f"{record.wf_run.id.id} {LHStatus.Name(record.wf_run.status)}"
        case "deleted":
            return f"{change.deleted.id.id} deleted"
        case "task_run":
            return TaskStatus.Name(record.task_run.status)
        case "variable":
            return f"{record.variable.id.name} = {record.variable.value.str}"
        case "definition":
            return change.definition.WhichOneof("metadata_record")
        case _:
            return kind
