"""A cluster with one of everything, and requests that it accepts, for every method."""

from dataclasses import dataclass
from functools import cache

from konik.api.pb.changes_pb2 import Subscription
from konik.api.pb.incidents_pb2 import IncidentList
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.queries_pb2 import UserTaskRunIdList, UserTaskRunList
from konik.api.pb.requesters_pb2 import OwnRun, StartForm
from konik.sdk import Assignment, Request, ask, interrupt, started_by, task, workflow
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_workflows
from konik.statemachine.registry import METHODS, MethodKind
from konik.testing import guests
from konik.testing.client import EngineClient
from tests.engine.python import specs
from tests.engine.workshop import Cluster

INT, STR, JSON_OBJ, JSON_ARR = ({"primitive_type": name} for name in ("INT", "STR", "JSON_OBJ", "JSON_ARR"))
POINT = {"struct_def_id": {"name": "point", "version": -1}}
SCHEMA = {"fields": {"x": {"field_type": INT, "default_value": {"int": 0}}}}
ARRAY = {"array": {"items": [{"int": 1}], "element_type": INT}}
MAP = {"map": {"entries": [{"key": {"int": 0}, "value": {"int": 1}}], "map_type": {"key_type": INT, "value_type": INT}}}
STRUCT = {"struct": {**POINT, "struct": {"fields": {"x": {"value": {"int": 1}}}}}}

WEBHOOK = {
    "name": "bank",
    "signature": "github",
    "routes": [{"event": "settled", "when": [{"path": "type", "json": "1"}], "key": "id", "content": "data"}],
}

VARIABLES = {
    "array": ({"inline_array_def": {"array_type": INT}}, ARRAY),
    "bytes": ({"primitive_type": "BYTES"}, {"bytes": b"b"}),
    "document": (JSON_OBJ, {"json_obj": '{"a":[1]}'}),
    "list": (JSON_ARR, {"json_arr": "[1]"}),
    "map": ({"inline_map_def": MAP["map"]["map_type"]}, MAP),
    "n": (INT, {"int": 1}),
    "point": (POINT, STRUCT),
    "text": (STR, {"str": "1"}),
}
"""The type and the default of each variable of `builder`."""

RUN, PYTHON_RUN, SCHEDULE = {"id": "run"}, {"id": "python-run"}, {"id": "schedule"}
ZONE = {"name": "zone", "version": "1", "transitions": [5], "offsets": [0, 60]}
SETTINGS = {"concurrent": 1, "rate": {"count": 1, "period_ms": 1, "burst": 1}}
ACLS = {"acls": [{"resources": ["ACL_TASK"], "allowed_actions": ["READ"], "prefix": "p"}]}


def request(method, **fields):
    return METHODS[method].request(**fields)


def literal(**value):
    return {"literal_value": value}


def variable(name, **more):
    return {"variable_name": name, **more}


def declared(name, type_def, default=None, **more):
    return {"var_def": {"name": name, "type_def": type_def, "default_value": default}, **more}


def assignment(name, value):
    return {"lhs_name": name, "operation": "ASSIGN", "rhs_assignment": value}


def mutating(*mutations):
    return {"nop": {}, "outgoing_edges": [{"variable_mutations": mutations}]}


def thread(*nodes, **more):
    """Each node leads to the next one."""
    made = {}
    for number, node in enumerate([{"entrypoint": {}}, *nodes]):
        (edge,) = node.get("outgoing_edges", [{}])
        made[f"{number}-node"] = {**node, "outgoing_edges": [{"sink_node_name": f"{number + 1}-node", **edge}]}
    return {"nodes": made | {f"{len(made)}-node": {"exit": {}}}, **more}


def builder(*nodes, name="new", threads=None, variables=()):
    own = [declared(key, *each, searchable=True, access_level="PRIVATE_VAR") for key, each in VARIABLES.items()]
    main = thread(*nodes, variable_defs=[*own, *variables])
    return PutWfSpecRequest(name=name, entrypoint_thread_name="main", thread_specs={"main": main, **(threads or {})})


