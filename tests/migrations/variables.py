"""Checks `GetVariablesAtStep` against two records of what a run really had: its Variables, and the inputs of tasks."""

from konik.api.pb.ids_pb2 import NodeRunId
from konik.testing.engine import Refused
from tests.migrations.cluster import ROOT, is_live

SHOWN = ("total", "label", "items", "order")
"""The variables that the task `show` gets."""
STEPS_MAX = 8
"""Each query retraces the run, so only some steps are checked."""


class Observer:
    """Reads the variables whenever the entrypoint thread has reached a step and no other thread can have run since."""

    def __init__(self, cluster):
        self._cluster, self._seen = cluster, {}
        self._position, self._threads, self._was_alone = -1, 0, True
        self._restarts = 0

    def __enter__(self):
        self._cluster.on_change = self._on_change
        return self

    def __exit__(self, *_):
        self._cluster.on_change = None

    def _on_change(self):
        run = self._cluster.run()
        position, threads = run.thread_runs[0].current_node_position, run.greatest_threadrun_number
        if run.restarts != self._restarts:
            self._seen.clear()
        elif is_live(run) and position > self._position and threads == self._threads and self._was_alone:
            self._seen[position] = self._cluster.variables()
        self._position, self._threads = position, threads
        self._was_alone = not (run.concurrent_handlers or run.aborted_handlers)  # A rescue resumes the aborted ones.
        self._restarts = run.restarts

    def check(self):
        """Returns the number of checked steps."""
        cluster = self._cluster
        steps = [each.id.position for each in cluster.steps() if each.WhichOneof("node_type") and _is_main(each)]
        is_alone = not cluster.run().greatest_threadrun_number
        chosen = _some([each for each in steps if each in self._seen])
        for position in chosen:
            before, after = cluster.variables_at(NodeRunId(wf_run_id=ROOT, position=position))
            _require_equal(f"before step {position}", before, self._seen[position])
            following = next((each for each in steps if each > position), None)
            if is_alone and following in self._seen:
                _require_equal(f"after step {position}", after, self._seen[following])
        return len(chosen)


def check_shown(cluster):
    """Checks the root run's calls of `show`, also those in branches and handlers. Returns their number."""
    calls = zip(cluster.calls, cluster.task_runs, strict=True)
    shown = {id.task_guid: call for call, id in calls if call.task == "show" and id.wf_run_id == ROOT}
    steps = [each for each in cluster.steps() if each.task.task_run_id.task_guid in shown] if shown else []
    steps = [each for each in steps if _is_since_restart(cluster.run(), each.id)]
    for step in _some(steps):
        try:
            before, _ = cluster.variables_at(step.id)
        except Refused as refusal:
            if cluster.run().machine_version or "has not kept the first value" not in refusal.message:
                raise
            return 0  # An earlier release has started the run, and it has since assigned an input.
        before = {name.removesuffix("_renamed"): value for name, value in before.items()}
        given = dict(zip(SHOWN, shown[step.task.task_run_id.task_guid].arguments, strict=True))
        # `variables_at` leaves out a variable that is None, as after a skipped step.
        _require_equal(f"before {step.node_name}", {name: before.get(name, "None") for name in SHOWN}, given)
    return len(_some(steps))


def _is_since_restart(run, id):
    return id.thread_run_number > run.earlier_threads if id.thread_run_number else id.position >= run.first_position


def _is_main(step):
    return step.id.thread_run_number == 0


def _some(steps):
    return steps[:: len(steps) // STEPS_MAX + 1]


def _require_equal(subject, found, expected):
    for name in sorted(found.keys() | expected.keys()):
        assert found.get(name) == expected.get(name), (
            f"{subject}, {name} is {found.get(name)}, not {expected.get(name)}"
        )
