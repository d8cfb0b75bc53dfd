"""Workers with shared polls, as the state machine sees them."""

from itertools import count

from konik.api.pb.internal_pb2 import OfferTickets, TicketRef, WithdrawTickets
from konik.api.pb.task_requests_pb2 import PollTaskRequest, PollTaskResponse, TaskSet
from konik.api.pb.task_run_pb2 import TaskRun
from konik.cluster.callers.polls import ticket_template
from konik.cluster.callers.workers import shared_worker
from konik.statemachine.storage import keys
from konik.testing import Cluster
from konik.testing.engine import NONCE

_STREAMS = count(1_000)


def unserved(*workflows, **options):
    """Returns a kit whose own worker takes nothing."""
    cluster = Cluster(*workflows, retries=True, **options)
    cluster._worker._work = lambda: cluster.engine.settle() or True
    cluster.engine.begin_term(2)
    return cluster


def pass_time(cluster, seconds):
    """Applies an entry for each second, as a cluster does that is serving."""
    for _ in range(seconds):
        cluster.engine.wait(1)


def stored(cluster, task):
    return cluster.engine.get("GetTaskRun", task.task_run_id, TaskRun)


def keys_of_workers(cluster):
    tables = keys.WORKER, keys.WORKER_ATTEMPT, keys.TASK_SET, keys.SERVED_QUEUE
    return [key for key in cluster.engine.view.pairs if key[:1] in tables]


class Worker:
    def __init__(self, cluster, *names, id="worker", node="node-1", revision=1, process="process"):
        self.engine, self.names, self.node, self.stream = cluster.engine, names, node, next(_STREAMS)
        queues = [dict(zip(("task_def", "queue"), name.split("/"), strict=False), revision=revision) for name in names]
        self.shared = shared_worker(self.engine.tenant, PollTaskRequest(client_id=id), process, TaskSet(queues=queues))
        self.numbers = 0
        self.connect()

    def connect(self):
        self._offer([self._ticket(is_connection=True)], [self.shared.tasks.message])

    def disconnect(self):
        tickets = [TicketRef(stream=self.stream, number=number + 1) for number in range(self.numbers)]
        self.engine.call("konik.WithdrawTickets", WithdrawTickets(node=self.node, nonce=NONCE, tickets=tickets))

    def poll(self, times=1, without=()):
        """Returns the tasks that it gets at once."""
        excluded, before = sum(1 << self.names.index(name) for name in without), len(self.tasks)
        mask = excluded.to_bytes((excluded.bit_length() + 7) // 8, "little")
        self._offer([self._ticket(shared={"excluded": mask}) for _ in range(times)], [])
        return self.tasks[before:]

    @property
    def tasks(self):
        mine = (each for each in self.engine.deliveries if each.stream == self.stream)
        return [PollTaskResponse.FromString(each.response()).result for each in mine]

    def _ticket(self, **fields):
        self.numbers += 1
        ticket = ticket_template(self.engine.tenant, self.shared.poll, self.stream)
        ticket.MergeFrom(type(ticket)(number=self.numbers, **fields))
        return ticket

    def _offer(self, tickets, sets):
        offer = OfferTickets(node=self.node, nonce=NONCE, term=self.engine.machine.term, tickets=tickets)
        offer.task_sets.extend(sets)
        self.engine.call("konik.OfferTickets", offer)