ONE = literal(int=1)
TASK = {"task": {"task_def_id": {"name": "work"}, "variables": [ONE]}}
FORM = {"user_task": {"user_task_def_name": "form", "user_group": literal(str="staff")}}
WAIT = {"external_event": {"external_event_def_id": {"name": "paid"}}}
CHILD = {"child": thread(variable_defs=[declared("given", INT), declared("INPUT", INT)])}


def _builder_specs():
    handler = {"handler_spec_name": "child", "specific_failure": "lost"}
    start = {"thread_spec_name": "child", "variables": {"given": ONE}}
    reminder = {"task": {**TASK, "mutations": [assignment("n", ONE)]}, "delay_seconds": ONE}
    waits = {"threads": {"threads": [{"thread_run_number": ONE}]}, "per_thread_failure_handlers": [handler]}
    path = {"path": [{"key": "a"}]}
    indexed = declared("indexed", JSON_OBJ, {"json_obj": '{"a":1}'}, json_indexes=[{"field_path": "$.a"}])
    for name, (_, default) in VARIABLES.items():
        yield builder(mutating(assignment(name, {"literal_value": default})))
    yield builder(mutating(assignment("n", variable("document", json_path="$.a[0]"))), variables=[indexed])
    yield builder(mutating({**assignment("document", ONE), "lhs_json_path": "$.b"}))
    yield builder(mutating(assignment("list", variable("document", lh_path=path))))
    yield builder(mutating(assignment("text", {"format_string": {"format": literal(str="{0}"), "args": [ONE]}})))
    yield builder(mutating(assignment("map", {"map_builder": {"entries": [{"key": ONE, "value": ONE}]}})))
    point = {"struct_builder": {**POINT, "value": {"fields": {"x": {"simple_value": ONE}}}}}
    yield builder(mutating(assignment("point", point)))
    yield builder({**TASK, "failure_handlers": [handler]}, threads=CHILD)
    yield builder({"user_task": {**FORM["user_task"], "actions": [reminder]}})
    yield builder({"start_thread": start}, {"wait_for_threads": waits}, threads=CHILD)
    yield builder({"start_multiple_threads": {**start, "iterable": variable("list")}}, threads=CHILD)
    yield builder({"run_child_wf": {"wf_spec_name": "wf", "inputs": {"n": ONE}}})
    spec = builder(WAIT, threads={"handler": thread()})
    spec.thread_specs["main"].interrupt_defs.add(external_event_def_id={"name": "moved"}, handler_spec_name="handler")
    yield spec


def python(*main, name="new", **more):
    return specs.Spec(list(main), name=name, **more).request()


def _python_spec():
    task = specs.task("work", 1, {"non_retryable": ["ValueError"]}, catch={"ValueError": "node-1"})
    spec = python(specs.branches("side"), task, threads={"side": []}, inputs=("order",))
    spec.input_index.fields.add(path="order.id", keys=["id"])
    spec.sources.add(name="new", file="flow.py", text="def new(): ...")
    return spec


def _definitions():
    yield "PutStructDef", {"name": "point", "struct_def": SCHEMA}
    yield "PutTaskDef", {"name": "work", "input_vars": [{"name": "n", "type_def": INT}]}
    yield "PutUserTaskDef", {"name": "form", "fields": [{"name": "answer", "type": "STR"}]}
    yield "PutExternalEventDef", {"name": "paid", "correlated_event_config": {}}
    yield "PutWorkflowEventDef", {"name": "told"}
    yield "PutLimit", {"name": "lock", "settings": SETTINGS}
    yield "PutExternalEventDef", {"name": "settled", "correlated_event_config": {"queue_limit": 1}}
    yield "PutWebhook", WEBHOOK
    yield "PutSubscription", {"name": "feed"}


_AMEND = Request("amend", str, by_starter=True)


@dataclass
class Reason:
    text: str


@workflow(name="requested")
def _requested(text: str) -> None:
    @interrupt(_AMEND)
    def on_amend(text: str) -> None:
        pass

    ask(Reason, user=started_by())


