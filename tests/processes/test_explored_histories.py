"""Law 10: the test kit and a cluster agree. Random histories run on both, and must have equal ledgers."""

import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from queue import SimpleQueue
from random import Random

import grpc
import pytest
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.incidents_pb2 import IncidentList, ListIncidentsRequest
from konik.api.pb.task_requests_pb2 import PollTaskRequest, PollTaskResponse
from konik.sdk import RequestError, SyncClient, WorkflowSyntaxError
from konik.sdk.ids import wf_run_id_text
from konik.sdk.registration.workflows import register_served, register_workflows
from konik.statemachine import limits
from konik.statemachine.entry import refused
from konik.statemachine.rejection import Code
from konik.testing.engine import Refused
from tests.explorer import library, stimuli, workflows
from tests.explorer.clusters import OnePartition
from tests.explorer.ledger import Ledger, observed
from tests.explorer.programs import Program
from tests.explorer.scripts import Script
from tests.explorer.search import Space
from tests.explorer.stimuli import Send, StopWorker, Time, TimeOut
from tests.processes.server_processes import Cluster
from tests.samples import batches

pytestmark = pytest.mark.slow

SIZE, LENGTH = 5, 8
CONCURRENT = 10
PATIENCE_S = 30
LAG_MS_MAX = 500
"""Timers are at least a second apart. If the stimuli lag more than this, a real timer may overtake one of them."""
TRIES = 5
TASKS = (library.work, library.retried, library.compensate, library.remind)


class Worker:
    """Polls for the tasks of all histories, and keeps the attempts by the id of their root run."""

    def __init__(self, address):
        self.attempts, self._lock = defaultdict(list), threading.Lock()
        self._channel = grpc.insecure_channel(address)
        self._polls = {task.name: SimpleQueue() for task in TASKS}
        for name in self._polls:
            threading.Thread(target=self._serve, args=(name,), daemon=True).start()

    def _serve(self, name):
        poll, polls = PollTaskRequest(task_def_id={"name": name}, client_id="explorer"), self._polls[name]
        open_stream = self._channel.stream_stream(
            "/littlehorse.LittleHorse/PollTask", PollTaskRequest.SerializeToString, PollTaskResponse.FromString
        )
        polls.put(poll)
        with suppress(grpc.RpcError):
            for response in open_stream(iter(polls.get, None)):
                polls.put(poll)
                if response.HasField("result"):
                    root = wf_run_id_text(response.result.task_run_id.wf_run_id).partition("_")[0]
                    with self._lock:
                        self.attempts[root].append(response.result)

    def take(self, run_id):
        with self._lock:
            return self.attempts.pop(run_id, [])

    def close(self):
        for polls in self._polls.values():
            polls.put(None)
        self._channel.close()


class RealCluster:
    """One run's view of real nodes, with the methods of `OnePartition` that the stimuli use."""

    limits = {"INTERRUPT_HANDLERS_MAX": limits.INTERRUPT_HANDLERS_MAX}
    loses_results = False

    def __init__(self, client, worker, program, run_id):
        self._client, self._worker, self._program = client, worker, program
        self.run_id = self.key = run_id

    @property
    def now_ms(self):
        return time.time_ns() // 1_000_000

    def call(self, method, request, response=Empty):
        try:
            return self._client.wait_for(self._client.client.call(method, request, response))
        except RequestError as error:
            raise Refused(refused(Code[error.code.name], error.message)) from None

    get = call

    def incidents(self):
        requests = (ListIncidentsRequest(wf_spec_name=each.request.name) for each in self._program.workflows)
        return [each for request in requests for each in self.call("ListIncidents", request, IncidentList).results]

    def advance(self, until_ms):
        time.sleep(max(0, until_ms + 1 - self.now_ms) / 1000)

    def deliveries(self):
        return self._worker.take(self.run_id)


class Kit(OnePartition):
    """The state machine in memory, with the limits of real nodes."""

    limits = RealCluster.limits


