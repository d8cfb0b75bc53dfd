"""A seeded workload that creates every kind of object that is searched, and random queries about them."""

from collections.abc import Iterator
from contextlib import suppress
from random import Random
from typing import Any

from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp
from littlehorse.model import VariableType
from littlehorse.workflow import WorkflowThread

from konik.api.pb import calls_pb2, limits_pb2, retention_pb2
from konik.api.pb import enums_pb2 as enums
from konik.api.pb import incidents_pb2 as incidents
from konik.api.pb import metrics_pb2 as metrics
from konik.api.pb import overview_pb2 as overview
from konik.api.pb import queries_pb2 as queries
from konik.api.pb.event_requests_pb2 import (
    DeleteExternalEventDefRequest,
    PutCorrelatedEventRequest,
    PutExternalEventRequest,
    PutWorkflowEventDefRequest,
)
from konik.api.pb.export_rows_pb2 import ListRunRowsRequest
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.forms_pb2 import ListAnswersRequest, ListFormsRequest
from konik.api.pb.ids_pb2 import MetricWindowId, TaskDefId, WfRunId, WfSpecId
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest, RunWfRequest, ScheduleWfRequest, StopWfRunRequest
from konik.api.pb.step_times_pb2 import GetStepTimesRequest
from konik.api.pb.task_requests_pb2 import RegisterTaskWorkerRequest
from konik.api.pb.task_run_pb2 import LHTaskError
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest
from konik.api.pb.user_task_requests_pb2 import PutUserTaskDefRequest
from konik.statemachine.rejection import Code
from konik.statemachine.storage.encoding import set_timestamp
from konik.statemachine.topology import routes
from konik.testing.engine import Refused
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.splitting import Splitting
from tests.engine.workshop import Cluster, value

TASKS = ("charge", "ship")
ERRORS = ("row 1 is locked", "row 22 is locked", "the card was declined", "no route to the bank")
STATUSES = (enums.RUNNING, enums.COMPLETED, enums.ERROR, enums.HALTED)
MINUTE_MS = 60_000


def order(thread: WorkflowThread) -> None:
    thread.add_variable("customer", VariableType.STR).searchable()
    kind = thread.add_variable("kind", VariableType.INT).searchable()
    thread.add_variable("note", VariableType.STR)
    thread.execute("charge", retries=1)
    thread.throw_event("charged", 1)
    thread.do_if(kind.is_equal_to(0), lambda body: body.wait_for_event("paid"))
    thread.do_if(kind.is_equal_to(1), lambda body: body.assign_user_task("approval", user_group="sales"))
    thread.execute("ship")


def order_with_place(thread: WorkflowThread) -> None:
    order(thread)
    thread.add_variable("place", VariableType.STR).searchable()


def review(thread: WorkflowThread) -> None:
    thread.assign_user_task("approval", user_group="sales")


