"""Ends a job, and deletes a completed run. `runs/wf_runs.py` and `runs/deletion.py` are the specification."""

from collections.abc import Sequence

from konik.api.pb.enums_pb2 import COMPLETED, RUNNING, TASK_SUCCESS, WORKFLOW_METRIC
from konik.api.pb.internal_pb2 import RunInputs, Timer
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.context import Context, Written
from konik.statemachine.engines.python.live.scheduling import backlog
from konik.statemachine.entry import KeyChanged
from konik.statemachine.indexing import indexes, samples
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.runs import deletion, retention_rules, twins
from konik.statemachine.storage import counts, keys
from konik.statemachine.storage.encoding import milliseconds, timestamp
from konik.statemachine.storage.tables import TASK_RUNS, WF_RUNS, node_run_part, wf_spec_key
from konik.statemachine.straight import guards, steps
from konik.statemachine.straight.calls import FirstAttempt
from konik.statemachine.straight.guards import Declined
from konik.statemachine.straight.links import linked
from konik.statemachine.timing import timers
from konik.statemachine.values.value import is_null


class Runs:
    """The keys and the retention that a WfSpec's runs share, if they have no parent."""

    def __init__(self, context: Context, plan: Plan) -> None:
        if not guards.WORKFLOW.fits(plan.spec.SerializeToString()):
            raise Declined("option of the workflow")
        tenant, spec = context.tenant, (plan.name, plan.spec.id.major_version, plan.spec.id.revision)
        self._spec = spec
        self._has_words = version.INDEXED_WORDS.is_active(context.txn)
        self.subject = tenant, WORKFLOW_METRIC, *spec
        self.node_runs = counts.node_runs(tenant, *spec)
        self._has_starters = version.REQUESTERS.is_active(context.txn)
        self.running = indexes.shared_wf_run_groups(tenant, (spec, None, None, 0, RUNNING))
        self.completed = indexes.shared_wf_run_groups(tenant, (spec, None, None, 0, COMPLETED))
        self.moves = [(old, new) for old, new in zip(self.running, self.completed, strict=True) if old != new]
        self.retention = retention_rules.choose(context, plan.name, plan.retention)
        self.is_retention_declared = self.retention == plan.retention
        kinds = {kind for thread in plan.threads.values() for kind in thread.kinds}
        self.has_children, self.has_events = Kind.WAIT_FOR_CHILD_WF in kinds, Kind.EXTERNAL_EVENT in kinds
        self.bare_parts = {keys.PART_HEAP, keys.PART_KEPT_VALUE, keys.PART_NODE_OUTPUT, keys.PART_INACTIVE_THREAD_RUN}
        """The parts of a run to which no other key refers."""
        if not plan.indexed_variables:
            self.bare_parts.add(keys.PART_VARIABLE)

    def sampled(self, context: Context, id: str) -> list[bytes]:
        """Returns the run's key prefixes in the index of samples. Most runs have none."""
        level = samples.top_level(self._spec[0], id)
        is_sampled = level and version.SAMPLED_RUNS.is_active(context.txn)
        return samples.groups(context.tenant, level, *self._spec) if is_sampled else []

    def of_starter(self, context: Context, wf_run: WfRun) -> tuple[bytes, ...]:
        """Returns the run's key prefix in the index of starters, if it has one."""
        return indexes.wf_runs_of_starter(context.tenant, wf_run.started_by, False) if self._has_starters else ()

    def with_inputs(self, context: Context, inputs: Sequence[tuple[str, str]]) -> list[bytes]:
        """Returns the run's key prefixes for the paths and texts of its inputs."""
        return indexes.input_groups(context.tenant, self._spec[0], inputs, self._has_words)


