"""One scenario that causes every kind of record in LittleHorse's output topics. It runs on LittleHorse and on Konik."""

from littlehorse.model import ListNodeRunsRequest, StructDefCompatibilityType, TaskStatus, VariableType
from littlehorse.workflow import WorkflowThread

from tests.compat.story import Story

SECRET = "4111-1111"
"""A masked variable's value."""


def order(wf: WorkflowThread) -> None:
    item = wf.declare_str("item").as_public()
    card = wf.declare_str("card").masked().as_public()
    total = wf.declare_int("total").as_public()
    wf.declare_str("note", "private")
    total.assign(wf.execute("charge", item, card, retries=1))
    wf.wait_for_event("packed")
    wf.wait_for_event("labelled")
    total.assign(total)
    wf.wait_for_event("signed", correlation_id=item)
    wf.assign_user_task("approval", None, "finance")
    wf.wait_for_child_wf(wf.run_wf("shipment"))
    wf.throw_event("shipped", item)


def ledger(wf: WorkflowThread) -> None:
    wf.declare_int("balance", 3).as_public()


def booking(wf: WorkflowThread) -> None:
    balance = wf.declare_int("balance").as_inherited()
    balance.assign(balance.add(1))


def define(lh: Story) -> None:
    """Registers the six kinds of definition, some of them twice."""
    text = {"field_type": {"primitive_type": VariableType.STR}}
    for _ in range(2):
        lh.prepare("PutStructDef", name="address", struct_def={"fields": {"street": text}})
        lh.task_def("charge", "item:STR", "card:STR:masked", returns="INT")
        lh.event_def("packed", "BOOL")
        lh.workflow_event_def("shipped", "STR")
        lh.user_task_def("approval", "approved:BOOL")
        lh.workflow(ledger, "ledger")
    lh.prepare(
        "PutStructDef",
        name="address",
        struct_def={"fields": {"street": text, "city": text | {"default_value": "Oslo"}}},
        allowed_updates=StructDefCompatibilityType.FULLY_COMPATIBLE_SCHEMA_UPDATES,
    )
    lh.user_task_def("approval", "approved:BOOL", "reason:STR?")
    lh.task_def("ship")
    lh.event_def("labelled")
    lh.event_def("signed", "STR", correlated_event_config={})
    lh.workflow(lambda wf: None, "shipment")
    lh.workflow(lambda wf: wf.execute("ship"), "shipment")
    lh.workflow(booking, "booking", parent="ledger")
    lh.workflow(order, "order")


def run_an_order(lh: Story) -> None:
    """One run with a retry, a checkpoint, three events, a user task, a child workflow and a workflow event."""
    run = lh.run("order", "order-1", item="book", card=SECRET)

    def waits_at(node_type: str) -> None:
        def is_there() -> bool:
            node_runs = lh.stub.ListNodeRuns(ListNodeRunsRequest(wf_run_id=run.id)).results
            return any(node_run.HasField(node_type) for node_run in node_runs)

        lh.until(is_there, f"the run has a {node_type} node")

    lh.event("labelled", "early", run="order-1")
    task = lh.take("charge")
    lh.prepare("PutCheckpoint", task_run_id=task.task_run_id, task_attempt=task.attempt_number, value="reserved")
    lh.report(task, TaskStatus.TASK_FAILED)
    lh.do("charge", 42)
    waits_at("external_event")
    lh.event("packed", True, run="order-1")
    lh.correlate("signed", "book", "by Ada")
    waits_at("user_task")
    form = {"wf_run_id": "order-1", "user_task_guid": "0-5"}
    lh.prepare("AssignUserTaskRun", user_task_run_id=form, user_id="ada", user_group="finance")
    lh.prepare("CompleteUserTaskRun", user_task_run_id=form, user_id="ada", results={"approved": True})
    lh.do("ship")
    lh.ends("order-1")


def run_other_cases(lh: Story) -> None:
    """Runs that finish at once, inherit a variable, pause and fail, and deletions, which write nothing."""
    parent = lh.run("ledger", "ledger-1")
    lh.run_below(parent, "booking", "booking-1")
    lh.run("shipment", "lost")
    task = lh.take("ship")
    lh.report(task, TaskStatus.TASK_EXCEPTION, exception={"name": "lost"})
    lh.ends("lost")
    lh.run("order", "order-2", item="pen", card=SECRET)
    lh.do("charge", 1)
    lh.prepare("StopWfRun", wf_run_id="order-2")
    lh.prepare("ResumeWfRun", wf_run_id="order-2")
    lh.prepare("DeleteWfRun", id="lost")
    lh.prepare("DeleteStructDef", id={"name": "address", "version": 1})
    lh.correlate("signed", "Grüße 🐴", "nobody waits")
    lh.run("ledger", "last")


def tell(lh: Story) -> None:
    define(lh)
    run_an_order(lh)
    run_other_cases(lh)
