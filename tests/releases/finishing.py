"""Lets every waiting run finish, and summarises the results without times and generated ids."""

from collections import Counter

from tests.polling import eventually
from tests.releases.api import Api, value

EPOCH = 1_735_689_600
"""The wall clock at the start of a recording: 2025-01-01T00:00:00Z. Servers run with a shifted clock."""
PREPARED = EPOCH - 600
"""The wall clock at which the applications start, so that they do not delay the rest of a recording."""
RECORDED = EPOCH + 120
"""The wall clock at which the answers hold. No timer is due for the next half minute."""
FOLLOWED = RECORDED + 180
"""The same for a continuous backup, which a cluster makes after it was restored from the single one."""
LATER = EPOCH + 3 * 3600
"""The wall clock at which runs are finished. Every sleep, backoff and task timeout is due."""

ROUNDS_MAX = 30


def wf_spec_names(api: Api):
    return sorted({id["name"] for id in api.results("SearchWfSpec")})


def task_def_names(api: Api):
    return [id["name"] for id in api.results("SearchTaskDef")]


def runs(api: Api, **search):
    return [id for name in wf_spec_names(api) for id in api.results("SearchWfRun", wf_spec_name=name, **search)]


def finish(api: Api):
    """Acts as workers, senders of events and users until no run waits. Returns the outcomes."""
    api.call("PutTaskDef", name="finishing")  # Any command fires the timers that are due.
    api.settle()
    if "billing" in wf_spec_names(api):
        wait_for_bulk_jobs(api)
        for incident in api.results("ListIncidents", wf_spec_name="billing"):
            if "unserved" not in incident:
                api.call("ResolveIncident", wf_spec_name="billing", id=incident["id"], action="RESCUE")
        wait_for_bulk_jobs(api)
    task_defs = task_def_names(api)
    for _ in range(ROUNDS_MAX):
        for id in runs(api, status="HALTED"):
            api.call("ResumeWfRun", wf_run_id=id)
        api.settle()
        while sum(api.work(name) for name in task_defs):
            api.settle()
        if not (waiting := runs(api, status="RUNNING") + runs(api, status="HALTED")):
            return outcomes(api)
        for id in waiting:
            for node_run in api.results("ListNodeRuns", wf_run_id=id):
                if node_run.get("status") == "RUNNING":
                    _unblock(api, id, node_run)
    raise AssertionError(f"these runs do not finish: {waiting}")


def wait_for_bulk_jobs(api: Api):
    eventually(lambda: not api.results("SearchBulkJob", status="BULK_JOB_RUNNING"), "the bulk jobs finish")
    api.settle()


def _unblock(api: Api, run, node_run):
    if event := node_run.get("external_event"):
        name = event["external_event_def_id"]["name"]
        if "correlation_key" not in event:
            api.send(run, name, "sent last")
        elif api.call("GetNodeRun", node_run["id"])["status"] == "RUNNING":  # Several runs wait for one key.
            api.correlate(event["correlation_key"], name, "sent last")
    elif user_task := node_run.get("user_task"):
        id = user_task["user_task_run_id"]
        fields = api.call("GetUserTaskDef", api.call("GetUserTaskRun", id)["user_task_def_id"])["fields"]
        results = {field["name"]: value(True) for field in fields}
        api.call("CompleteUserTaskRun", user_task_run_id=id, user_id="ada", results=results)
    elif "wait_for_condition" in node_run:
        api.send(run, "voted", 1)


def outcomes(api: Api):
    """Returns the outcome of each run that has a chosen id, and how many runs each WfSpec has by status."""
    found, totals = {}, Counter()
    for id in runs(api):
        run = api.call("GetWfRun", id)
        totals[f"{run['wf_spec_id']['name']}: {run['status']}"] += 1
        if "parent_wf_run_id" not in id and id["id"].startswith(("a-", "b-")):
            found[id["id"]] = {
                "status": run["status"],
                "threads": [
                    [each["thread_spec_name"], each["status"], each.get("output")] for each in run["thread_runs"]
                ],
                "variables": {
                    f"{each['id'].get('thread_run_number', 0)}/{each['id']['name']}": each.get("value")
                    for each in api.results("ListVariables", wf_run_id=id)
                    if "wf_run_id" not in each.get("value", {})
                },
                "tasks": {
                    each["id"]["task_guid"]: [
                        each["task_def_id"]["name"],
                        *([attempt.get("status"), attempt.get("output")] for attempt in each["attempts"]),
                    ]
                    for each in api.results("ListTaskRuns", wf_run_id=id)
                    if "task_node" in each["source"]
                },
                "events": sorted(
                    [str(each.get("content")), each.get("claimed", False)]
                    for each in api.results("ListExternalEvents", wf_run_id=id)
                ),
            }
    return found | {"totals": dict(totals)}