def end_job(call: FirstAttempt, wf_run: WfRun, output: VariableValue) -> None:
    """Completes the job whose call has succeeded."""
    context, prefix, thread = call.context, call.prefix, wf_run.thread_runs[0]
    if not backlog.has_fuel(context):
        raise Declined("fuel")
    context.fuel += limits.FUEL_PER_WAKEUP
    runs, now_ms, now = linked(context, Runs, call.route.plan), context.now_ms, timestamp(context.now_ms)
    step = prefix + node_run_part(0, thread.current_node_position)
    steps.complete(context, step, steps.waiting(context, step), now)

    thread.output.CopyFrom(output)
    if call.task_run.masked:
        thread.output_masked = not is_null(output)
    wf_run.status = thread.status = COMPLETED
    thread.end_time.CopyFrom(now)
    wf_run.end_time.CopyFrom(now)
    id, key, started_ms = wf_run.id, prefix + keys.PART_WF_RUN, milliseconds(wf_run.start_time)
    if not runs.is_retention_declared:
        wf_run.retention.CopyFrom(runs.retention)
    if runs.retention.HasField("seconds"):
        timer = Timer()
        timer.wf_run_retention.CopyFrom(id)
        timer.subject_created_ms = now_ms
        timers.start(context, now_ms + runs.retention.seconds * 1000, key, timer)

    writes: dict[bytes, bytes | None] = {key: wf_run.SerializeToString(deterministic=True)}
    suffix, entry = keys.long(started_ms) + keys.rare_text(id.id), id.SerializeToString()
    for old, new in runs.moves:
        writes[old + suffix], writes[new + suffix] = None, entry
    context.txn.write(writes)
    if context.written is not None:
        name = call.route.plan.name
        context.note_write(Written(context.tenant, WF_RUNS, key, None, writes[key], RUNNING, COMPLETED, name))
    context.counted.append((runs.subject, "running_to_completed", now_ms - started_ms))
    context.effects.append(KeyChanged(prefix))


def on_retention_expired(context: Context, timer: Timer) -> None:
    """Deletes the run in one batch. Rarer parts than its steps and values are left to `deletion.remove_part`."""
    txn, tenant, id = context.txn, context.tenant, timer.wf_run_retention
    if id.HasField("parent_wf_run_id"):
        raise Declined("child workflow")
    name = id.id
    prefix = keys.wf_run_by_text(tenant, name)
    key = run_key = prefix + keys.PART_WF_RUN
    raw = run_raw = txn.get(key)
    if raw is None or not guards.COMPLETED_RUN.fits(raw):
        raise Declined("state of the run")
    wf_run, ended_ms = WfRun.FromString(raw), timer.subject_created_ms
    plan = context.plan(wf_spec_key(tenant, wf_run.wf_spec_id))
    assert plan is not None, "the WfSpec of a WfRun is gone"
    retention = wf_run.retention if wf_run.HasField("retention") else plan.retention
    due_ms = ended_ms + retention.seconds * 1000 if retention.HasField("seconds") else limits.TIME_MS_MAX
    if (wf_run.status, milliseconds(wf_run.end_time)) != (COMPLETED, ended_ms) or due_ms > context.now_ms:
        raise Declined("obsolete timer")
    runs = linked(context, Runs, plan)
    if runs.has_children:
        raise Declined("child workflow")
    if wf_run.greatest_threadrun_number and not plan.semantics.has_separate_threads:
        raise Declined("state of the run")  # Such a thread can have migrated without its run.
    parts, is_full = deletion.next_batch(context, txn.scan(key + b"\0", keys.after(prefix)))
    if is_full:
        raise Declined("long history")

    context.effects.append(KeyChanged(prefix))
    suffix, offset, node_runs = keys.long(milliseconds(wf_run.start_time)) + keys.rare_text(name), len(prefix), 0
    groups = *runs.completed, *runs.sampled(context, name), *runs.of_starter(context, wf_run)
    deleted = [key, *[group + suffix for group in groups]]
    for key, raw in parts:
        part = key[offset : offset + 1]
        if part in runs.bare_parts:
            deleted.append(key)
        elif part == keys.PART_NODE_RUN and not runs.has_events:
            deleted.append(key)
            node_runs += 1
        elif part == keys.PART_TASK_RUN and (call := TaskRun.FromString(raw)).status == TASK_SUCCESS:
            own = keys.long(milliseconds(call.scheduled_at)) + keys.rare_text(f"{name}/{call.id.task_guid}")
            any_status, succeeded = indexes.INDEXED[TASK_RUNS].groups(tenant, (call.task_def_id.name, TASK_SUCCESS))
            deleted += key, any_status + own, succeeded + own
        elif part == keys.PART_INPUTS:
            deleted.append(key)
            inputs = [(entry.path, entry.text) for entry in RunInputs.FromString(raw).inputs[:]]
            deleted += [group + suffix for group in runs.with_inputs(context, inputs)]
        else:
            deletion.remove_part(context, part, key, raw)
    txn.write(dict.fromkeys(deleted))
    if node_runs:
        counts.add(context, runs.node_runs, -node_runs)
    if "_" in name[1:]:
        twins.on_deleted(context, name)
    if context.written is not None:
        context.note_write(Written(tenant, WF_RUNS, run_key, run_raw, None, workflow=plan.name))