def comparable(ledger):
    """The ledger without its times and ids."""
    return {
        "runs": [(each.site, each.status, each.outcome) for each in ledger.runs],
        "steps": [(each.id, each.kind, each.site, each.outcome) for each in ledger.steps],
        "marks": {each[:4] for each in ledger.marks},
        "attempts": [(each.call, each.number, each.task, each.has_succeeded) for each in ledger.attempts],
        "acknowledged": ([each.content for each in ledger.sent], ledger.answered),
        "handlers": ledger.handlers,
        "parts": ledger.parts,
    }


def is_tied(stimulus, ledger):
    """Whether the stimulus has two correct outcomes, so that the test kit and a cluster may differ."""
    if isinstance(stimulus, Send) and stimulus.event == "queued":
        # The waiter with the lowest run id gets the event, and each cluster generates other ids for children.
        children = {each.thread[0] for each in ledger.waiting_for("queued")} - {None}
        return len(children) + len(ledger.orphans) > 1
    return isinstance(stimulus, Time) and ledger.is_next_timer_tied()


def random_history(program, seed):
    """Returns a history of the test kit. It ends before a tie."""
    space, random = Space(program, Kit), Random(f"history {seed}")
    history = space.start
    while len(history) <= LENGTH:
        ledger = history[-1].node.ledger
        choices = [each for each in stimuli.choices(ledger) if not isinstance(each, StopWorker | TimeOut)]
        if not choices:
            break
        (stimulus,) = random.choices(choices, [each.weight for each in choices])
        if is_tied(stimulus, ledger):
            break
        history = [*history, space.after(history[-1].node, stimulus)]
    return history


def first_difference(history, cluster):
    """Plays the history. Returns None, or the expected and the real ledger with how far the stimuli have lagged."""
    first = history[0].node.ledger
    ledger, offset_ms = Ledger(first.program, cluster.now_ms), cluster.now_ms - first.now_ms
    for edge in history[1:]:
        expected = comparable(edge.node.ledger)
        is_possible = edge.stimulus in stimuli.choices(ledger)
        ledger = edge.stimulus.apply(ledger, cluster) if is_possible else ledger
        lag_ms, deadline = cluster.now_ms - edge.node.ledger.now_ms - offset_ms, time.monotonic() + PATIENCE_S
        while comparable(ledger := observed(ledger, cluster)) != expected:
            if time.monotonic() > deadline:
                return expected, comparable(ledger), lag_ms
            time.sleep(0.02)
    return None


@pytest.fixture
def nodes(tmp_path):
    with Cluster(tmp_path, 3) as cluster, SyncClient(cluster.bootstrap().addresses) as client:
        client.wait_for(register_served(client.client, TASKS))
        worker = Worker(cluster.addresses[0])
        yield client, worker
        worker.close()


@pytest.mark.alone
@pytest.mark.parametrize("seeds", batches(0, 60, CONCURRENT), ids=str)
def test_real_nodes_agree_with_the_test_kit(nodes, seeds):
    client, worker = nodes
    histories = {}
    for seed in seeds:
        workflow = workflows.drawn(Random(seed), SIZE)
        with suppress(WorkflowSyntaxError):
            program = Program(workflow, prefix=f"seed-{seed}-")
            histories[seed] = workflow, random_history(program, seed)
            client.wait_for(register_workflows(client.client, program.workflows))

    def compare(seed):
        workflow, history = histories[seed]
        for attempt in range(TRIES):
            cluster = RealCluster(client, worker, history[0].node.ledger.program, f"run-{seed}-{attempt}")
            if (difference := first_difference(history, cluster)) is None:
                return
            expected, real, lag_ms = difference
            if lag_ms <= LAG_MS_MAX:
                break
        assert real == expected, f"lag {lag_ms} ms in {Script(workflow, [each.stimulus for each in history[1:]])}"

    with ThreadPoolExecutor(CONCURRENT) as threads:
        for done, _ in enumerate(threads.map(compare, histories), 1):
            print(f"{done} of {len(histories)} histories agree")
    assert len(histories) > len(seeds) / 2