@task
def _mail(form: Assignment) -> None: ...


@workflow(name="inviting")
def _inviting() -> None:
    ask(Reason, guest="ada@example.com", notify=_mail)


@task(name="count")
def _count() -> int:
    return 1


@workflow(name="counting")
def _counting() -> int:
    return _count()


@cache
def world():
    """Returns the cluster, and a list of methods with requests. Do not change either."""
    cluster = Cluster()

    def call(method, response=None, **fields):
        return cluster.call(method, request(method, **fields), response)

    for method, fields in _definitions():
        call(method, **fields)
        call(method, **fields | {"name": "unused"})
    feed = call("PutSubscription", Subscription, name="feed").id
    cluster.put_event_def("moved")
    cluster.put_event_def("ask")
    for name, node in [("wf", TASK), ("forms", FORM), ("waiting", WAIT), ("unused", WAIT)]:
        cluster.call("PutWfSpec", builder(node, name=name))
    spec = python(specs.task("work", 1), name="python", handler="side", threads={"side": []}, inputs=("k",))
    spec.thread_specs["main"].interrupt_defs.add(
        external_event_def_id={"name": "ask"}, handler_spec_name="side", replies=True
    )
    cluster.call("PutWfSpec", spec)
    cluster.start("failed", "python")
    cluster.fail_task("work")
    holding = python(specs.task("work", 1), name="holding")
    holding.retention_policy.seconds_holding_failures = 3_600
    cluster.call("PutWfSpec", holding)
    cluster.call("PutWfSpec", python(specs.task("work", 1, shielded=True, compensates=True), name="undoing"))
    for name in ("holding", "undoing"):
        cluster.start(name, name)
        cluster.fail_task("work")
    lost = _lost_result(cluster)
    for id, name in [("python-run", "python"), ("run", "wf"), ("form", "forms"), ("waiter", "waiting")]:
        cluster.start(id, name)
    polled = [cluster.poll("work") for _ in range(2)]
    tasks = [each.task_run_id for each in polled]
    cluster.call("PutWfSpec", builder(WAIT, WAIT, name="waiting"))
    way = {"main": {"new_thread_name": "main", "node_migrations": {"1-node": {"new_node_name": "2-node"}}}}
    plan = {"name": "plan", "old_wfSpec": {"name": "waiting"}, "revision": 1, "thread_migrations": way}
    call("PutWorkflowMigrationPlan", **plan)
    schedule = {"wf_spec_name": "waiting", "cron_expression": "* * * * *", "options": {"time_zone": ZONE}}
    call("ScheduleWf", **schedule, **SCHEDULE)
    period = {"earliest_start": {"seconds": 1}, "latest_start": {"seconds": 2}, "wf_run_status": "ERROR"}
    call("CreateBulkJob", id="job", bulk_delete_wf_run={"wf_spec_name": "unused", **period})
    call("PutPrincipal", id="ada", global_acls=ACLS)
    call("PutTenant", id="acme")
    call("PutQuota", tenant={"id": "acme"}, write_requests_per_second=5)
    of_guest = _guest_examples(cluster)
    of_requester = _requester_examples(cluster)
    cluster.wait(1)
    search = request("SearchUserTaskRun", user_task_def_name="form")
    form = {
        "user_task_run_id": cluster.get("SearchUserTaskRun", search, UserTaskRunIdList).results[0],
        "user_id": "ada",
    }
    call("PutUserTaskRunComment", **form, comment="first")
    incident = cluster.get("ListIncidents", request("ListIncidents", wf_spec_name="python"), IncidentList).results[0]

    values = {name: default for name, (_, default) in VARIABLES.items()}
    paid, answers = {"external_event_def_id": {"name": "paid"}}, {"results": {"answer": {"str": "yes"}}}
    steps = {"main": {"new_thread_spec_name": "main", "node_migrations": way["main"]["node_migrations"]}}
    new_values = {"main": {"var_assignment_by_var_name": {"n": ONE}}}
    examples = [(method, fields | {"name": "new"}) for method, fields in _definitions()]
    examples += [
        (f"Delete{kind}", {"id": {"name": "unused"}})
        for kind in ("StructDef", "TaskDef", "UserTaskDef", "ExternalEventDef", "WorkflowEventDef", "WfSpec")
    ]
    examples += of_requester + of_guest
    listed = {"id": RUN, "instance": "0"}
    examples += [(f"{verb}Schedule", SCHEDULE) for verb in ("Pause", "Resume", "Trigger")]
    examples += [(f"{verb}WfRun", {"wf_run_id": PYTHON_RUN}) for verb in ("Stop", "Resume", "Abort", "Terminate")]
    examples += [("RunWf", {"wf_spec_name": "wf", "variables": {name: each}}) for name, each in values.items()]
    examples += [
        ("RunWf", {"wf_spec_name": "python", "variables": {"k": {"int": 1}}, "event_def_id": {"name": "moved"}}),
        ("ScheduleWf", {**schedule, "id": "new", "variables": {"n": {"int": 1}}}),
        ("BackfillSchedule", {"id": SCHEDULE, "start": {"seconds": 1}}),
        ("CancelBackfill", SCHEDULE),
        ("EditSchedule", {"id": SCHEDULE, "paths": ["cron_expression"], "cron_expression": "0 9 * * *"}),
        ("RefreshTimeZone", {"id": SCHEDULE, "time_zone": ZONE}),
        ("DeleteScheduledWfRun", {"id": SCHEDULE}),
        ("DeleteWfRun", {"id": RUN}),
        ("RescueThreadRun", {"wf_run_id": {"id": "failed"}}),
        ("RepairWfRun", {"wf_run_id": PYTHON_RUN, "action": {"assign": {"variables": {"n": {"int": 2}}}}}),
        ("RepairWfRun", {"wf_run_id": PYTHON_RUN, "action": {"rewind": {"step": "work"}}}),
        ("RepairWfRun", {"wf_run_id": PYTHON_RUN, "action": {"migrate": {"wf_spec_id": {"name": "python"}}}}),
        ("FailWfRun", {"wf_run_id": {"id": "holding"}}),
        ("EraseWfRun", {"wf_run_id": {"id": "failed"}}),
        ("RetryCompensations", {"wf_run_id": {"id": "undoing"}}),
        ("ResolveIncident", {"wf_spec_name": "python", "id": incident.id, "action": "ABORT"}),
        ("ResolveIncident", {"queues": {"task": "work"}, "action": "MOVE", "to_queue": "other"}),
        ("PauseQueues", {"queues": {"task": "work"}}),
        *(
            ("ResolveIncident", {"wf_spec_name": "python", "id": incident.id, "action": "REPAIR", "repair": repair})
            for repair in (
                {"migrate": {"wf_spec_id": {"name": "python"}}},
                {"assign": {"variables": {"n": {"int": 1}}}},
                {"rewind": {"step": "work"}},
            )
        ),
        ("ReportTask", {"task_run_id": tasks[1], "status": "TASK_SUCCESS"}),
        ("ReportTask", {"task_run_id": tasks[0], "status": "TASK_FAILED", "error": {"message": "m", "text": "t"}}),
        ("ReportTask", {"task_run_id": tasks[0], "status": "TASK_EXCEPTION", "exception": {"name": "lost"}}),
        (
            "CompleteTask",
            {"report": {"task_run_id": tasks[1], "status": "TASK_SUCCESS"}, "signature": polled[1].signature},
        ),
        ("PutCheckpoint", {"task_run_id": tasks[1]}),
        ("SupplyResult", {"task_run_id": lost, "result": {"int": 1}}),
        ("RenewLease", {"task_run_id": tasks[1]}),
        ("ConvertCall", {"task_run_id": tasks[1]}),
        ("ConvertReport", {"task_run_id": tasks[1], "name": "work"}),
        ("ListCallFiles", {"task_run_id": tasks[1], "name": "work"}),
        ("AcquireTaskPermit", {"id": {"task_run_id": tasks[1], "number": 1}, "limit": "unused"}),
        ("ReleaseTaskPermit", {"id": {"task_run_id": tasks[1], "number": 1}}),
        ("RegisterTaskWorker", {"task_worker_id": "worker", "task_def_id": {"name": "work"}}),
        ("PutExternalEvent", {"wf_run_id": {"id": "waiter"}, **paid}),
        ("PutCorrelatedEvent", {"key": "key", **paid}),
        ("PutTaskOwners", {"origins": [{"name": "work", "project": "shop", "module": "tasks"}]}),
        ("PutWorkflowOwners", {"origins": [{"name": "python", "project": "shop", "module": "flows"}]}),
        ("PutWebhook", WEBHOOK | {"name": "new"}),
        ("DeliverWebhook", {"name": "bank", "id": "1", "body": b'{"type": 1, "id": 1}', "github_event": "push"}),
        ("DeleteWebhook", {"name": "bank", "event": "settled"}),
        ("DeleteCorrelatedEvent", {"id": {"key": "key", **paid}}),
        ("PutRequest", {"wf_run_id": PYTHON_RUN, "external_event_def_id": {"name": "ask"}}),
        ("CheckEvent", paid),
        ("ConvertEvent", paid),
        ("ConvertInputs", {"wf_spec_name": "python"}),
        ("GetOutcome", {"wf_run_id": PYTHON_RUN}),
        ("ListSchemas", {}),
        ("GetUnchangedDefinition", {"wf_spec": _python_spec()}),
        ("FindRuns", {"text": "a"}),
        ("GetWorkflowSchema", {"name": "python"}),
        ("AssignUserTaskRun", form),
        ("GetForm", form),
        ("ConvertAnswer", {"user_task_run_id": form["user_task_run_id"], "name": "form"}),
        ("CompleteUserTaskRun", form | answers),
        ("SaveUserTaskRunProgress", form | answers),
        ("CancelUserTaskRun", {"user_task_run_id": form["user_task_run_id"]}),
        ("PutUserTaskRunComment", form | {"comment": "second"}),
        ("EditUserTaskRunComment", form | {"comment": "edited", "user_comment_id": 1}),
        ("DeleteUserTaskRunComment", form | {"user_comment_id": 1}),
        ("PutWorkflowMigrationPlan", plan | {"name": "new"}),
        ("DeleteWorkflowMigrationPlan", {"id": {"name": "plan"}}),
        (
            "ApplyWorkflowMigrationPlan",
            {"id": {"name": "plan"}, "wfRun_id": {"id": "waiter"}, "migration_vars_by_thread": new_values},
        ),
        (
            "MigrateWfSpec",
            {"old_wf_spec": {"name": "waiting"}, "migration": {"new_revision": 1, "thread_spec_migrations": steps}},
        ),
        ("CreateBulkJob", {"bulk_delete_wf_run": {"wf_spec_name": "wf", **period}}),
        ("MigrateWfRuns", {"migrate": {"wf_spec_id": {"name": "python"}}}),
        ("PutStandaloneTask", {"task": {"task_def_id": {"name": "work"}}, "inputs": [{"name": "n", "type_def": INT}]}),
        ("PutRetention", {"wf_spec_name": "python", "retention": {}}),
        ("PutSwitchRule", {"wf_spec_id": {"name": "python"}}),
        ("ControlWfRuns", {"action": "PAUSE", "selections": [{"wf_spec_name": "wf", "runs": [listed]}]}),
        ("CancelBulkJob", {"id": "job"}),
        ("DeleteBulkJob", {"id": {"id": "job"}}),
        ("PutLimit", {"name": "new", "settings": SETTINGS}),
        ("OverrideLimit", {"name": "unused", "key": "acme", "settings": SETTINGS}),
        ("DeleteLimit", {"name": "unused"}),
        ("PutSubscription", {"name": "new", "kinds": ["CHANGE_WF_RUN"], "workflows": ["a"], "statuses": ["ERROR"]}),
        ("DeleteSubscription", {"name": "unused"}),
        ("AwaitChanges", {"name": "feed", "id": feed, "after": {"end_slot": 4096}}),
        ("AcknowledgeChanges", {"name": "feed", "id": feed, "cursor": {"end_slot": 4096}}),
        ("PutPrincipal", {"id": "new", "per_tenant_acls": {"acme": ACLS}}),
        ("DeletePrincipal", {"id": {"id": "ada"}}),
        ("PutTenant", {"id": "new"}),
        ("PutQuota", {"tenant": {"id": "acme"}, "write_requests_per_second": 9}),
        ("DeleteQuota", {"id": {"tenant": {"id": "acme"}}}),
        ("SearchWfRun", {"wf_spec_name": "wf", "variable_filters": [{"var_name": "text", "value": {"str": "1"}}]}),
        ("SearchVariable", {"wf_spec_name": "wf", "var_name": "text", "value": {"str": "1"}}),
        ("ValidateStructDefEvolution", {"struct_def_id": {"name": "point"}, "struct_def": SCHEMA}),
    ]
    made = [(method, request(method, **fields)) for method, fields in examples]
    made += [("PutWfSpec", spec) for spec in (*_builder_specs(), _python_spec())]
    made += [(name, _plain_query(method)) for name, method in METHODS.items() if method.kind is MethodKind.QUERY]
    return cluster, made


