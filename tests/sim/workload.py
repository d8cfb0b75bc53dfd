"""The workflows of a simulated cluster. Each runs three tasks, which add one to the variable `n`.

One needs no input, one waits for an event, and one has every other type of node around its tasks. A fourth, in
`python_workload`, has Python's semantics and is aborted. The second tenant has different definitions under the same
names.
"""

from collections.abc import Callable

from google.protobuf.message import Message
from littlehorse.workflow import NodeOutput, SpawnedThreads, Workflow, WorkflowThread

from konik.api.pb.enums_pb2 import VariableType
from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest, PutWorkflowEventDefRequest
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest, PutWfSpecRequest
from konik.api.pb.security_pb2 import PutQuotaRequest, PutTenantRequest
from konik.api.pb.user_task_requests_pb2 import PutUserTaskDefRequest
from tests.sim import python_workload
from tests.sim.python_workload import ABORTED, ATTEMPTS, TASK_TIMEOUT_SECONDS

FIRST, OTHER = "default", "other"
"""The tenants."""

AT_ONCE, WAITING, EVERY_NODE, CHILD = "at-once", "waiting", "every-node", "child"
WF_SPECS = (AT_ONCE, WAITING, EVERY_NODE, ABORTED)
"""The workflows that callers start."""

TASKS = 3
"""The number of tasks of each run in the first tenant, including those of its children."""

QUOTA = 4
"""The other tenant's quota, in commands per second. Each node admits one command in half a second."""


def definitions() -> list[tuple[str, str, Message]]:
    """Returns the commands that set up a cluster, each with its tenant."""
    quota = PutQuotaRequest(write_requests_per_second=QUOTA)
    quota.tenant.id = OTHER
    return [
        *((FIRST, *command) for command in _of_the_first_tenant()),
        (FIRST, "PutTenant", PutTenantRequest(id=OTHER)),
        (OTHER, "PutTaskDef", _task_def()),
        (OTHER, "PutWfSpec", _compiled(AT_ONCE, _only_add)),
        (OTHER, "PutWfSpec", _compiled(WAITING, _add_once)),
        (FIRST, "PutQuota", quota),
    ]


def _task_def() -> PutTaskDefRequest:
    task = PutTaskDefRequest(name="add")
    task.input_vars.add(name="n").type_def.primitive_type = VariableType.INT
    task.return_type.return_type.primitive_type = VariableType.INT
    return task


def _of_the_first_tenant() -> list[tuple[str, Message]]:
    form = PutUserTaskDefRequest(name="form")
    form.fields.add(name="approved", type=VariableType.BOOL)
    return [
        ("PutTaskDef", _task_def()),
        ("PutExternalEventDef", PutExternalEventDefRequest(name="go")),
        ("PutWorkflowEventDef", PutWorkflowEventDefRequest(name="late")),
        ("PutUserTaskDef", form),
        ("PutWfSpec", _compiled(AT_ONCE, _add_thrice)),
        ("PutWfSpec", _compiled(WAITING, _wait)),
        ("PutWfSpec", _compiled(CHILD, _add_once)),
        ("PutWfSpec", _compiled(EVERY_NODE, _use_every_node)),
        *(("PutWfSpec", request) for request in python_workload.requests()),
    ]


def _compiled(name: str, workflow: Callable[[WorkflowThread], None]) -> PutWfSpecRequest:
    return PutWfSpecRequest.FromString(Workflow(name, workflow).compile().SerializeToString())


def _task(thread: WorkflowThread, n: object) -> NodeOutput:
    return thread.execute("add", n, timeout_seconds=TASK_TIMEOUT_SECONDS, retries=ATTEMPTS)


def _add_thrice(thread: WorkflowThread) -> None:
    n = thread.declare_int("n").required()
    for _ in range(TASKS):
        n.assign(_task(thread, n))


def _wait(thread: WorkflowThread) -> None:
    n = thread.declare_int("n").required()
    thread.wait_for_event("go")
    for _ in range(TASKS):
        n.assign(_task(thread, n))


def _only_add(thread: WorkflowThread) -> None:
    """Finishes in the transaction that starts it."""
    n = thread.declare_int("n").required()
    n.assign(n.add(1))


def _add_once(thread: WorkflowThread) -> None:
    thread.complete(_task(thread, thread.declare_int("n").required()))


def _use_every_node(thread: WorkflowThread) -> None:
    """The form is never filled in, so it is cancelled, and the failure handler runs."""
    n = thread.declare_int("n").required()
    sleepers = thread.declare_json_arr("sleepers", default_value=[1, 2, 3])

    def add(child: WorkflowThread) -> None:
        _task(child, n)
        n.assign(n.add(1))

    form = thread.assign_user_task("form", user_id="nobody")
    thread.cancel_user_task_run_after(form, 1)
    thread.handle_any_failure(form, lambda handler: handler.throw_event("late", None))
    children = [thread.spawn_thread(add, name) for name in ("left", "right")]
    thread.wait_for_threads(thread.spawn_thread_for_each(sleepers, lambda child: child.sleep(1), "sleeper"))
    thread.wait_for_condition(n.is_greater_than(0))
    thread.wait_for_threads(SpawnedThreads.from_list(*children))
    n.assign(thread.wait_for_child_wf(thread.run_wf(CHILD, {"n": n})))
