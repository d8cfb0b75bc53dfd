"""Decides whether two versions restart alike, in arguments and time. See `sdk/compiler/restart_digests.py`."""

from collections.abc import Container
from typing import Any

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine.plan.dataflow import programs_of
from konik.statemachine.programs import language


class RestartArguments:
    def __init__(self, spec: WfSpec, module: dict[str, Any]) -> None:
        threads = sorted(spec.thread_specs.items())
        nodes = [item for _, thread in threads for item in sorted(thread.nodes.items())]
        self._passed = {name for _, node in nodes for name in node.exit.restart.inputs}
        self._inputs: Container[str] = module.get("inputs", ())
        self._digests = module.get("restarts")
        self._sleeps = [node.sleep for _, node in nodes]
        self._code = (
            [(name, list(programs_of(node)), node.failure_edges[:]) for name, node in nodes],
            [thread.variable_defs[:] for _, thread in threads],
            module.get("functions", {}) | {language.FUNCTION: None},
            [module.get("classes"), module.get("decimal")],
        )

    def may_differ_in_time(self, new: "RestartArguments") -> bool:
        if type(self._digests) is not dict or type(new._digests) is not dict:
            return self._code != new._code or self._sleeps != new._sleeps
        return self._digests.get("") != new._digests.get("")

    def may_differ(self, new: "RestartArguments", name: str) -> bool:
        """A module before language version 4 has no digests, so all its code counts."""
        if type(self._digests) is not dict or type(new._digests) is not dict:
            return name in self._passed | new._passed and self._code != new._code
        if name not in self._inputs:
            return name in new._passed and not str(new._digests.get(name)).startswith("=")
        keys = [name, *(key for key in self._digests if key.startswith(f"{name} "))]
        return any(self._digests.get(key) != new._digests.get(key) for key in keys)
