"""Versions a WfSpec: decides which changes are allowed, and which number the new version gets.

A change that a user of the old version could notice is breaking, and starts a new major version. Any other change is a
revision. A variable that was once public or required is frozen, and keeps its type, unless one of the two versions
has a module.
"""

import json
from collections.abc import Iterable, Iterator

from konik.api.pb.metadata_requests_pb2 import MINOR_REVISION_UPDATES, NO_UPDATES, AllowedUpdateType
from konik.api.pb.wf_spec_pb2 import PUBLIC_VAR, Node, ThreadVarDef, WfSpec
from konik.statemachine.limits.names import INPUT
from konik.statemachine.plan.annotations import clear_annotations, copy_annotations
from konik.statemachine.plan.checks.threads import thread_output
from konik.statemachine.plan.definitions import Definitions
from konik.statemachine.plan.nodes import RULES
from konik.statemachine.plan.scope import scopes
from konik.statemachine.rejection import Rejection, already_exists, failed_precondition, invalid
from konik.statemachine.storage.encoding import canonical, same
from konik.statemachine.values import types
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.static.inference import UNKNOWN, StaticType


def succeed(spec: WfSpec, latest: WfSpec | None, allowed: AllowedUpdateType, definitions: Definitions) -> WfSpec:
    """Returns the new latest version: `latest` if the checked `spec` equals it, and `spec` otherwise.

    It fills in the version and frozen variables of `spec`, but not `created_at`. Raises INVALID_ARGUMENT if a frozen
    variable changes its type, and ALREADY_EXISTS or FAILED_PRECONDITION if `allowed` forbids the update.
    """
    if latest is None:
        spec.frozen_variables.extend(_frozen(spec, ()))
        return spec
    if not (spec.module or latest.module):
        _check_frozen(spec, latest)
    spec.frozen_variables.extend(_frozen(spec, latest.frozen_variables))
    if _is_same(spec, latest):
        return latest
    breaking = _is_breaking(spec, latest, definitions)
    _check_allowed(breaking, allowed)
    spec.id.major_version = latest.id.major_version + 1 if breaking else latest.id.major_version
    spec.id.revision = 0 if breaking else latest.id.revision + 1
    return spec


def _is_same(spec: WfSpec, latest: WfSpec) -> bool:
    renumbered = WfSpec()
    renumbered.CopyFrom(spec)
    renumbered.id.CopyFrom(latest.id)
    renumbered.created_at.CopyFrom(latest.created_at)
    renumbered.json_path_dialect = latest.json_path_dialect
    return same(_without_sources(renumbered), _without_sources(latest))


def _without_sources(spec: WfSpec) -> WfSpec:
    """Moving a workflow within its file, or editing a comment, must not make a new version."""
    if not spec.module:
        return spec
    bare = WfSpec()
    bare.CopyFrom(spec)
    bare.ClearField("sources")
    for node in _nodes(bare).values():
        clear_annotations(node)
    return bare


def copy_sources(spec: WfSpec, stored: WfSpec) -> bool:
    """Gives a stored version the source text and lines of `spec`. Returns False if their programs differ."""
    given, kept = _nodes(spec), _nodes(stored)
    if given.keys() != kept.keys() or any(given[name].nop.program != kept[name].nop.program for name in kept):
        return False
    del stored.sources[:]
    stored.sources.extend(spec.sources)
    for name, node in kept.items():
        copy_annotations(given[name], node)
    return True


def _nodes(spec: WfSpec) -> dict[tuple[str, str], Node]:
    threads = sorted(spec.thread_specs.items())
    return {(name, node): thread.nodes[node] for name, thread in threads for node in sorted(thread.nodes)}


def _frozen(spec: WfSpec, before: Iterable[ThreadVarDef]) -> list[ThreadVarDef]:
    """Returns the frozen variables, sorted by name. An earlier one stays frozen unless it is declared again."""
    declared = {variable.var_def.name for variable in _variables(spec)}
    kept = [variable for variable in before if variable.var_def.name not in declared]
    frozen = {(v.var_def.name, canonical(v)): v for v in (*_required(spec), *_public(spec), *kept)}
    return [frozen[key] for key in sorted(frozen)]


def _check_frozen(spec: WfSpec, latest: WfSpec) -> None:
    frozen = {variable.var_def.name: variable.var_def.type_def for variable in latest.frozen_variables}
    for variable in _variables(spec):
        name, given = variable.var_def.name, variable.var_def.type_def
        if name in frozen and name != INPUT and not types.equal(given, frozen[name]):
            raise invalid(
                f"Variable {name} must be of type {types.text(frozen[name])} not {types.text(given)} "
                "as it was formerly declared a PUBLIC_VAR"
            )


def _is_breaking(spec: WfSpec, latest: WfSpec, definitions: Definitions) -> bool:
    return (
        set(map(canonical, _public(spec))) != set(map(canonical, _public(latest)))
        or set(map(canonical, _required(spec))) != set(map(canonical, _required(latest)))
        or _output(spec, definitions) != _output(latest, definitions)
        or not _input_types(latest).items() <= _input_types(spec).items()
    )


def _input_types(spec: WfSpec) -> dict[str, str]:
    """Returns the Python type of each input, including the optional ones. Empty for a WfSpec without a module."""
    module = json.loads(spec.module or "{}")
    types_by_name = module.get("variables", {})
    return {name: json.dumps(types_by_name.get(name)) for name in module.get("inputs", ())}


def _check_allowed(breaking: bool, allowed: AllowedUpdateType) -> None:
    if allowed == NO_UPDATES:
        raise already_exists("WfSpec already exists.")
    if allowed == MINOR_REVISION_UPDATES and breaking:
        raise failed_precondition("The resulting WfSpec has a breaking change.")


def _output(spec: WfSpec, definitions: Definitions) -> StaticType:
    """Returns the WfSpec's output type. It can be unknown for an old version, whose definitions may be deleted."""
    by_name = {scope.name: scope for scope in scopes(spec, definitions, RULES)}
    try:
        return thread_output(by_name[spec.entrypoint_thread_name])
    except Rejection, InvalidValue:
        return UNKNOWN


def _variables(spec: WfSpec) -> Iterator[ThreadVarDef]:
    for name in sorted(spec.thread_specs):
        yield from spec.thread_specs[name].variable_defs


def _public(spec: WfSpec) -> list[ThreadVarDef]:
    return [variable for variable in _variables(spec) if variable.access_level == PUBLIC_VAR]


def _required(spec: WfSpec) -> list[ThreadVarDef]:
    return [variable for variable in spec.thread_specs[spec.entrypoint_thread_name].variable_defs if variable.required]
