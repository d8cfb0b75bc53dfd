"""A random workflow has the same outcome if it migrates, at any step, to a copy whose temporaries are renamed."""

import pytest

from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.metadata_requests_pb2 import (
    PutWorkflowMigrationPlanRequest,
)
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.testing import Cluster
from tests.samples import fuzzed
from tests.workflows.generated import library
from tests.workflows.generated.comparison import load
from tests.workflows.generated.writer import written
from tests.workflows.migrated_runs import outcome, renamed

pytestmark = pytest.mark.slow


def migrations(seed):
    """Returns how many of the runs have migrated."""
    flow = load(written(seed), f"migrating_workflow_{seed}").flow
    cluster, library.on_task[0] = Cluster(flow, retries=False), lambda: None
    old = cluster.engine.get("GetWfSpec", WfSpecId(name=flow.name), WfSpec)
    new = cluster.engine.call("PutWfSpec", renamed(old), WfSpec).id
    (expected, _), count = outcome(cluster, flow, "plain"), 0
    for number, (name, node) in enumerate(sorted(old.thread_specs["entrypoint"].nodes.items())):
        if node.shielded or node.WhichOneof("node") in ("entrypoint", "nop", "exit"):
            continue
        plan = PutWorkflowMigrationPlanRequest(name=f"plan-{number}", old_wfSpec=old.id)
        plan.major_version, plan.revision = new.major_version, new.revision
        thread = plan.thread_migrations["entrypoint"]
        thread.new_thread_name, thread.node_migrations[name].new_node_name = "entrypoint", name
        ending, moved = outcome(cluster, flow, f"run-{number}", plan)
        assert ending == expected, f"seed {seed}, node {name}\n{written(seed)}"
        count += moved
    return count


@pytest.mark.parametrize("end", [166, *fuzzed(180)])
def test_a_migration_at_any_step_changes_nothing(end):
    assert sum(map(migrations, range(160, end))), "no run reached a step of its plan"


@pytest.mark.sampled(1)
@pytest.mark.parametrize("first", range(200, 400, 20))
def test_the_same_holds_for_many_more(first):
    assert sum(map(migrations, range(first, first + 20))), "no run reached a step of its plan"


@pytest.mark.filterwarnings("ignore:.*compensations of child")
def test_a_guarded_sum_keeps_its_first_operand():
    assert migrations(354)
