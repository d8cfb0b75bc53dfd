"""Reads what a cluster in memory has recorded of its runs: actions, steps, repairs, events and changes."""

from konik.api.pb.queries_pb2 import (
    ExternalEventList,
    ListExternalEventsRequest,
    ListNodeRunsRequest,
    ListTaskRunsRequest,
    NodeRunList,
    TaskRunList,
)

WHY = "ticket 7"


def told(run):
    return [(each.kind, each.caller, each.reason, each.via) for each in run.history(children=False).actions]


def history(cluster, run):
    return cluster.engine.get("ListNodeRuns", ListNodeRunsRequest(wf_run_id=run.id), NodeRunList).results


def repairs(cluster, run):
    return [(each.id.thread_run_number, one.kind) for each in history(cluster, run) for one in each.repairs]


def task_runs(cluster, run):
    return cluster.engine.get("ListTaskRuns", ListTaskRunsRequest(wf_run_id=run.id), TaskRunList).results


def dropped(cluster, run):
    listed = cluster.engine.get("ListExternalEvents", ListExternalEventsRequest(wf_run_id=run.id), ExternalEventList)
    return [each.content.str for each in listed.results if each.dropped_reason == "it was sent before the run started"]


def unread(client, name="feed"):
    return list(client.changes(name, follow=False))