def _lost_result(cluster):
    """Returns the id of a call at which a run is held."""
    run_blocking(register_workflows(EngineClient(cluster), [_counting.compiled], is_deploy=True))
    cluster.start("counting", "counting")
    id = cluster.poll(_count.name).task_run_id
    lost = {"status": "TASK_OUTPUT_SERDE_ERROR", "error": {"is_result_lost": True}}
    cluster.call("ReportTask", request("ReportTask", task_run_id=id, **lost))
    return id


def _requester_examples(cluster):
    """Gives the caller a name, which has the permissions of `anonymous`, and a run with a form."""
    cluster.principal = "rita"
    run_blocking(register_workflows(EngineClient(cluster), [_requested.compiled], is_deploy=True))
    named = {"wf_spec_name": "requested"}
    started, unused = (
        {**named, "id": cluster.get("GetStartForm", request("GetStartForm", **named, key=key), StartForm).id}
        for key in "ab"
    )
    cluster.call("StartOwnRun", request("StartOwnRun", **started, inputs={"text": {"str": "1"}}))
    form = cluster.get("GetOwnRun", started["id"], OwnRun).forms[0].user_task_run
    answer = {"id": form.id, "scheduled_time": form.scheduled_time, "results": {"text": {"str": "1"}}}
    return [
        ("StartOwnRun", {**unused, "inputs": {"text": {"str": "1"}}}),
        ("SendOwnRequest", {**started, "name": _AMEND.name, "content": {"str": "1"}}),
        ("AnswerOwnForm", {**named, **answer}),
    ]


def _guest_examples(cluster):
    guests.provide_public_url(cluster, _inviting.compiled.request)
    run_blocking(register_workflows(EngineClient(cluster), [_inviting.compiled], is_deploy=True))
    cluster.start("inviting", "inviting")
    [form] = cluster.get(
        "ListUserTaskRuns", request("ListUserTaskRuns", wf_run_id={"id": "inviting"}), UserTaskRunList
    ).results
    sent = {"grant": guests.current_grant(cluster, form), "results": {"text": {"str": "1"}}}
    return [(method, sent) for method in ("SaveGuestForm", "AnswerGuestForm", "ChargeGuestUpload")]


def _plain_query(method):
    """Names the workflow, the task or the run, wherever the query has a field for one."""
    known = {"wf_spec_name": "wf", "task_def_name": "work", "wf_run_id": RUN, "wf_spec_id": {"name": "wf"}}
    fields = method.request.DESCRIPTOR.fields_by_name
    return method.request(**{name: each for name, each in known.items() if name in fields})
