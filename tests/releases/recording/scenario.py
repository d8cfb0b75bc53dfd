"""What a release is asked to store. Runs whose ids start with `a-` are in the backup; `b-` runs only in the log."""

from tests.releases.api import Api, value


def start_graphs(api: Api, tag: str):
    """Leaves runs in every state that all releases have."""
    api.run("order", f"{tag}-completed", customer="ada", details={"city": "Lodz"})
    api.run("order", f"{tag}-unpaid", customer="bo", details={"city": "Oslo"})
    api.run("order", f"{tag}-{'long' * 40}", customer="c" * 100, details={"city": "Oslo"})
    api.run("order", f"{tag}-deleted", customer="ada")
    api.run("handling", f"{tag}-in-handler")
    api.run("retrying", f"{tag}-in-backoff")
    api.run("one-refuse", f"{tag}-exception")
    api.run("one-crash", f"{tag}-error")
    for name in ("reserve", "flaky", "crash"):
        api.work(name)
    api.send(f"{tag}-completed", "paid", "by card")
    api.work("ship")
    api.work("refuse")
    api.call("DeleteWfRun", id={"id": f"{tag}-deleted"})

    api.run("one-slow", f"{tag}-with-a-worker")
    api.poll("slow")()
    api.send(f"{tag}-messages", "message", "before the run")
    api.run("two-messages", f"{tag}-messages")
    api.poll("slow")()
    api.send(f"{tag}-messages", "message", "for another thread", thread_run_number=7)
    api.send(f"{tag}-messages", "message", "addressed", thread_run_number=0, node_run_position=3)
    api.send(f"{tag}-messages", "message", "one too many")
    api.send(f"{tag}-messages", "expiring", "soon gone")

    api.run("sleeping", f"{tag}-short-sleep", seconds=1200)
    api.run("sleeping", f"{tag}-long-sleep", seconds=7200)
    api.run("impatient", f"{tag}-impatient")
    for number in range(2):
        api.run("correlated", f"{tag}-answered-{number}", key=f"{tag}-known")
        api.run("correlated", f"{tag}-unanswered-{number}", key=f"{tag}-open")
    api.correlate(f"{tag}-known", "answered", "yes")
    api.correlate(f"{tag}-unused", "answered", "nobody waits")
    for number in range(3):
        api.run("order", f"{tag}-queued-{number}", customer="ada", details={"city": "Lodz"})
    api.call("RunWf", wf_spec_name="one-ship")


def before_restart(api: Api, has_functions: bool):
    api.call("PutExternalEventDef", name="expiring", retention_policy={"seconds_after_put": 5400})
    api.call("PutWorkflowEventDef", name="unused", content_type={})
    api.run("versioned", "a-deleted-version", version=(0, 0))
    api.call("DeleteWfSpec", id={"name": "versioned"})
    start_graphs(api, "a")
    if has_functions:
        start_functions(api, "a")
        api.call("PutTenant", id="other")
        api.call("PutTaskDef", name="foreign", metadata=[("tenantid", "other")])
        acls = {"other": {"acls": [{"resources": ["ACL_WORKFLOW"], "allowed_actions": ["READ"]}]}}
        api.call("PutPrincipal", id="reader", per_tenant_acls=acls)
        api.call("PutQuota", tenant={"id": "other"}, write_requests_per_second=100)


def before_backup(api: Api):
    for worker in ("worker-1", "worker-2"):
        api.call("RegisterTaskWorker", task_worker_id=worker, task_def_id={"name": "ship"})


def after_backup(api: Api, has_functions: bool, receive_awaited):
    """`receive_awaited` belongs to a poll that was open during the backup, so its ticket is in the checkpoint."""
    api.run("one-awaited", "b-awaited")
    api.execute(receive_awaited())
    api.send("a-unpaid", "paid", "late")
    api.call("ReportTask", task_run_id={"wf_run_id": {"id": "a-with-a-worker"}, "task_guid": "0-1"}, **_SUCCESS)
    api.call("RegisterTaskWorker", task_worker_id="worker-3", task_def_id={"name": "ship"})
    start_graphs(api, "b")
    if has_functions:
        start_functions(api, "b")


_SUCCESS = {"status": "TASK_SUCCESS", "output": value("reported after the backup")}


def start_functions(api: Api, tag: str):
    """Leaves `@workflow` runs inside `try`, `except`, `finally`, `undo`, `parallel`, loops and children."""

    def work(*names):
        for name in names:
            api.work(name)

    def start(function, name, /, **variables):
        api.run(function, f"{tag}-{name}", **(variables or {"city": f"{tag}-{name}"}))

    start("guarded", "in-finally")
    start("saga", "before-undo")
    start("saga", "in-undo")
    start("with-children", "child-waits")
    start("with-children", "child-in-undo")
    start("branches", "one-branch-done")
    start("looping", "in-loop", rounds=12)
    work("book", "book")
    api.correlate(f"{tag}-in-undo", "confirmed", "go")
    api.correlate(f"{tag}-child-in-undo", "confirmed", "go")
    work("sell-out", "book")
    api.work("cancel", 1)
    start("guarded", "in-except")
    work("book")
    start("fan-out", "partly-done", items=["x", "y", "z"])
    api.work("book", len(api.results("SearchTaskRun", task_def_name="book", status="TASK_SCHEDULED")) - 2)
    work("sell-out")
    start("guarded", "in-try")
    start("approval", "open-form", item="laptop")
    start("approval", "stopped", item="desk")
    api.call("StopWfRun", wf_run_id={"id": f"{tag}-stopped"})
    start("election", "one-vote", needed=2)
    api.send(f"{tag}-one-vote", "voted", 1)
    start("election", "decided", needed=1)
    api.send(f"{tag}-decided", "voted", 1)
    start("downloading", "checkpointed", name="file")
    api.call("PutCheckpoint", task_run_id=api.poll("download")()["task_run_id"], value=value("first half"))
    api.call("ScheduleWf", id=f"{tag}-schedule", wf_spec_name="one-ship", cron_expression="30 2 * * *")
