"""A delayed run takes no step before its time, and none at all if it is aborted or terminated before."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.enums_pb2 import EXCEPTION
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.runs_pb2 import AbortWfRunRequest, TerminateWfRunRequest
from konik.api.pb.wf_run_pb2 import WfRun
from tests.explorer.laws.rules import rule


def _has_begun(run):
    return bool(run.thread_runs[0].current_node_position or run.greatest_threadrun_number or not run.is_delayed)


def _run(cluster):
    return cluster.get("GetWfRun", WfRunId(id=cluster.run_id), WfRun)


@rule
def code_begins_when_the_delay_is_over(t):
    if t.after.delayed_until_ms and (_has_begun(_run(t.cluster)) or t.new_attempts):
        yield "the run has begun during its delay"
    if t.before.delayed_until_ms and not t.after.delayed_until_ms and _run(t.cluster).is_delayed:
        yield "the run waits beyond its delay"


@rule
def cancelled_start_runs_no_code(t):
    methods = {"AbortWfRun": AbortWfRunRequest, "TerminateWfRun": TerminateWfRunRequest}
    for method, kind in methods.items() if t.after.delayed_until_ms else ():
        with t.cluster.fork():
            t.cluster.call(method, kind(wf_run_id=WfRunId(id=t.cluster.run_id)), Empty)
            status = _run(t.cluster).status
            t.cluster.advance(t.after.delayed_until_ms + 2_000)
            if status != EXCEPTION or _has_begun(_run(t.cluster)) or t.cluster.deliveries():
                yield f"{method} has not cancelled the start"
