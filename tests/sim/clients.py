"""The clients of a simulated cluster: callers that repeat unanswered calls, and workers with open streams.

They run outside the nodes. When a node dies, they notice it and turn to another one.
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Protocol

from google.protobuf.message import Message

from konik.api.pb.enums_pb2 import TASK_FAILED, TASK_SUCCESS
from konik.api.pb.event_requests_pb2 import PutExternalEventRequest
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest
from konik.api.pb.task_requests_pb2 import PollTaskRequest, PollTaskResponse, ReportTaskRun, ScheduledTask
from konik.cluster.callers.polls import PollStream
from konik.cluster.replica import frontend
from konik.statemachine.entry import ClientId, Delivery, Process, Result
from konik.statemachine.rejection import Code
from tests.sim.workload import ABORTED, FIRST, TASK_TIMEOUT_SECONDS, WAITING, WF_SPECS
from tests.sim.world import Violation

if TYPE_CHECKING:
    from tests.sim.node import Node
    from tests.sim.nodes import Nodes

ANSWER_SECONDS_MAX = 20.0
"""A running node must answer every call within this time, under any fault."""

RETRYABLE = frozenset((Code.UNAVAILABLE, Code.RESOURCE_EXHAUSTED, Code.DEADLINE_EXCEEDED))
"""The status codes after which a caller retries."""


class Server(Protocol):
    """A node or a gateway, as a caller sees it."""

    name: str

    @property
    def running_process(self) -> object | None:
        """A value that identifies its process, or None while it is down."""

    @property
    def is_awake(self) -> bool: ...

    def submit(
        self, call: frontend.Call, request: bytes, done: Callable[[Result], None], seconds: float
    ) -> Callable[[], object]:
        """Starts a command with a deadline. Returns a function that abandons it."""


def event_for(cluster: "Nodes", wf_run: str) -> "Call":
    """Returns the call that sends the event for which a run of WAITING waits."""
    event = PutExternalEventRequest(wf_run_id=WfRunId(id=wf_run), guid="the-one")
    event.external_event_def_id.name = "go"
    return Call(cluster, "PutExternalEvent", event, lambda _: None, once=True)


def abort_for(cluster: "Nodes", wf_run: str) -> "Call":
    """Returns the call that aborts a run of ABORTED. It has no request id, so some runs get it several times."""
    return Call(cluster, "AbortWfRun", AbortWfRunRequest(wf_run_id=WfRunId(id=wf_run)), lambda _: None)


class Call:
    """One request, repeated until it is answered."""

    def __init__(
        self,
        cluster: "Nodes",
        method: str,
        request: Message,
        then: Callable[[Result], None],
        once: bool = False,
        tenant: str = FIRST,
    ) -> None:
        """With `once`, the call has a request id, so it runs once however often it is sent."""
        self.cluster, self.method, self.then, self.tenant = cluster, method, then, tenant
        self.request = cluster.encoded(request)
        self.client_id: ClientId | None = None
        self.once = once
        self.tries = 0
        self.is_answered = False

    def send(self) -> None:
        cluster, world = self.cluster, self.cluster.world
        if (server := cluster.server_for(self)) is None:
            world.after(0.1, self.send)
            return
        if self.once and self.client_id is None:
            cluster.requests[self.tenant] += 1
            self.client_id = ClientId(f"request-{cluster.requests[self.tenant]}", cluster.time_at(server))
        self.tries += 1
        CallAttempt(self, server)

    def answered(self, sent_as: ClientId | None, result: Result) -> None:
        """Handles the result of the attempt that had this request id."""
        result = self.cluster.interpret(self, sent_as, result)
        if result.code in RETRYABLE:
            if result.code is Code.RESOURCE_EXHAUSTED and not result.retry_ms:
                raise Violation(f"{self.method} is refused without a retry delay: {result}")
            self.cluster.world.after(result.retry_ms / 1000 or 0.2, self.send)
            return
        if result.code is Code.NOT_FOUND and self.method == "AbortWfRun":
            return  # A restored cluster can lack the run. Any other would show as a run that never ends.
        if result.code not in (Code.OK, Code.ALREADY_EXISTS):
            raise Violation(f"{self.method} is answered {result}")
        if sent_as is not None:
            self.cluster.guarantees.answered((self.tenant, sent_as.text), result)
        if not self.is_answered:
            self.is_answered = True
            self.cluster.counts["answers"] += 1
            self.then(result)


class CallAttempt:
    """One attempt of a call, at one process and with a deadline."""

    def __init__(self, call: Call, server: Server) -> None:
        world = call.cluster.world
        self.call, self.server, self.process, self.is_over = call, server, server.running_process, False
        self.sent_as = call.client_id
        self.sent_at = world.now
        timeout = world.random.choice((0.1, 1.0, ANSWER_SECONDS_MAX))
        called = frontend.Call(call.method, call.tenant, "anonymous", call.client_id)
        self._abandon = server.submit(called, call.request, self._answered, timeout)
        self._gives_up_at = world.now + timeout
        world.after(0.05, self._check)

    def _answered(self, result: Result) -> None:
        """Runs in the server, and sends the result to the caller."""
        if not self.is_over:
            self.is_over = True
            self.call.cluster.world.after(0.001, partial(self.call.answered, self.sent_as, result))

    def _check(self) -> None:
        world = self.call.cluster.world
        if self.is_over:
            return
        if self.server.running_process != self.process:
            self.is_over = True
            self.call.send()
        elif world.now >= self._gives_up_at:
            self.is_over = True
            if world.now - self.sent_at >= ANSWER_SECONDS_MAX and self.server.is_awake:
                raise Violation(f"{self.server.name} does not answer {self.call.method}")
            self._abandon()
            self.call.send()
        else:
            world.after(0.05, self._check)


class Caller:
    """Starts one WfRun after the other, and reads each one back."""

    def __init__(self, cluster: "Nodes", pause: float) -> None:
        self.cluster, self._pause = cluster, pause

    def begin(self) -> None:
        if not self.cluster.is_faulty:
            return
        world, number = self.cluster.world, len(self.cluster.wf_runs) + 1
        id, wf_spec = f"run-{number}", world.random.choice(WF_SPECS)
        self.cluster.wf_runs.append(id)
        request = RunWfRequest(wf_spec_name=wf_spec, id=id)
        request.variables["n"].int = number
        call = Call(
            self.cluster, "RunWf", request, lambda _: self._started(id, number, wf_spec, call), world.chance(0.5)
        )
        call.send()
        world.after(world.between(0, 2) * self._pause, self.begin)

    def _started(self, id: str, number: int, wf_spec: str, call: Call) -> None:
        cluster, world = self.cluster, self.cluster.world
        cluster.guarantees.started[id] = number
        for _ in range(2):
            self._read(id)
        if wf_spec == ABORTED:
            world.after(world.between(0, 1) ** 2, abort_for(cluster, id).send)
        if wf_spec == WAITING:
            once = event_for(cluster, id)
            world.after(world.between(0, 0.2), once.send)
            world.after(world.between(0, 0.2), once.send)
        if call.once:
            world.after(world.between(0, 2.0), call.send)

    def _read(self, id: str) -> None:
        def then(server: str, found: Result) -> None:
            self.cluster.guarantees.read(server, id, found)
            self.cluster.counts["reads"] += 1

        self.cluster.read("GetWfRun", WfRunId(id=id), then)


class Worker:
    """Holds one stream to a running node, and reports through any node."""

    def __init__(self, cluster: "Nodes", name: str, home: "Node") -> None:
        self.cluster, self.name, self.home = cluster, name, home
        self.node = home
        self.process: Process | None = None
        self.stream: PollStream | None = None

    def run(self) -> None:
        """Opens the stream again whenever it is lost, and sometimes closes it on purpose."""
        world, services = self.cluster.world, self.node.services
        if services is None or services.process != self.process:
            self._reopen()
        elif self.cluster.is_faulty and world.chance(0.01):
            self._disconnect()
        world.after(0.1, self.run)

    def _reopen(self) -> None:
        self.stream = self.process = None
        candidates = [self.home] if self.home.services is not None else self.cluster.running()
        if not candidates:
            return
        self.node = self.cluster.world.random.choice(candidates)
        services = self.node.services
        assert services is not None
        self.process = services.process
        self.stream = stream = services.callers.polls.open(FIRST, self._wake)
        for _ in range(self.cluster.world.random.randint(1, 3)):
            self._ask(stream)

    def _disconnect(self) -> None:
        if self.stream is not None and self.node.is_awake:
            self.stream.close()
            self.stream = self.process = None
            self.cluster.counts["streams closed"] += 1

    # at the node

    def _ask(self, stream: PollStream) -> None:
        if stream is self.stream and self._is_node_running() and not stream.ended:
            request = PollTaskRequest(client_id=self.name)
            request.task_def_id.name = "add"
            stream.ask(request)

    def _is_node_running(self) -> bool:
        return self.node.services is not None and self.node.services.process == self.process

    def _wake(self) -> None:
        self.node.time.call_soon(self._write_all)

    def _write_all(self) -> None:
        stream = self.stream
        if stream is None or not self._is_node_running():
            return
        world, time = self.cluster.world, self.node.time
        while (delivery := stream.take()) is not None:
            if self.cluster.is_faulty and world.chance(0.02):
                stream.give_back(delivery)
                self._disconnect()
                self.cluster.counts["tasks given back"] += 1
                return
            self._execute(delivery, stream)
            time.after(world.random.choice((0.0, 0.001, 0.02)), partial(stream.written, delivery))
        if stream.ended:
            stream.close()
            self.stream = self.process = None

    # at the worker

    def _execute(self, delivery: Delivery, stream: PollStream) -> None:
        task = PollTaskResponse.FromString(delivery.response()).result
        run, guid = task.task_run_id.wf_run_id.id, task.task_run_id.task_guid
        self.cluster.guarantees.delivered((run, guid, task.attempt_number))
        self.cluster.counts["tasks"] += 1
        world = self.cluster.world
        seconds = world.random.choice((0.0, 0.002, 0.05))
        if self.cluster.is_faulty and world.chance(0.04):
            self.cluster.counts["slow tasks"] += 1
            seconds = world.between(1.0, 2.0) * TASK_TIMEOUT_SECONDS
        world.after(seconds, lambda: self._report(task))
        world.after(seconds * world.random.choice((0, 1)), lambda: self._ask(stream))

    def _report(self, task: ScheduledTask) -> None:
        world = self.cluster.world
        if self.cluster.is_faulty and world.chance(0.02):
            self.cluster.counts["reports lost"] += 1
            return
        fails = self.cluster.is_faulty and world.chance(0.05)
        report = ReportTaskRun(task_run_id=task.task_run_id, attempt_number=task.attempt_number)
        report.status = TASK_FAILED if fails else TASK_SUCCESS
        report.output.int = task.variables[0].value.int + 1
        Call(self.cluster, "ReportTask", report, lambda _: None).send()
