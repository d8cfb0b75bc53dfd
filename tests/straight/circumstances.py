"""What can happen around a run, and the cases that show it. Each guard of the straight path needs one."""

from copy import deepcopy
from functools import partial
from unittest.mock import patch

from konik.api.pb.enums_pb2 import TASK_FAILED, TASK_PENDING, TASK_RUNNING
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.standalone_pb2 import TaskOptions
from konik.sdk import Workflow, task, workflow
from konik.sdk.language.attempts import run_blocking
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.limits.names import TASK_OPTIONS, TASK_PREFIX
from konik.statemachine.registry import METHODS
from konik.statemachine.storage import keys
from konik.statemachine.topology import routing, slots
from konik.testing.engine import NODE, NONCE
from tests.earlier_versions import sdk_of_any_version
from tests.engine.partitions.splitting import Splitting
from tests.engine.workers import fleet
from tests.straight import programs
from tests.straight.cases import Case, When

UNREGISTERED, UNSTARTED, QUEUED, RUNNING, FINISHED = When
JOB, PYTHON, BUILT = ["job"], ["sequence"], ["built-sequence"]
BASIC = JOB + PYTHON + BUILT
CONCURRENT = ["branches", "race", "race-won-at-once", "failing-branch"]
LIMITED = ["pooled-job", "keyed-calls", "several-limits", "limited-branches"]

CASES: list[Case] = []


def at(*points, of=BASIC, name=None):
    """Adds a case for each of these points and programs."""

    def add(circumstance):
        CASES.extend(Case(each, name or circumstance.__name__, when, circumstance) for when in points for each in of)
        return circumstance

    return add


@at(UNSTARTED, of=programs.PROGRAMS)
def waiting_worker(site):
    site.poll()


# Clusters


@at(UNREGISTERED)
def tenant(site):
    site.call("PutTenant", id="shop")
    site.engine.tenant = "shop"


@at(UNSTARTED)
def principal(site):
    """With TLS, a certificate names the caller."""
    acls = {"acls": [{"resources": ["ACL_ALL_RESOURCES"], "allowed_actions": ["ALL_ACTIONS"]}]}
    site.call("PutPrincipal", id="app", per_tenant_acls={"default": acls})
    site.engine.principal = "app"


@at(UNSTARTED, of=[*BASIC, "waiting", "parent", *LIMITED])
def partitions(site):
    site.call("konik.InitialisePartition", partition=0, table=routing.even([[], [NODE]]))
    is_own = partial(routing.owns, site.engine.view)
    site.edits["RunWf"] = {"id": next(x for x in "abcdefgh" if is_own(slots.of_wf_run("default", WfRunId(id=x))))}


@at(RUNNING)
def split(site):
    site.call("konik.InitialisePartition", partition=0, table=routing.even([[]]))
    Splitting([site.engine])


@at(UNREGISTERED, of=[*BASIC, "named-queues"])
def upgrade(site):
    """Leaves a finished, a running and a queued call of a version without the straight path."""
    earlier = version.STRAIGHT_PATH.version - 1
    site.engine.view.put(version.KEY, keys.number(earlier))
    site.is_waiting = False
    with sdk_of_any_version():
        yield
    site.start()
    site.start()
    site.poll()
    site.call("konik.RaiseVersion", version=version.KNOWN)


@at(UNREGISTERED, of=["job-with-record"])
def padded_output_in_version_8(site):
    site.engine.view.put(version.KEY, keys.number(version.LARGE_RUNS.version - 1))
    site.edits["ReportTask"] = {"output": {"json_obj": "{" + " " * limits.OBJECT_BYTES_MAX + "}"}}


@at(UNREGISTERED, of=JOB)
def large_input_in_version_8(site):
    site.engine.view.put(version.KEY, keys.number(version.LARGE_RUNS.version - 1))
    site.edits["RunWf"] = {"variables": {"text": {"str": "x" * (limits.OBJECT_BYTES_MAX - 2_000)}}}


@at(UNSTARTED, of=[*BASIC, "built-values", "condition", "oversized-argument", "limited-neighbours"])
def change_feed(site):
    site.call("PutSubscription", name="all")


@at(UNSTARTED)
def filtered_feeds(site):
    site.call("PutSubscription", name="some", workflows=["sequence", TASK_PREFIX + "echo"])
    site.call("PutSubscription", name="ends", kinds=["CHANGE_WF_RUN"], statuses=["COMPLETED"])
    site.poll()


