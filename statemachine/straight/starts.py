"""Stores a new run or job with its inputs. `commands/wf_runs.py` and `runs/starts.py` are the specification."""

from collections.abc import Mapping, Sequence
from copy import deepcopy
from typing import NamedTuple

from konik.api.pb.enums_pb2 import RUNNING
from konik.api.pb.internal_pb2 import RunInputs
from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.standalone_pb2 import TaskOptions
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import PRIVATE_VAR
from konik.statemachine import version
from konik.statemachine.commands import wf_runs
from konik.statemachine.context import Context, Written
from konik.statemachine.engines.python.live.sessions import checks
from konik.statemachine.engines.python.live.steps import standalone
from konik.statemachine.indexing import index_entries
from konik.statemachine.limits.names import TASK_OPTIONS
from konik.statemachine.plan.standalone import options_in, with_options
from konik.statemachine.runs import ids, starts, variables
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.standalone import newer_call
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import counts, keys
from konik.statemachine.storage.encoding import timestamp
from konik.statemachine.storage.tables import NODE_RUNS, VARIABLES, WF_RUNS, node_run_part, variable_part
from konik.statemachine.straight import guards, steps
from konik.statemachine.straight.guards import Declined
from konik.statemachine.straight.links import linked
from konik.statemachine.straight.runs import Runs
from konik.statemachine.straight.steps import TaskStep
from konik.statemachine.values import work
from konik.statemachine.values.ingest import ingest
from konik.statemachine.values.text import input_texts
from konik.statemachine.values.value import is_null

_CACHED_BYTES_MAX = 1_024
"""A caller chooses the key under which its start is linked, so the size of that key needs a limit."""


class _Declared(NamedTuple):
    name: str
    part: bytes
    template: bytes
    """A Variable without its run, time and value."""
    default: VariableValue


