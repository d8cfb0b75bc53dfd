"""Chooses the version with which a standalone task starts. `plan/standalone.py` describes its WfSpec.

The worker that has registered last defines the latest version, so options follow a deploy and a rollback alike. While
workers differ, a caller's signature can be older or newer than that version's.
"""

from collections.abc import Collection, Iterator, Mapping
from copy import deepcopy
from itertools import islice

from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.definitions import fingerprint_key
from konik.statemachine.names import TASK_OPTIONS, TASK_PREFIX
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.standalone import call_of, has_same_options, options_in
from konik.statemachine.rejection import not_found
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TASK_DEFS, task_def_key, wf_spec_prefix


def callers_version(reader: Reader, name: str, inputs: Collection[str], signature: str) -> Plan:
    """Returns the version that has the caller's signature, or else takes its inputs. Raises NOT_FOUND."""
    return _versions(reader, name, inputs, signature)[0]


def start_of(reader: Reader, request: RunWfRequest) -> tuple[Plan, RunWfRequest]:
    """Returns the version to start, and the request with that version's parameter names. Raises NOT_FOUND."""
    own, latest = _versions(reader, request.wf_spec_name, request.variables, request.task_signature)
    if own is latest:
        return own, request
    mine, theirs = call_of(own.spec), call_of(latest.spec)
    if mine.task_def_revision > theirs.task_def_revision or len(mine.variables) > len(theirs.variables):
        return own, request  # The last worker cannot read the arguments.
    # A worker gets its arguments by position, so a parameter may have had another name.
    names = {a.variable_name: b.variable_name for a, b in zip(mine.variables, theirs.variables, strict=False)}
    before, after = own.entrypoint.variables, latest.entrypoint.variables
    omitted = [each for each in names if each not in request.variables and not before[each].required]
    has_same_defaults = all(
        before[each].var_def.default_value == after[names[each]].var_def.default_value for each in omitted
    )
    # Old workers can serve only the caller's own version, so it is left only for changed options or defaults.
    if has_same_defaults and has_same_options(mine, theirs):
        return own, request
    if _takes(latest, request.variables):
        return latest, request
    if not _takes(own, request.variables):
        return own, request  # The refusal then has the caller's names.
    kept = {each: before[each].var_def.default_value for each in omitted if after[names[each]].required}
    renamed = _renamed(request, {**request.variables, **kept}, names)
    return (latest, renamed) if _takes(latest, renamed.variables) else (own, request)


def _renamed(request: RunWfRequest, inputs: Mapping[str, VariableValue], names: Mapping[str, str]) -> RunWfRequest:
    renamed = deepcopy(request)
    renamed.ClearField("variables")
    for name, value in inputs.items():
        renamed.variables[names.get(name, name)].CopyFrom(value)
    if raw := inputs.get(TASK_OPTIONS, VariableValue()).bytes:
        options = options_in(raw)
        options.masked[:] = [names.get(each, each) for each in options.masked]
        renamed.variables[TASK_OPTIONS].bytes = options.SerializeToString(deterministic=True)
    return renamed


def _versions(reader: Reader, name: str, inputs: Collection[str], signature: str) -> tuple[Plan, Plan]:
    """Returns the caller's version and the latest one."""
    prefix, task = wf_spec_prefix(reader.tenant, name), name.removeprefix(TASK_PREFIX)
    if (found := reader.first(prefix, keys.after(prefix))) is None:
        raise not_found(
            f"no worker has registered the task {task} for standalone starts. Start a Python worker of Konik 0.4.0 or "
            "later that serves it, or start the task once from Python with the permission to register tasks"
        )
    latest = _plan(reader, found[0])
    if signature == latest.spec.fingerprint or (not signature and _takes(latest, inputs)):
        return latest, latest
    if not signature:
        plans = (_plan(reader, each) for each in _keys(reader, prefix))
        own = next((each for each in plans if _takes(each, inputs)), latest)
    elif (key := fingerprint_key(reader, name, signature)) is not None:
        own = _plan(reader, key)
    else:
        raise not_found(
            f"no worker has registered the task {task} with this caller's signature. Start a worker that has the "
            "caller's code, or give the caller the permission to register tasks"
        )
    if _is_forced_between(reader, task, own, latest):
        raise not_found(
            f"the task {task} has changed incompatibly since this caller's signature, so its workers could misread "
            "the call. Update the caller, or roll the workers back"
        )
    return own, latest


def _is_forced_between(reader: Reader, task: str, own: Plan, latest: Plan) -> bool:
    """A worker gets the calls of all earlier revisions, also those that it was not checked against."""
    first, last = (max(1, call_of(each.spec).task_def_revision) for each in (own, latest))
    task_def = reader.definition(TASK_DEFS, task_def_key(reader.tenant, task)) if first < last else None
    return task_def is not None and any(each.is_forced for each in task_def.revisions[first:last])


def _keys(reader: Reader, prefix: bytes) -> Iterator[bytes]:
    return (key for key, _ in islice(reader.scan(prefix, keys.after(prefix)), limits.TASK_VERSIONS_TRIED_MAX))


def _plan(reader: Reader, key: bytes) -> Plan:
    plan = reader.plan(key)
    assert plan is not None, "a stored WfSpec has no plan"
    return plan


def _takes(plan: Plan, inputs: Collection[str]) -> bool:
    declared = plan.entrypoint.variables
    return declared.keys() >= set(inputs) and all(name in inputs for name, each in declared.items() if each.required)
