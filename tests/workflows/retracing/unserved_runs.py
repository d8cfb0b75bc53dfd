"""Runs whose calls wait until a test takes them."""

from konik.api.pb.ids_pb2 import WfRunId
from konik.sdk import workflow
from konik.sdk.language.attempts import run_blocking
from konik.statemachine.storage import keys as stored_keys
from konik.statemachine.storage.tables import TASK_RUNS
from konik.testing.client import EngineClient
from konik.testing.engine import Engine
from tests.engine import invariants
from tests.workflows.retracing.library import charge


class Unserved:
    """Runs of one workflow, whose calls wait until a test takes them."""

    def __init__(self, old, ids="a"):
        self.engine = Engine()
        self.client, flow = EngineClient(self.engine), workflow(name="flow")(old)
        run_blocking(self.client.deploy(flow))
        self.runs = [run_blocking(self.client.start(flow.options(id=id))) for id in ids]

    def move(self, new, *accept):
        """Moves the first run."""
        run_blocking(self.client.deploy(workflow(name="flow")(new)))
        report = run_blocking(self.runs[0].migrate(accept=accept))
        invariants.check_queue(self.engine.view)
        invariants.check_indexes(self.engine.view)
        invariants.check_counts(self.engine.view)
        return report

    def call(self):
        return stored(self.engine, "a", stored_keys.PART_TASK_RUN, TASK_RUNS)[-1]


def stored(engine, id, part, table):
    prefix = stored_keys.wf_run("default", WfRunId(id=id)) + part
    return [table.parse(raw) for _, raw in engine.view.scan(prefix, stored_keys.after(prefix))]


def charging(cents, **options):
    configured = charge.options(**options)

    def flow() -> int:
        return configured(cents)

    return flow
