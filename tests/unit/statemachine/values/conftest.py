"""A scope made of two dictionaries, for tests that evaluate something. It knows the StructDefs `STRUCT_DEFS`."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

import pytest

from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.values.documents import Documents
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.json_path.dialects import Dialect
from tests.unit.statemachine.known_struct_defs import STRUCT_DEFS


@dataclass
class DictScope:
    variables: Mapping[str, VariableValue] = field(default_factory=dict)
    outputs: Mapping[str, VariableValue] = field(default_factory=dict)
    documents: Documents = field(default_factory=Documents)

    def variable(self, name: str) -> VariableValue:
        if name not in self.variables:
            raise EvaluationError(f"{name} is not in scope")
        return self.variables[name]

    def json_path_dialect(self) -> Dialect:
        return Dialect.LITTLEHORSE

    def node_output(self, node_name: str) -> VariableValue:
        if node_name not in self.outputs:
            raise EvaluationError(f"Specified node {node_name} has no output")
        return self.outputs[node_name]

    def spend(self, units: int) -> None:
        pass

    def struct_def(self, id: StructDefId) -> StructDef | None:
        return STRUCT_DEFS.struct_def(id)


@pytest.fixture(scope="session")
def scope_of() -> Callable[..., DictScope]:
    return DictScope