class Shop:
    """Sends the same commands to `single` and to both clusters in `several`.

    One of these has five partitions from the start. The other starts with one, and splits twice.
    """

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.single = Cluster()
        self.several = [Partitioned(5), Partitioned(1)]
        self.runs = list[str]()
        self._started_ms = self.single.now_ms
        for cluster in self._definers:
            for name in TASKS:
                cluster.put_task_def(name)
            for name in ("paid", "retired"):
                cluster.put_event_def(name)
            cluster.put_event_def("signed", correlated=CorrelatedEventConfig())
            cluster.call("PutWorkflowEventDef", PutWorkflowEventDefRequest(name="charged"))
            cluster.call("PutUserTaskDef", PutUserTaskDefRequest(name="approval"))
            for name in ("desk", "till"):
                cluster.call("PutLimit", limits_pb2.PutLimitRequest(name=name, settings={"concurrent": 1}))
            for name in ("order", "return"):
                cluster.put_workflow(order, name)
        self.wait(0)

    @property
    def _definers(self) -> list[Cluster]:
        return [self.single, *(cluster.partitions[0] for cluster in self.several)]

    def run(self, steps: int) -> None:
        """`order` gets a second version halfway through. The second split is unfinished at the end."""
        actions = (
            self._start,
            self._work,
            self._send_event,
            self._correlate,
            self._schedule,
            self._operate,
            self._idle,
        )
        self._start()
        self._send_event("retired")
        for key in "abcdefgh":
            override = limits_pb2.OverrideLimitRequest(name="desk", key=key, settings={"concurrent": 2})
            self.call("OverrideLimit", override)
        for step in range(steps):
            self.random.choices(actions, (6, 8, 2, 1, 1, 1, 4))[0]()
            if step == steps // 3:
                self._split(0, finish=True)
            elif step == steps // 2:
                for cluster in self._definers:
                    cluster.put_workflow(order_with_place, "order")
                self.wait(0)
        self.call("DeleteExternalEventDef", DeleteExternalEventDefRequest(id={"name": "retired"}))
        for worker in ("b", "a"):
            self.call(
                "RegisterTaskWorker", RegisterTaskWorkerRequest(task_worker_id=worker, task_def_id={"name": "ship"})
            )
        self._answer_forms()
        self._split(self.random.randrange(2), finish=False)
        for _ in range(5):
            self._start()

    def _answer_forms(self) -> None:
        """Runs of its own have the answers, so that the other forms stay open."""
        for cluster in self._definers:
            cluster.put_workflow(review, "review")
        self.wait(0)
        for number in range(4):
            self.call("RunWf", RunWfRequest(wf_spec_name="review", id=f"review-{number}"))
            listing = queries.ListUserTaskRunRequest(wf_run_id={"id": f"review-{number}"})
            (form,) = self.single.get("ListUserTaskRuns", listing, queries.UserTaskRunList).results
            self.call("CompleteUserTaskRun", CompleteUserTaskRunRequest(user_task_run_id=form.id, user_id="ada"))
            self.wait(0.05)

    def _split(self, parent: int, *, finish: bool) -> None:
        self.wait(0)
        growing = self.several[1].partitions
        splitting = Splitting(growing, parent)
        splitting.fork()
        if finish:
            splitting.finish()
        else:
            splitting.coordinate()
        now_ms = max(partition.now_ms for partition in growing)
        for partition in (self.single, *self.several[0].partitions, *growing):
            partition.now_ms = now_ms
        self.wait(0)

    def call(self, method: str, request: Message) -> None:
        route = routes.route(method, "default", "anonymous", None, request)
        homes = [self.single, *(cluster.owner(route.slot) for cluster in self.several)]
        targets = homes if route.reach is routes.Reach.SLOT else self._definers
        codes = {target.answer(method, request).code for target in targets}
        assert len(codes) == 1 and codes <= {Code.OK, Code.NOT_FOUND, Code.FAILED_PRECONDITION}, (method, codes)

    def wait(self, seconds: float) -> None:
        self.single.wait(seconds)
        self.single.settle()
        for cluster in self.several:
            cluster.wait(seconds)

    def _idle(self) -> None:
        self.wait(self.random.choice((0.001, 0.05, 3, 40)))

    def _start(self) -> None:
        choice = self.random.choice
        id = f"{choice(('run', 'run', 'other', 'r' * 40))}-{self.random.randrange(10**6)}"
        inputs = {"customer": choice("aabc"), "kind": choice((0, 1, 2, 2)), "note": choice("xy")}
        variables = {name: value(of) for name, of in inputs.items()}
        self.call("RunWf", RunWfRequest(wf_spec_name=choice(("order", "order", "return")), id=id, variables=variables))
        self.runs.append(id)

    def _work(self) -> None:
        """The oldest task of the single partition is also the oldest of the partition that has its run."""
        name = self.random.choice((*TASKS, "charge"))
        waiting = queries.CountTaskRunRequest(task_def_name=name, status=enums.TASK_SCHEDULED)
        if not self.single.get("CountTaskRun", waiting, queries.Count).value:
            return
        task = self.single.poll(name)
        assert task is not None
        homes = [cluster.home(task.task_run_id.wf_run_id.id) for cluster in self.several]
        for home in homes:
            assert home.poll(name) == task
        self.wait(self.random.choice((0.001, 0.007, 0.3)))
        failure = {"status": enums.TASK_FAILED, "error": LHTaskError(message=self.random.choice(ERRORS))}
        outcome = failure if self.random.random() < 0.4 else {}
        for home in (self.single, *homes):
            home.report(task, time=_at(home.now_ms), **outcome)

    def _send_event(self, name: str = "paid") -> None:
        run, guid = WfRunId(id=self.random.choice(self.runs)), f"event-{self.random.randrange(10**6)}"
        event = PutExternalEventRequest(wf_run_id=run, external_event_def_id={"name": name}, guid=guid)
        self.call("PutExternalEvent", event)

    def _correlate(self) -> None:
        key = f"key-{self.random.randrange(10**6)}"
        self.call("PutCorrelatedEvent", PutCorrelatedEventRequest(key=key, external_event_def_id={"name": "signed"}))

    def _schedule(self) -> None:
        id, name = f"schedule-{self.random.randrange(10**6)}", self.random.choice(("order", "return"))
        self.call("ScheduleWf", ScheduleWfRequest(id=id, wf_spec_name=name, cron_expression="0 0 1 6 *"))

    def _operate(self) -> None:
        run = WfRunId(id=self.random.choice(self.runs[1:] or ["none"]))
        if self.random.random() < 0.5:
            self.call("DeleteWfRun", DeleteWfRunRequest(id=run))
        else:
            self.call("StopWfRun", StopWfRunRequest(wf_run_id=run))
        self.wait(0)

    def requests(self) -> Iterator[tuple[str, Message]]:
        """Yields a random request for each merged query, and several for those that have many plans."""
        choice, some = self.random.choice, self._some
        name, task = choice(("order", "return")), choice(TASKS)
        spec = WfSpecId(name=name, revision=choice((0, 0, 1)))
        times = some(earliest_start=self._time(), latest_start=self._time(), chance=0.25)
        window = some(window_start=self._time(), window_end=self._time(), chance=0.25)
        for method in ("SearchWfRun", "ListRuns") * 2:
            yield method, self._search(name)
        yield "ListRunRows", ListRunRowsRequest(search=self._search(name), as_cells=True)
        for text in "AABB":  # Half of the requests are reversed, which FindRuns refuses.
            yield "FindRuns", overview.FindRunsRequest(text=text, **some(wf_spec_name=name))
        yield "SearchVariable", queries.SearchVariableRequest(wf_spec_name=name, var_name="customer", value=value("a"))
        status = some(status=choice((enums.TASK_SCHEDULED, enums.TASK_SUCCESS, enums.TASK_FAILED)))
        yield "SearchTaskRun", queries.SearchTaskRunRequest(task_def_name=task, **status, **times)
        yield "SearchNodeRun", queries.SearchNodeRunRequest(external_event_def={"name": "paid"}, **times)
        yield "SearchUserTaskRun", queries.SearchUserTaskRunRequest(user_group="sales", **times)
        yield "ListAnswers", ListAnswersRequest(format="CELLS")
        yield "ListForms", ListFormsRequest(**some(box="GROUPS", user_groups=["sales"], name="approval"))
        event = {"name": choice(("paid", "paid", "retired", "unknown"))}
        yield "SearchExternalEvent", queries.SearchExternalEventRequest(external_event_def_id=event, **times)
        thrown = {"name": choice(("charged", "charged", "unknown"))}
        yield "SearchWorkflowEvent", queries.SearchWorkflowEventRequest(workflow_event_def_id=thrown, **times)
        yield "SearchCorrelatedEvent", queries.SearchCorrelatedEventRequest(external_event_def_id={"name": "signed"})
        yield "SearchScheduledWfRun", queries.SearchScheduledWfRunRequest(wf_spec_name=name)
        yield "ListSchedules", overview.ListSchedulesRequest(**some(wf_spec_name=name))
        yield "CountNodeRun", queries.CountNodeRunRequest(**some(wf_spec_filter={"wf_spec_name": name}))
        yield "CountTaskRun", queries.CountTaskRunRequest(task_def_name=task, status=enums.TASK_SCHEDULED)
        yield "CountSteps", incidents.CountStepsRequest(wf_spec_id=spec)
        yield "GetStepTimes", GetStepTimesRequest(wf_spec_name=name)
        yield "GetTaskTimes", TaskDefId(name=choice((*TASKS, "unknown")))
        yield "ListTaskQueues", overview.ListTaskQueuesRequest()
        for state in "QUEUED", "RUNNING":
            yield "ListCalls", calls_pb2.ListCallsRequest(state=state, **some(queues={"task": task}))
        yield "ListLimits", limits_pb2.ListLimitsRequest()
        yield "ListLimitKeys", limits_pb2.ListLimitKeysRequest(name="desk")
        shorter = {"wf_spec_name": name, "retention": {"seconds": 60}}
        yield "ListRetentionChanges", retention_pb2.ListRetentionChangesRequest(operation=shorter)
        yield "ListIncidents", incidents.ListIncidentsRequest(**some(wf_spec_name=name))
        with suppress(IndexError, Refused):
            open = choice(
                self.single.get("ListIncidents", incidents.ListIncidentsRequest(), incidents.IncidentList).results
            )
            yield "ListIncidentRuns", incidents.ListIncidentRunsRequest(wf_spec_name=open.wf_spec_name, id=open.id)
        yield "CountRecentRuns", overview.CountRecentRunsRequest(**some(wf_spec_name=name))
        yield "ListWfMetrics", metrics.ListWfMetricsRequest(**some(wf_spec=spec), **window)
        yield "ListTaskMetrics", metrics.ListTaskMetricsRequest(**some(task_def={"name": task}), **window)
        yield "GetMetricWindow", MetricWindowId(wf_spec_id=spec, window_start=self._time(MINUTE_MS))
        latest = some(latest_only=True)
        yield "SearchWfMetricWindow", metrics.SearchWfMetricWindowRequest(wf_spec_name=name, **latest, **times)
        period, length = some(window_start=self._time()), choice((enums.MINUTES_5, enums.HOURS_2))
        sums = metrics.TaskDefMetricsQueryRequest(window_type=length, **some(task_def_name=task), **period)
        yield "GetTaskDefMetricsWindow", sums
        yield (
            "GetWfSpecMetricsWindow",
            metrics.WfSpecMetricsQueryRequest(wf_spec_id=spec, window_length=length, **period),
        )

    def _search(self, name: str) -> queries.SearchWfRunRequest:
        choice = self.random.choice
        criteria = self._some(
            status=choice(STATUSES),
            statuses=self.random.sample(STATUSES, 2),
            id_prefix=choice(("r", "run-", "other")),
            earliest_start=self._time(),
            roots_only=True,
            chance=0.15,
        )
        if self.random.random() < 0.2:
            return queries.SearchWfRunRequest(**criteria)
        wanted = self._some(customer=choice("ab"), kind=choice((0, 2))) | self._some(note="x", chance=0.2)
        filters = [queries.VariableMatch(var_name=variable, value=value(of)) for variable, of in wanted.items()]
        return queries.SearchWfRunRequest(wf_spec_name=name, variable_filters=filters, **criteria)

    def _some(self, chance: float = 0.6, **fields: Any) -> dict[str, Any]:
        return {name: of for name, of in fields.items() if self.random.random() < chance}

    def _time(self, unit_ms: int = 1) -> Timestamp:
        ms = self.random.randint(self._started_ms, self.single.now_ms)
        return _at(ms - ms % unit_ms)


def _at(ms: int) -> Timestamp:
    timestamp = Timestamp()
    set_timestamp(timestamp, ms)
    return timestamp
