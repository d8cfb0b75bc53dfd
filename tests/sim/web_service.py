"""A web service as the cluster's caller: it starts runs with policies and sends them requests, and repeats every call.

Each run ends after three requests. A request that was handled twice would end it early, and one that was answered
twice would show the same number again.
"""

from functools import partial

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import SearchWfRunRequest
from konik.api.pb.runs_pb2 import PutRequestRequest
from konik.api.pb.wf_run_pb2 import ThreadRun, WfRun
from konik.sdk import Request, interrupt, wait_until, workflow
from konik.statemachine.rejection import Code
from tests.sim.clients import Call
from tests.sim.guarantees import found, query
from tests.sim.nodes import START_SECONDS_MAX, Nodes
from tests.sim.python_workload import add, without_backoff
from tests.sim.world import Violation

REQUESTS = 3

take_number = Request("take-number", int, reply=int)


@workflow
def counter(first: int) -> int:
    taken = 0

    @interrupt(take_number)
    def on_take(zero: int) -> int:
        nonlocal taken
        one = add(zero)
        taken += one
        return first + taken

    add(first)  # A replaced run leaves this task behind, and its report may come late.
    wait_until(lambda: taken == REQUESTS)
    return first + taken


class Order:
    """The calls for one run."""

    def __init__(self, cluster, number):
        self.cluster, self.first = cluster, 10 * number
        self.kind = ("use", "replace", "generated")[number % 3]
        self.id = None if self.kind == "generated" else f"shop/order_{number}"
        self.start_times = set()
        self.requests = {}
        """The id of each acknowledged request, by its guid."""
        self.open = 0

    def begin(self):
        if self.kind == "use":  # Three callers race without a request id, and only the policy keeps them apart.
            for _ in range(3):
                self._call("RunWf", self._start("use", self.first), self._on_started, once=False)
        elif self.kind == "replace":
            self._call("RunWf", self._start("replace", -1), self._on_predecessor)
        else:
            self._call("RunWf", counter.request(self.first), self._on_started)

    def _start(self, if_exists, first):
        return counter.options(id=self.id, if_exists=if_exists).request(first)

    def _call(self, method, request, then, once=True):
        """Sends the request, and sends it again after its answer, as a caller does whose answer was lost."""
        world = self.cluster.world

        def answered(result):
            self.open -= 1
            if result.code is not Code.OK:
                raise Violation(f"{method} for {self.id} is answered {result}")
            then(result)
            world.after(world.between(0, 0.5), call.send)

        self.open += 1
        call = Call(self.cluster, method, request, answered, once=once)
        world.after(world.between(0, 0.05), call.send)

    def _on_predecessor(self, _):
        self._call("RunWf", self._start("replace", self.first), self._on_started)

    def _on_started(self, result):
        run, is_first = WfRun.FromString(result.body), not self.start_times
        self.id = run.id.id
        self.start_times.add(run.start_time.ToMilliseconds())
        for number in range(REQUESTS if is_first else 0):
            request = PutRequestRequest(wf_run_id=run.id, guid=None if number else "chosen", content={"int": 0})
            request.external_event_def_id.name = take_number.name
            self._call("PutRequest", request, self._on_accepted, once=number != 0)

    def _on_accepted(self, result):
        id = ExternalEvent.FromString(result.body).id
        self.requests[id.guid] = id

    def is_done(self, machine):
        return not self.open and query(machine, "AwaitWfRun", WfRunId(id=self.id)).code is Code.OK

    def check(self, machine):
        run = WfRun.FromString(query(machine, "AwaitWfRun", WfRunId(id=self.id)).body)
        handlers = (ThreadRun.FromString(query(machine, "AwaitReply", id).body) for id in self.requests.values())
        seen = (
            run.status,
            run.generation,
            {run.start_time.ToMilliseconds()},
            run.greatest_threadrun_number,
            sorted(handler.output.int for handler in handlers),
        )
        replies = list(range(self.first + 1, self.first + REQUESTS + 1))
        expected = COMPLETED, int(self.kind == "replace"), self.start_times, REQUESTS, replies
        if seen != expected:
            raise Violation(f"{self.id} ({self.kind}) has {seen} instead of {expected}")


class WebService(Nodes):
    """A cluster with the usual faults, whose runs are those of `Order`."""

    def __init__(self, *args):
        super().__init__(*args)
        self.orders = []
        self._callers = []

    def _define(self):
        super()._define()
        event = PutExternalEventDefRequest(name=take_number.name, content_type=counter.compiled.events[0].content_type)
        for method, request in (("PutExternalEventDef", event), ("PutWfSpec", without_backoff(counter))):
            answers = []
            Call(self, method, request, answers.append).send()
            self._until(partial(bool, answers), START_SECONDS_MAX, lambda: "the workflow could not be defined")

    def _start_faults(self):
        super()._start_faults()
        self._order()

    def _order(self):
        if self.is_faulty:
            self.orders.append(Order(self, len(self.orders)))
            self.orders[-1].begin()
            self.world.after(self.world.between(0, 0.6), self._order)

    def _is_done(self):
        if not super()._is_done():
            return False
        machine = max(self.running(), key=lambda node: node.services.applier.applied).services.machine
        return all(order.is_done(machine) for order in self.orders)

    def _unfinished(self):
        return f"open calls: {[(order.id, order.open) for order in self.orders]}; {super()._unfinished()}"

    def _run_round(self, seconds, steps):
        super()._run_round(seconds, steps)
        machine = self.nodes[0].services.machine  # All nodes have the same state now.
        for order in self.orders:
            order.check(machine)
        runs = found(machine, SearchWfRunRequest(wf_spec_name=counter.name))
        if runs != {order.id for order in self.orders}:
            raise Violation(f"{len(self.orders)} orders have started the runs {sorted(runs)}")