@at(UNSTARTED, of=["long-computation"])
def busy_neighbour(site):
    site.call("PutTenant", id="shop")
    site.engine.answer("PutTaskDef", METHODS["PutTaskDef"].request(name="other"), tenant="shop")


def lowered(limit, value, *points, of=BASIC):
    @at(*points, of=of, name=f"{limit.lower()}={value}")
    def circumstance(site):
        with patch.object(limits, limit, value):
            if site.running is not None:
                site.report()
            elif site.wf_run.HasField("end_time"):
                site.expire()
            else:
                site.start()


lowered("SENT_PER_ENTRY_MAX", 0, UNSTARTED, RUNNING)
lowered("SENT_PER_ENTRY_MAX", 3, RUNNING, of=["keyed-calls", "several-limits"])
lowered("WORK_PER_PHASE_MAX", 50, UNSTARTED, RUNNING, of=[*BASIC, "built-condition"])
lowered("WORK_PER_TRANSACTION_MAX", 1_000, UNSTARTED, RUNNING)  # The straight path declines at a tenth of it.
lowered("FUEL_PER_PHASE_MAX", 0, UNSTARTED, RUNNING, of=JOB + PYTHON)
lowered("DELETED_PER_TRANSACTION_MAX", 2, FINISHED)


# Requests


def edited(method, name, of=BASIC, **fields):
    at(UNSTARTED, of=of, name=name)(lambda site: site.edits.update({method: fields}))


start, report = partial(edited, "RunWf"), partial(edited, "ReportTask")
FOREIGN_OBJECT = {"json_obj": '{"$stored": "default/runs/other/2027010100-' + "0" * 64 + '"}'}

start("tracing", trace_parent=f"00-{'a' * 32}-{'b' * 16}-01", headers=[{"name": "user", "value": "ada"}])
start("long_id", id="x" * 100, if_exists="IF_EXISTS_USE")
start("invalid_id", JOB, id="not valid")
start("invalid_trace", JOB, trace_parent="none")
start("full_answer", [*BASIC, "no-steps", "masks", "job-with-masks"], answer_with_id=False)
start("exact_version", major_version=0, revision=0)
start("unknown_version", PYTHON, major_version=7)
start("delay", delay_ms=1_000)
start("no_signature", JOB, task_signature="")
start(
    "rerun",
    JOB,
    task_signature="",
    variables={"text": {"str": "ada"}, TASK_OPTIONS: {"bytes": TaskOptions(defaulted=[0]).SerializeToString()}},
)
start("number_for_string", variables={"text": {"int": 1}})
start("null_input", variables={"text": {}})
start("missing_input", variables={})
start("unknown_input", JOB, variables={"other": {"int": 1}})
start("large_input", variables={"text": {"str": "x" * (limits.OBJECT_BYTES_MAX - 2_000)}})
start("larger_input", JOB, variables={"text": {"str": "x" * 5 * limits.OBJECT_BYTES_MAX}})


@at(UNSTARTED, of=JOB)
def larger_input_for_a_worker_of_littlehorse(site):
    site.is_shared = site.is_waiting = False
    site.edits["RunWf"] = {"variables": {"text": {"str": "x" * 5 * limits.OBJECT_BYTES_MAX}}}


