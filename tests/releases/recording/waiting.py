"""Leaves runs of `workflows.py` waiting in every way that 0.2.0 has, and states the result that each must reach."""

from konik.api.pb.ids_pb2 import CorrelatedEventId, WfRunId
from konik.statemachine.topology import slots
from tests.releases.api import Api, value

FAILED_RUNS = 24
"""A bulk job takes several entries for the share of each partition."""

RESULTS = {
    "a-queued-task": "pack(a-queued-task)",
    "a-running-task": "carry(a-running-task)",
    "a-in-long-backoff": "track(a-in-long-backoff)",
    "a-incident": "bill(a-incident)",
    "a-napping": "pack(a-napping)",
    "a-paused": "sent last",
    "a-paused-with-event": "during the pause",
    "a-heap": "large 3.35 89401 3 2025-01-08 424",
    "a-queue": "one two sent last",
    "a-first": "sent last",
    "a-limited": "pack(x) pack(y) pack(z)",
    "a-parent": "early sent last",
    "a-timeout": "pack(too slow)",
    "a-wait-timeout": "nobody came",
    "a-deadline": "ERROR",
    "a-undo-pending": "sent last",
    "a-aborting": "EXCEPTION",
    "a-terminated": "EXCEPTION",
    "a-form": "True",
    "a-in-handlers": "pack(Rome) pack(100)",
    "a-pruned": "pack(pack(pack(sent last)))",
    "a-revision-1": "quote(parcel)",
    "a-revision-2": "quote(parcel)",
    "a-threads": "ship(once)",
    "a-threads-paused": "ship(once)",
}
"""The output of each run, or its status if it does not complete."""


def start(api: Api):
    """Tasks named `pack` stay queued."""

    def run(workflow, name, **variables):
        api.run(workflow, f"a-{name}", key=f"a-{name}", **variables)
        return {"id": f"a-{name}"}

    run("packing", "queued-task")
    run("carrying", "running-task")
    api.call("PutCheckpoint", task_run_id=api.poll("carry")()["task_run_id"], value=value("half way"))
    run("tracking", "in-long-backoff")
    api.fail(api.poll("track")())
    run("billing", "incident")
    api.fail(api.poll("bill")())
    run("napping", "napping")
    run("fleeting", "retained")

    for name in ("paused", "paused-with-event"):
        api.call("StopWfRun", wf_run_id=run("holding", name))
    api.correlate("a-paused-with-event", "released", "during the pause")
    run("heap", "heap", pin="1234")
    run("collecting", "queue")
    for content in ("one", "two"):
        api.correlate("a-queue", "added", content)
    run("racing", "first")
    run("limited", "limited")
    run("parent", "parent")
    api.correlate("a-parent-1", "released", "early")
    run("timing-out", "timeout")
    run("waiting-briefly", "wait-timeout")
    run("signing", "form")

    run("overdue", "deadline")
    run("pruned", "pruned")
    _, aborting, terminated = (run("undoing", name) for name in ("undo-pending", "aborting", "terminated"))
    while api.work("weigh"):
        pass
    api.call("AbortWfRun", wf_run_id=aborting, reason="no longer needed")
    api.call("TerminateWfRun", wf_run_id=terminated, reason="a mistake")

    shipping = run("shipping", "in-handlers")
    api.send(shipping, "redirected", "Rome")
    api.call("PutRequest", wf_run_id=shipping, external_event_def_id={"name": "insured"}, content=value("100"))

    api.run("built-form", "a-built-form")
    for name in ("a-threads", "a-threads-paused"):
        api.run("built-threads", name)
        api.send(name, "voted", 1)
    api.call("StopWfRun", wf_run_id={"id": "a-threads-paused"})


def _partition(slot, partitions=2):
    return partitions * slot // slots.COUNT


RUNNING, FROZEN = 0, 1
"""The partition that keeps running, which has the definitions and the bulk jobs, and the one that is stopped."""


def run_ids(prefix, partition, partitions=2):
    ids = (f"{prefix}-{number}" for number in range(slots.COUNT))
    return (id for id in ids if _partition(slots.of_wf_run("default", WfRunId(id=id)), partitions) == partition)


def _key(prefix, event, partition):
    for number in range(slots.COUNT):
        id = CorrelatedEventId(key=f"{prefix}-{number}", external_event_def_id={"name": event})
        if _partition(slots.of_correlation("default", id)) == partition:
            return id.key
    raise AssertionError(f"no key is in partition {partition}")


_EVENT_RUN, _EVENT_KEY = next(run_ids("b-event-in-transit", FROZEN)), _key("sent", "released", RUNNING)
_WAIT_RUN, _WAIT_KEY = next(run_ids("b-wait-in-transit", RUNNING)), _key("awaited", "released", FROZEN)
_OFFER_RUN, _OFFER_KEY = next(run_ids("b-offer-in-transit", FROZEN)), _key("offered", "added", RUNNING)

RESULTS_IN_TRANSIT = {_EVENT_RUN: "in transit", _WAIT_RUN: "stored before", _OFFER_RUN: "one two three"}


def before_freeze(api: Api):
    api.run("holding", _EVENT_RUN, key=_EVENT_KEY)
    api.correlate(_WAIT_KEY, "released", "stored before")
    api.run("collecting", _OFFER_RUN, key=_OFFER_KEY)
    api.correlate(_OFFER_KEY, "released", "go")
    for number in range(FAILED_RUNS):
        api.run("scrapping", f"scrap-{number}", key="broken")


def leave_in_transit(api: Api, freeze):
    """Leaves two unfinished bulk jobs, and an event, a wait and an offer in an outbox. `freeze` stops FROZEN."""
    (incident,) = api.results("ListIncidents", wf_spec_name="scrapping")
    dismissal = api.call("ResolveIncident", wf_spec_name="scrapping", id=incident["id"], action="ABORT")
    freeze()
    period = {"earliest_start": "2025-01-01T00:00:00Z", "latest_start": "2025-01-02T00:00:00Z"}
    deletion = api.call(
        "CreateBulkJob", bulk_delete_wf_run={"wf_spec_name": "scrapping", "wf_run_status": "ERROR", **period}
    )
    api.correlate(_EVENT_KEY, "released", "in transit")
    api.run("holding", _WAIT_RUN, key=_WAIT_KEY)
    for content in ("one", "two", "three"):
        api.correlate(_OFFER_KEY, "added", content)
    return [dismissal["id"], deletion["id"]]
