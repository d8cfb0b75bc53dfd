"""Decides whether two versions restart alike, in arguments and time. See `sdk/compiler/restart_digests.py`."""

from collections.abc import Container
from typing import Any

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine.plan.structure import WorkflowStructure, leading_to


class RestartArguments:
    """A module before language version 4 has no digests, so all code that can run before a restart counts."""

    def __init__(self, spec: WfSpec, module: dict[str, Any]) -> None:
        body = spec.thread_specs[spec.entrypoint_thread_name]
        exits = {name: node.exit.restart for name, node in body.nodes.items() if node.exit.HasField("restart")}
        self._passed = {name for each in exits.values() for name in each.inputs}
        self._inputs: Container[str] = module.get("inputs", ())
        self._digests = module.get("restarts")
        self._code = WorkflowStructure(spec, module, leading_to(body, exits))
        self._parameters = [each.var_def.name for each in body.variable_defs if each.var_def.name in self._inputs]

    def _is_kept_by(self, new: "RestartArguments") -> bool:
        """The structure knows parameters by position, but a value stays with a name that both versions have."""
        pairs = zip(self._parameters, new._parameters, strict=False)
        return all(old == name or name not in self._inputs for old, name in pairs) and self._code.is_kept_by(new._code)

    def _digests_for(self, *, has_handled: bool) -> object:
        if has_handled or type(self._digests) is not dict:
            return self._digests
        return self._digests.get("%body", self._digests)

    def may_differ_in_time(self, new: "RestartArguments", *, has_handled: bool) -> bool:
        """The code of the handlers counts only if the run `has_handled` an interrupt before a restart, or may have."""
        if self._is_kept_by(new):
            return False
        before, after = (each._digests_for(has_handled=has_handled) for each in (self, new))
        return type(before) is not dict or type(after) is not dict or before.get("") != after.get("")

    def may_differ(self, new: "RestartArguments", name: str, *, has_handled: bool) -> bool:
        if self._is_kept_by(new):
            return False
        before, after = (each._digests_for(has_handled=has_handled) for each in (self, new))
        if type(before) is not dict or type(after) is not dict:
            return name in self._passed | new._passed
        if name not in self._inputs:
            return name in new._passed and not str(after.get(name)).startswith("=")
        keys = [name, *(key for key in before if key.startswith(f"{name} "))]
        return any(before.get(key) != after.get(key) for key in keys)
