"""Workflows that wait for an event whose key is in another partition."""

from datetime import timedelta

from littlehorse.workflow import WorkflowThread

from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.ids_pb2 import WfRunId
from konik.sdk import Event, first, from_value, sleep, workflow
from konik.statemachine.registry import METHODS
from konik.statemachine.storage import keys
from tests.engine import invariants
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.splitting import visible
from tests.engine.reading import status_of, thread

RUNS, KEYS = 1, 2
"""The partitions of the first run, and of the key. Later runs are in partition 0."""
ONCE = CorrelatedEventConfig(delete_after_first_correlation=True)
QUEUE = CorrelatedEventConfig(queue_limit=5)
BROADCAST = CorrelatedEventConfig()


news = Event("news", int, before_run=True)
other = Event("other", int)


@workflow
def reader(key: str) -> int:
    return news.wait(key)


@workflow
def either(key: str, second: str) -> int:
    return first(lambda: news.wait(key), lambda: other.wait(second))


@workflow
def nested(key: str, second: str) -> int:
    return first(lambda: first(lambda: news.wait(key), lambda: other.wait("unused")), lambda: other.wait(second))


@workflow
def hurried(key: str) -> None:
    first(lambda: news.wait(key), lambda: sleep(timedelta(seconds=1)))


def fail(key: str) -> int:
    raise ValueError(other.wait(key))


@workflow
def failing(key: str) -> int:
    return first(lambda: news.wait(key), lambda: fail(key))


def built(thread: WorkflowThread) -> None:
    thread.wait_for_event("news", correlation_id=thread.declare_str("key"))


class Desk:
    """Three partitions with the workflows above, and one key."""

    def __init__(self, config: CorrelatedEventConfig = ONCE) -> None:
        self.cluster = cluster = Partitioned(3)
        self.definer = cluster.partitions[0]
        self.definer.put_event_def("news", "INT", correlated=config)
        self.definer.put_event_def("other", "INT", correlated=ONCE)
        self.definer.put_workflow(built, "built")
        for each in (reader, either, nested, hurried, failing):
            self.definer.call("PutWfSpec", each.compiled.request)
        cluster.deliver()
        self.runs, self.keys = cluster.partitions[RUNS], cluster.partitions[KEYS]
        self.key, self._count = cluster.key(KEYS, "news"), 0

    def start(self, name: str = "reader", partition: int = RUNS, **inputs: str) -> str:
        """Starts a run that waits for the key, and delivers all messages."""
        self._count += 1
        id = self.cluster.run_id(partition, f"run{self._count}")
        self.cluster.home(id).start(id, name, key=self.key, **inputs)
        self.cluster.deliver()
        return id

    def control(self, method: str, id: str) -> None:
        self.cluster.home(id).call(method, METHODS[method].request(wf_run_id=WfRunId(id=id)))

    def put(self, content: int) -> None:
        self.keys.correlate("news", self.key, content)

    def result(self, id: str) -> int | None:
        home = self.cluster.home(id)
        return from_value(thread(home, 0, id).output, int) if status_of(home, id) == "COMPLETED" else None

    def read(self) -> int | None:
        """Returns the event that a new run gets."""
        return self.result(self.start(partition=0))

    @property
    def stored(self) -> list[bytes]:
        views = [visible(partition) for partition in self.cluster.partitions]
        for view in views:
            invariants.check_indexes(view)
        return [
            key for view in views for key in view.pairs if key.startswith((keys.EVENT_QUEUE, keys.CORRELATED_EVENT))
        ]
