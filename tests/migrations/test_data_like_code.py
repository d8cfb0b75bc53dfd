"""In JSON, the dict entry `"output": x` looks like the output of a step. Only earlier versions take it for that."""

import json

import pytest

from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import RunFailed, task, undo, workflow
from konik.statemachine import version
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.value_flows import Source
from konik.testing import Cluster
from tests.earlier_versions import cluster_of_version

TYPED = version.TYPED_ANALYSES.version


@task(retries=0)
def render(options: dict[str, str]) -> str:
    if not options["output"]:
        raise ValueError("no path")
    return options["output"]


@workflow
def report(path: str, reader: str = "") -> str:
    return render({"output": path, "for": reader})


def rescued(cluster):
    run = cluster.start(report, "")
    run.set(path="a.pdf")
    run.rescue()
    return run


def test_a_rescue_passes_a_changed_value_under_any_key():
    assert rescued(Cluster(report, retries=False)).result == "a.pdf"


@pytest.mark.usefixtures("any_version")
def test_a_cached_plan_follows_the_active_version():
    cluster = cluster_of_version(TYPED - 1)
    cluster.deploy(report)
    with pytest.raises(RunFailed, match="no path"):
        _ = rescued(cluster).result
    cluster.engine.call("konik.RaiseVersion", RaiseVersion(version=TYPED))
    assert rescued(cluster).result == "a.pdf"


@pytest.mark.parametrize("active", [TYPED - 1, TYPED])
def test_only_earlier_versions_take_dict_entries_for_code(active):
    request = report.compile()
    spec = WfSpec(thread_specs=request.thread_specs, module=request.module, entrypoint_thread_name="entrypoint")
    programs, is_typed = Plan(spec, active).programs, active == TYPED
    assert ("path" in programs.dataflow.sources("1-render-TASK")) == is_typed
    assert ("render" in programs.flows.steps[Source("input", "path")]) == is_typed
    assert ("reader" not in programs.conditions.assigned) == is_typed


@workflow
def draft(path: str) -> None:
    undo(render, {"output": path})
    render({"output": path})


@pytest.mark.parametrize("active", [TYPED - 1, TYPED])
def test_only_earlier_versions_miss_an_undo_in_json_with_spaces(active):
    request = draft.compile()
    spec = WfSpec(thread_specs=request.thread_specs, module=request.module, entrypoint_thread_name="entrypoint")
    nodes = spec.thread_specs["entrypoint"].nodes

    def finds_undo():
        return any(map(Plan(spec, active).programs.clauses["entrypoint"].registers_undo, nodes))

    assert finds_undo()
    for node in nodes.values():
        if node.nop.program:
            node.nop.program = json.dumps(json.loads(node.nop.program))
    assert finds_undo() == (active == TYPED)