class RunTemplate:
    """The version and the templates for all requests that differ only in their ids and values."""

    def __init__(
        self,
        context: Context,
        name: str,
        major: int | None,
        revision: int | None,
        signature: str,
        given: frozenset[str],
        options: bytes | None,
    ) -> None:
        blanks = dict.fromkeys(given, VariableValue())
        request = RunWfRequest(
            wf_spec_name=name, major_version=major, revision=revision, task_signature=signature, variables=blanks
        )
        if options is not None:
            request.variables[TASK_OPTIONS].bytes = options
        plan, resolved = wf_runs.resolved(context, request)
        variables.check_names(plan.entrypoint, given)
        if resolved is not request:
            raise Declined("signature")
        self.plan, self._runs, spec, main = plan, linked(context, Runs, plan), plan.spec.id, plan.entrypoint

        wf_run = WfRun(wf_spec_id=spec, status=RUNNING)
        wf_run.thread_runs.add(wf_spec_id=spec, thread_spec_name=main.name, status=RUNNING)
        if plan.semantics.has_incarnations:
            wf_run.machine_version = version.active(context.txn)
            starts.record_passed(wf_run, plan, given)
        self._has_starter = version.RUN_ACTIONS.is_active(context.txn)
        self._wf_run, self._entrypoint = (
            wf_run.SerializeToString(),
            main.nodes[main.entrypoint].fresh.SerializeToString(),
        )
        self._inputs = [(name, declared) for name, declared in main.types.items() if name in given]
        if plan.spec.job.searchable or any(each.readable for each in main.variables.values()):
            raise Declined("searchable fields")
        self._fields = plan.spec.input_index.fields[:]
        self._readable = [name for name, declared in main.types.items() if not declared.masked]
        self._variables = []
        for name, declared in main.variables.items():
            if name in given or not (plan.is_task and name == TASK_OPTIONS):
                variable = Variable(wf_spec_id=spec, masked=declared.var_def.type_def.masked)
                variable.id.name = name
                template, default = variable.SerializeToString(), declared.var_def.default_value
                self._variables.append(_Declared(name, variable_part(0, name), template, default))
        if plan.is_task:
            self._link_call(context, request)

    def _link_call(self, context: Context, request: RunWfRequest) -> None:
        plan, given = self.plan, request.variables
        assert plan.task_node is not None
        standalone.check_start(context, plan, given)
        node, newer = deepcopy(plan.task_node.node), newer_call(context, plan)
        options = options_in(given[TASK_OPTIONS].bytes) if TASK_OPTIONS in given else TaskOptions()
        node.task.CopyFrom(with_options(newer or node.task, options))
        self._has_own_permits = "permits" in options.fields
        self._parameters = [each.variable_name for each in node.task.variables]
        omitted = [position for position, name in enumerate(self._parameters) if name not in given]
        self._step = TaskStep(context, plan, plan.task_node, node, [*omitted, *options.defaulted])

    def store(self, context: Context, request: RunWfRequest) -> tuple[bytes, WfRun]:
        """Returns the run's key prefix and the run. A job then has its call, and a workflow is at its ENTRYPOINT."""
        plan, runs, now, is_named = self.plan, self._runs, timestamp(context.now_ms), request.HasField("id")
        wf_runs.require_version(request, plan)
        name = request.id if is_named else wf_runs.generated_id(context, request)
        prefix = keys.wf_run_by_text(context.tenant, name)
        if context.txn.get(prefix + keys.PART_WF_RUN) is not None:
            raise Declined("existing id")
        if (plan.events_since_start or plan.entrypoint.interrupts) and context.txn.first(prefix, keys.after(prefix)):
            raise Declined("early event")
        given: Mapping[str, VariableValue] = request.variables
        if plan.programs.class_checks:
            given = (building := wf_runs.building_of_inputs(context, plan, ())).built(plan, "input", given)
            building.finish()
        values = {each: ingest(given[each], declared, each, context) for each, declared in self._inputs}
        if not plan.is_task:
            engine_of(plan).check_inputs(context, plan, values)
        elif refusal := checks.of_inputs(context, plan, values):
            raise refusal

        wf_run = WfRun.FromString(self._wf_run)
        id = wf_run.id
        id.id = name
        wf_runs.pass_on(request, wf_run)
        if self._has_starter:
            wf_run.started_by = context.principal
        wf_run.start_time.CopyFrom(now)
        wf_run.thread_runs[0].start_time.CopyFrom(now)
        if plan.semantics.has_incarnations:
            if is_named:
                wf_run.incarnation = ids.incarnation(context, None)
            wf_run.start_arrival = context.next_arrival()
        context.store(WF_RUNS, key := prefix + keys.PART_WF_RUN, wf_run, RUNNING)
        if context.written is not None:
            raw = context.txn.get(key)
            context.note_write(Written(context.tenant, WF_RUNS, key, None, raw, None, RUNNING, plan.name))
        context.counted.append((runs.subject, "started", 0))

        writes = self._new_variables(context, prefix, name, values)
        groups = [*runs.running, *runs.sampled(context, name), *runs.of_starter(context, wf_run)]
        if texts := self._texts(values):
            record = RunInputs(id=id, wf_spec_name=plan.name, start_time=now)
            for path, text in texts:
                record.inputs.add(path=path, text=text)
            groups += runs.with_inputs(context, texts)
            writes[prefix + keys.PART_INPUTS] = record.SerializeToString()
        suffix, entry = keys.long(context.now_ms) + keys.rare_text(name), id.SerializeToString()
        for group in groups:
            writes[group + suffix] = entry
        context.txn.write(writes)

        if plan.is_task:
            self._start_call(context, prefix, wf_run, values)
        else:
            context.store(NODE_RUNS, prefix + node_run_part(0, 0), steps.new(context, self._entrypoint, wf_run, 0, 0))
            counts.add(context, runs.node_runs, 1)
        return prefix, wf_run

    def _new_variables(
        self, context: Context, prefix: bytes, run: str, values: dict[str, VariableValue]
    ) -> dict[bytes, bytes]:
        """Returns the Variables by their keys, and adds the defaults to `values`."""
        common, writes, keeps_null = Variable(), {}, self.plan.semantics.keeps_null
        common.id.wf_run_id.id = run
        common.created_at.CopyFrom(timestamp(context.now_ms))
        shared = common.SerializeToString()
        for name, part, template, default in self._variables:
            if name not in values or (not keeps_null and is_null(values[name])):
                values[name] = default
            variable = Variable.FromString(template + shared)  # Parsing merges the two.
            variable.value.CopyFrom(values[name])
            writes[prefix + part] = raw = variable.SerializeToString(deterministic=True)
            context.require_capacity(VARIABLES, len(raw))
            context.spend(work.PER_OBJECT + len(raw) // work.STORED_BYTES_PER_UNIT)
            if name in self.plan.indexed_variables:
                index_entries.update(context, VARIABLES, None, variable)
            if context.written is not None and self.plan.variables[name].access_level != PRIVATE_VAR:
                context.note_write(
                    Written(context.tenant, VARIABLES, prefix + part, None, raw, workflow=self.plan.name)
                )
        return writes

    def _texts(self, values: Mapping[str, VariableValue]) -> list[tuple[str, str]]:
        """Returns the paths and the strings by which the run can be found."""
        if self._fields:
            return sorted(
                dict(input_texts.texts(self._fields, {name: values[name] for name in self._readable})).items()
            )
        names = self.plan.indexed_arguments
        return [(name, text) for name in names if (text := input_texts.own_text(values[name])) is not None]

    def _start_call(self, context: Context, prefix: bytes, wf_run: WfRun, values: Mapping[str, VariableValue]) -> None:
        step, arguments = self._step, [values[name] for name in self._parameters]
        context.spend(work.PER_PART * len(arguments) + sum(map(work.of_passing, arguments)))
        route: tuple[Sequence[Permit], str] = (), ""
        if step.has_route:
            run = Run(context, prefix, wf_run, self.plan)
            own = options_in(values[TASK_OPTIONS].bytes).task.permits[:] if self._has_own_permits else ()
            route = step.evaluate_route(run, run.threads[0], own)
        step.start(context, prefix, wf_run, steps.new(context, step.node_run, wf_run, 0, 0), arguments, *route)


def of(context: Context, request: RunWfRequest) -> RunTemplate:
    major = request.major_version if request.HasField("major_version") else None
    revision = request.revision if request.HasField("revision") else None
    given, signature = frozenset(request.variables), request.task_signature
    options = request.variables[TASK_OPTIONS].bytes if TASK_OPTIONS in given else None
    if len(signature) + len(options or b"") > _CACHED_BYTES_MAX:
        raise Declined("large value")
    if options is not None and not guards.OPTIONS.fits(options):
        raise Declined("option of the call")
    options = options and _without_terms(options)
    return linked(context, RunTemplate, request.wf_spec_name, major, revision, signature, given, options)


def _without_terms(raw: bytes) -> bytes:
    """Removes the values from a job's requests for permits, so that all keys of a limit share one template."""
    options = TaskOptions.FromString(raw)
    for request in options.task.permits[:]:
        for term in request.key, request.cost, request.priority, request.share, request.weight:
            if term.HasField("literal_value"):
                term.literal_value.Clear()
    return options.SerializeToString()
