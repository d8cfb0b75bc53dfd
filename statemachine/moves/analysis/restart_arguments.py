"""Decides whether two versions restart alike, in arguments and time. See `sdk/compiler/codegen/restart_digests.py`."""

import json
from collections.abc import Container
from functools import lru_cache
from typing import Any

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.serialization import dump
from konik.statemachine.moves.analysis.early_code import early_code, is_guarded
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.node_code import code_of
from konik.statemachine.plan.structure import WorkflowStructure
from konik.statemachine.version.released.restart_slices import sliced


class RestartArguments:
    """An argument is the same if the code that can run before a restart is, or the compiler's digest for it."""

    def __init__(self, plan: Plan, handled: frozenset[str] | None, is_sliced: bool) -> None:
        """`handled` has the events whose handlers the run has started before a restart. None means any."""
        spec, module, search = plan.spec, plan.programs.document, plan.programs.search
        body = spec.thread_specs[spec.entrypoint_thread_name]
        self._passed = {name for node in body.nodes.values() for name in node.exit.restart.inputs}
        self._inputs: Container[str] = module.get("inputs", ())
        self._digests = module.get("restarts")
        if type(self._digests) is dict and handled == frozenset():
            self._digests = self._digests.get("%body", self._digests)
        self._parameters = [each.var_def.name for each in body.variable_defs if each.var_def.name in self._inputs]
        early = early_code(spec, handled)
        if is_sliced:
            early = sliced(early, module)
        used = WorkflowStructure(early, module | {"inputs": []}, search).temporaries
        # A parameter that this code neither uses nor passes has its default after a restart, in any version.
        while self._parameters and self._parameters[-1] not in used:
            self._parameters.pop()
        self._code = WorkflowStructure(
            early, module | _definitions(early, module) | {"inputs": self._parameters}, search
        )

    def _is_kept_by(self, new: RestartArguments) -> bool:
        """The structure knows parameters by position, but a value stays with a name that both versions have."""
        pairs = zip(self._parameters, new._parameters, strict=False)
        is_displaced = any(old != name and (name in self._inputs or old in new._inputs) for old, name in pairs)
        return not is_displaced and self._code.is_kept_by(new._code)

    def may_differ_in_time(self, new: RestartArguments) -> bool:
        if self._is_kept_by(new):
            return False
        before, after = self._digests, new._digests
        # A version without digests cannot be compared, so it counts as different.
        return type(before) is not dict or type(after) is not dict or before.get("") != after.get("")

    def may_differ(self, new: RestartArguments, name: str) -> bool:
        if self._is_kept_by(new):
            return False
        before, after = self._digests, new._digests
        if type(before) is not dict or type(after) is not dict:
            return name in self._passed | new._passed
        if name not in self._inputs:
            return name in new._passed and not str(after.get(name)).startswith("=")
        keys = [name, *(key for key in before if key.startswith(f"{name} "))]
        return any(before.get(key) != after.get(key) for key in keys)


def _definitions(spec: WfSpec, module: dict[str, Any]) -> dict[str, Any]:
    """Returns the module's functions and classes, without the functions and records that nothing refers to.

    Every string that equals an id counts as a reference, so a mistake can only add a consent.
    """
    functions, classes = module.get("functions", {}), module.get("classes", {})
    types = module.get("variables", {})
    pending: list[Any] = [*module.get("inputs", ())]
    nodes = [node for each in spec.thread_specs.values() for node in each.nodes.values()]
    pending += json.loads(dump(list(map(code_of, nodes))))
    # A task's error can get a class that no program names.
    only_if_named = ("record",) if any(map(is_guarded, nodes)) else ("record", "exception")
    pending += (id for id, each in classes.items() if each.get("kind") not in only_if_named)
    strings = set[str]()
    for part in pending:
        if type(part) is str and part not in strings:
            strings.add(part)
            pending += functions.get(part), classes.get(part), types.get(part)
        elif type(part) in (list, dict):
            pending += part.values() if type(part) is dict else part
    return {
        "functions": {id: functions[id] for id in sorted(strings & functions.keys())},
        "classes": {id: each for id, each in classes.items() if id in strings},
    }


of = lru_cache(32)(RestartArguments)
