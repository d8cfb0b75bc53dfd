"""The names that a ThreadSpec can refer to, with their static types.

A variable can be declared by any thread, because handlers and children see their ancestors' variables, and ancestry is
known only at run time. A node output must belong to a node of the same thread.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.values_pb2 import ReturnType, TypeDefinition
from konik.api.pb.wf_spec_pb2 import Node, ThreadSpec, WfSpec
from konik.api.programs.steps.kinds import Kind, kind_of
from konik.statemachine import limits
from konik.statemachine.plan.definitions import Definitions
from konik.statemachine.rejection import invalid
from konik.statemachine.values.static.inference import VOID, Known, StaticType


@dataclass(frozen=True, slots=True)
class NodeRules:
    """The registration rules of one node type.

    `check` raises INVALID_ARGUMENT for a node that can never work. `output` returns the type of the node's output. It
    can be called before `check`, so it must also refuse invalid nodes. `normalise` writes the server's defaults into
    the node.
    """

    check: Callable[[Node, ThreadScope], None]
    output: Callable[[Node, ThreadScope], StaticType] = lambda node, scope: VOID
    normalise: Callable[[Node, Definitions], None] = lambda node, definitions: None


class ThreadScope:
    """One ThreadSpec within its WfSpec. Type inference resolves names through it."""

    def __init__(
        self,
        spec: WfSpec,
        name: str,
        declared_anywhere: Mapping[str, TypeDefinition],
        definitions: Definitions,
        rules: Mapping[Kind, NodeRules],
    ) -> None:
        self.spec = spec
        self.name = name
        self.thread: ThreadSpec = spec.thread_specs[name]
        self.definitions = definitions
        self._declared_here = {v.var_def.name: v.var_def.type_def for v in self.thread.variable_defs}
        self._declared_anywhere = declared_anywhere
        self._rules = rules
        self._outputs: dict[str, StaticType] = {}
        self._resolving: list[str] = []

    def rules(self, node: Node) -> NodeRules:
        return self._rules[kind_of(node)]

    def variable(self, name: str) -> TypeDefinition | None:
        """Returns the declared type. This thread's own declaration takes precedence."""
        return self._declared_here.get(name) or self._declared_anywhere.get(name)

    def node_output(self, name: str) -> StaticType | None:
        """Returns the type of a node's output, or None if this thread has no such node.

        Raises INVALID_ARGUMENT if the type cannot be inferred.
        """
        if name not in self.thread.nodes:
            return None
        if name not in self._outputs:
            self._outputs[name] = self._resolve(name)
        return self._outputs[name]

    def spend(self, units: int) -> None:
        self.definitions.spend(units)

    def struct_def(self, id: StructDefId) -> StructDef | None:
        return self.definitions.struct_def(id)

    def _resolve(self, name: str) -> StaticType:
        if name in self._resolving:
            raise invalid(f"The output of node {name} is defined by itself")
        if len(self._resolving) >= limits.NODE_OUTPUT_CHAIN_MAX:
            raise invalid(f"More than {limits.NODE_OUTPUT_CHAIN_MAX} nodes are each defined by the output of another")
        self._resolving.append(name)
        node = self.thread.nodes[name]
        output = self.rules(node).output(node, self)
        self._resolving.pop()
        return output


def always(output: StaticType) -> Callable[[Node, ThreadScope], StaticType]:
    """Returns the `NodeRules.output` of a node type whose output always has this type."""
    return lambda node, scope: output


def declared_output(returned: ReturnType) -> StaticType:
    """Returns the return type of a definition, or VOID."""
    return Known(returned.return_type) if returned.HasField("return_type") else VOID


def scopes(spec: WfSpec, definitions: Definitions, rules: Mapping[Kind, NodeRules]) -> list[ThreadScope]:
    """Returns a scope for each ThreadSpec, sorted by name."""
    names = sorted(spec.thread_specs)
    declared: dict[str, TypeDefinition] = {}
    for name in names:
        for variable in spec.thread_specs[name].variable_defs:
            declared.setdefault(variable.var_def.name, variable.var_def.type_def)
    return [ThreadScope(spec, name, declared, definitions, rules) for name in names]