start("half_large_input", variables={"text": {"str": "x" * (limits.OBJECT_BYTES_MAX // 2)}})

report("log_output", JOB, log_output={"str": "done"})
report("invalid_log_output", JOB, log_output={"json_obj": "{"})
report("no_time", time=None)
report("no_output", output=None)
report("wrong_output", output={"bytes": b"x"})
report("large_output", output={"str": "x" * (limits.OBJECT_BYTES_MAX - 2_000)})
report("larger_output", JOB + BUILT, output={"str": "x" * 2 * limits.OBJECT_BYTES_MAX})
report("foreign_object", ["job-with-record"], output=FOREIGN_OBJECT)
report("failure", [*BASIC, "saga", "held-failures"], status=TASK_FAILED)
report("returned_attempt", JOB, status=TASK_PENDING)
report("other_attempt", JOB, attempt_number=1)


@at(UNSTARTED, of=programs.WITH_RECORDS)
def record_input(site):
    site.text = programs.Order("ada", []) if site.program is programs.ship else programs.Payee("ada", "DE02")


@at(RUNNING, of=["job-with-record"])
def padded_output(site):
    """Today's API server keeps it out of the log. It would be small enough without its spaces."""
    request = METHODS["ReportTask"].request(task_run_id=site.running.task_run_id, status="TASK_SUCCESS")
    request.output.json_obj = "{" + " " * limits.OBJECT_BYTES_MAX + "}"
    site.engine.apply(site.engine.command("ReportTask", request))


@at(RUNNING, FINISHED)
def same_id(site):
    for if_exists in "FAIL", "USE", "USE_RUNNING", "REPLACE":
        site.edits["RunWf"] = {"id": site.run_id.id, "if_exists": f"IF_EXISTS_{if_exists}"}
        site.start()
    site.work()


@at(UNSTARTED, of=PYTHON)
def forbidden_replacement(site):
    acls = {"acls": [{"resources": ["ACL_ALL_RESOURCES"], "allowed_actions": ["READ", "RUN"]}]}
    site.call("PutPrincipal", id="app", per_tenant_acls={"default": acls})
    site.engine.principal, site.edits["RunWf"] = "app", {"id": "run", "if_exists": "IF_EXISTS_REPLACE"}


@at(UNSTARTED, RUNNING, of=["interruptible", "built-interruptible", "later-events", "waiting"])
def event_to_the_run(site):
    site.edits["RunWf"] = {"id": "run"}
    name = {programs.later_events: "cancelled", programs.waiting: "paid"}.get(site.program, "moved")
    site.call("PutExternalEvent", wf_run_id=site.run_id, external_event_def_id={"name": name}, content={"str": "x"})


@at(UNSTARTED, of=BUILT)
def missing_parent(site):
    site.program = Workflow("child", lambda wf: wf.declare_str("text"), parent_wf=site.program.name)
    site.register()
    site.edits["RunWf"] = {}


@at(UNSTARTED, of=["built-no-steps"])
def child_with_the_id_of_a_root(site):
    child = site.program.compile()
    child.name, child.parent_wf_spec.wf_spec_name = "child", site.program.name
    site.engine.call("PutWfSpec", child)
    site.call("RunWf", wf_spec_name=site.program.name, id="a")
    site.call("RunWf", wf_spec_name=site.program.name, id="z")
    site.call("RunWf", wf_spec_name="child", id="z", parent_wf_run_id={"id": "a"})


@at(UNSTARTED)
def schedule(site):
    if isinstance(site.program, Workflow):
        site.call("ScheduleWf", id="minutely", wf_spec_name=site.program.name, cron_expression="* * * * *")
        site.engine.wait(60)
        yield
        site.call("DeleteScheduledWfRun", id={"id": "minutely"})
    else:
        created = site.cluster.start(site.program.every(programs.DAY), "ada")
        created.trigger()
        yield
        created.delete()


# Workers


@at(UNSTARTED, of=BASIC + CONCURRENT + LIMITED + ["named-queues"])
def slow_backlog(site):
    """The count of a queue records a reading if the last one is old, so the order of its changes matters."""
    site.is_waiting, site.task_seconds = False, 20
    site.start()
    site.start()
    site.engine.wait(20)


@at(UNSTARTED, of=JOB + PYTHON)
def mixed_workers(site):
    """They connect after the straight path has linked the route."""
    site.start()
    site.work()
    for number in range(12):
        site.engine.offer("echo", stream=number)
        fleet.Worker(site.cluster, "echo", f"echo/{number}", id=str(number)).poll(2, without=["echo"][: number % 2])
    for _ in range(8):
        site.start()


@at(UNSTARTED, of=JOB)
def many_task_sets(site):
    for number in range(12):
        fleet.Worker(site.cluster, "echo", f"echo/{number}", id=str(number)).poll()
    for _ in range(6):
        site.start()


@at(RUNNING)
def heartbeat(site):
    site.engine.wait(1)
    site.engine.report(site.running, status=TASK_RUNNING)


@at(RUNNING, of=JOB)
def checkpoint(site):
    site.engine.wait(1)
    site.call("PutCheckpoint", task_run_id=site.running.task_run_id, value={"int": 1})


@at(RUNNING, of=JOB)
def completion_from_outside(site):
    site.engine.report(site.running, status=TASK_RUNNING, completes_within_ms=5_000)


@at(RUNNING)
def repeated_report(site):
    site.engine.call("ReportTask", site.report())


@at(RUNNING)
def late_report(site):
    site.engine.wait(site.engine.deliveries[-1].timeout_s + 1)


@at(QUEUED)
def undelivered_attempt(site):
    """Its worker reports it while it is queued again."""
    if (call := site.queued) is None:  # The program has no steps, or starts with a delay.
        return
    site.engine.offer(call.task_def_id.name, queue=call.queue)
    site.call("konik.ReturnAttempts", node=NODE, nonce=NONCE, tickets=[{"stream": 1, "number": site.engine.tickets}])
    site.report()


@at(RUNNING)
def lost_worker(site):
    site.engine.begin_term(3)
    fleet.pass_time(site.cluster, 25)


@at(RUNNING, of=["keyed-calls"])
def waiter_at_another_key(site):
    """A call that gets its permit at once still leaves a reading in the count of the waiting ones."""
    site.start()
    site.engine.wait(20)
    site.text = "bob"
    site.start()


@at(QUEUED, RUNNING, of=[*BASIC, "keyed-calls"])
def paused_queue(site):
    site.cluster.pause_queue("echo")
    yield
    site.cluster.resume_queue("echo")


@at(QUEUED, of=JOB)
def moved_queue(site):
    site.cluster.move_queue("echo", to="urgent")


# Operators


@at(QUEUED, RUNNING, of=[*BASIC, "branches"])
def pause(site):
    site.call("StopWfRun", wf_run_id=site.run_id)
    yield
    site.engine.wait(1)
    site.call("ResumeWfRun", wf_run_id=site.run_id)


@at(QUEUED, RUNNING)
def short_pause(site):
    list(pause(site))


@at(RUNNING, of=["limited-parent"])
def unfinished_pause(site):
    with patch.object(limits, "SENT_PER_ENTRY_MAX", 0):
        site.call("StopWfRun", wf_run_id=site.run_id)
    report_before_deferred_messages(site)
    yield
    site.call("ResumeWfRun", wf_run_id=site.run_id)


@at(RUNNING)
def unfinished_resumption(site):
    site.call("StopWfRun", wf_run_id=site.run_id)
    with patch.object(limits, "SENT_PER_ENTRY_MAX", 0):
        site.call("ResumeWfRun", wf_run_id=site.run_id)
    report_before_deferred_messages(site)


@at(RUNNING, of=[*JOB, *PYTHON, "saga", "branches"])
def abort(site):
    site.cluster.abort(site.run_id.id)


@at(RUNNING)
def termination(site):
    site.cluster.terminate(site.run_id.id)


@at(RUNNING, FINISHED)
def deletion(site):
    site.call("DeleteWfRun", id=site.run_id)


@at(RUNNING)
def unfinished_deletion(site):
    with patch.multiple(limits, DELETED_PER_TRANSACTION_MAX=1, SENT_PER_ENTRY_MAX=0):
        deletion(site)
    report_before_deferred_messages(site)


@at(RUNNING, of=BUILT)
def suspension(site):
    site.call("PutExternalEventDef", name="ping")
    with patch.object(Context, "has_spent_slice", lambda context: True), patch.object(limits, "SENT_PER_ENTRY_MAX", 1):
        site.call("PutExternalEvent", wf_run_id=site.run_id, external_event_def_id={"name": "ping"})
    report_before_deferred_messages(site)


def report_before_deferred_messages(site):
    """In a cluster, they can wait behind those of other runs."""
    with patch("konik.statemachine.messages.first_deferred", lambda view: None):
        site.report()
    site.engine.machine.replaced()


@at(UNSTARTED, of=[*BASIC, "held-failures"])
def rescue(site):
    site.edits["ReportTask"] = {"status": "TASK_OUTPUT_SERDE_ERROR"}
    yield
    site.call("RescueThreadRun", wf_run_id=site.run_id)


@at(RUNNING, of=PYTHON)
def assignment(site):
    run_blocking(site.cluster._remote(site.run_id.id).set(text="bob"))


@at(RUNNING)
def short_retention(site):
    """A run does not track a timer that is this near, so that fires even if it is obsolete."""
    site.call("PutRetention", wf_spec_name=site.wf_run.wf_spec_id.name, retention={"seconds": 60})


@at(RUNNING)
def deletion_before_retention(site):
    short_retention(site)
    yield
    deletion(site)


@at(RUNNING)
def replacement_before_retention(site):
    short_retention(site)
    yield
    site.edits["RunWf"] = {"id": site.run_id.id, "if_exists": "IF_EXISTS_REPLACE"}
    site.start()
    site.work()
    site.engine.wait(60 - site.task_seconds)


@at(UNSTARTED, of=["no-steps"])
def earlier_run_with_the_same_end(site):
    site.edits["RunWf"] = {"id": "run", "if_exists": "IF_EXISTS_REPLACE"}
    site.call("PutRetention", wf_spec_name="no-steps", retention={"seconds": 5})
    site.start()
    site.call("PutRetention", wf_spec_name="no-steps")


@at(RUNNING)
def longer_retention(site):
    short_retention(site)
    yield
    rule = {"wf_spec_name": site.wf_run.wf_spec_id.name, "retention": {"seconds": 10**7, "source": "OVERRIDE"}}
    site.call("PutRetention", **rule)
    site.call("CreateBulkJob", bulk_retention=rule)
    fleet.pass_time(site.cluster, 3)


# Definitions


@at(QUEUED, RUNNING)
def deleted_task(site):
    site.call("DeleteTaskDef", id={"name": "echo"}, force=True)
    site.edits["RunWf"] = {}
    site.start()


@at(RUNNING, of=PYTHON + BUILT)
def task_with_other_inputs(site):
    site.call("DeleteTaskDef", id={"name": "echo"}, force=True)
    site.call("PutTaskDef", name="echo")


@at(RUNNING, FINISHED, of=[*BASIC, "searchable", "built-values"])
def deleted_workflow(site):
    site.call("DeleteWfSpec", id=site.wf_run.wf_spec_id, force=True)


def task_nodes(spec, thread="entrypoint"):
    return {name: node for name, node in sorted(spec.thread_specs[thread].nodes.items()) if node.HasField("task")}


@at(UNSTARTED, of=BUILT)
def conditional_edges(site):
    for node in task_nodes(spec := site.program.compile()).values():
        node.outgoing_edges[0].condition.literal_value.bool = False
    site.engine.call("PutWfSpec", spec)


@at(UNSTARTED, of=BUILT)
def revision_by_argument_types(site):
    items = {"name": "text", "type_def": {"primitive_type": "JSON_ARR"}}
    site.call("PutTaskDef", name="echo", input_vars=[items], fingerprint="items", follows_revision=1)
    *_, last = task_nodes(spec := site.program.compile()).values()
    last.task.variables[0].literal_value.json_arr = "[]"
    site.engine.call("PutWfSpec", spec)


@at(UNSTARTED, of=["held-failures"])
def lost_revision(site):
    """The workflow names a revision that the TaskDef lacks since it was replaced."""

    def replace_task(revisions):
        site.call("DeleteTaskDef", id={"name": "echo"}, force=True)
        for number in range(revisions):
            inputs = [{"name": "text", "type_def": {"primitive_type": "STR"}}]
            site.call("PutTaskDef", name="echo", input_vars=inputs, fingerprint=str(number), follows_revision=number)

    replace_task(3)
    spec = deepcopy(site.program.compile())
    for node in task_nodes(spec, spec.entrypoint_thread_name).values():
        node.task.task_def_revision = 3
    site.engine.call("PutWfSpec", spec)
    replace_task(2)


@at(RUNNING, of=["built-threads"])
def migrated_child_thread(site):
    """The run keeps its version, but some of its NodeRuns get another."""
    spec = site.program.compile()
    spec.retention_policy.seconds_after_wf_termination += 1
    site.engine.call("PutWfSpec", spec)
    nodes = {name: {"new_node_name": name} for name in task_nodes(spec, "child")}
    threads = {"child": {"new_thread_name": "child", "node_migrations": nodes}}
    plan = {"old_wfSpec": site.wf_run.wf_spec_id, "revision": 1, "thread_migrations": threads}
    site.call("PutWorkflowMigrationPlan", name="plan", **plan)
    site.call("ApplyWorkflowMigrationPlan", id={"name": "plan"}, wfRun_id=site.run_id)


@task(name="echo", retries=7, retention=programs.HOUR)
def later_echo(line: str, copies: int = 1) -> str:
    return line


@workflow(name="sequence", retention=programs.HOUR)
def later_sequence(text: str) -> None:
    programs.echo(programs.echo(programs.echo(text)))


@at(QUEUED, RUNNING)
def new_signature(site):
    run_blocking(site.cluster._register([], [later_echo]))
    site.revision = 2
    site.start()
    site.cluster.start(later_echo, "bob")


@at(RUNNING, of=PYTHON)
def new_member(site):
    request = programs.echo.definition()
    request.fingerprint, request.follows_revision, request.adds_members = "later", 1, True
    site.engine.call("PutTaskDef", request)


@at(RUNNING, of=PYTHON)
def new_version(site):
    site.cluster.deploy(later_sequence, force=True)
    site.start()


@at(RUNNING, of=PYTHON)
def migration(site):
    site.cluster.deploy(later_sequence, force=True, migrate=True)
