"""Exact equality of values: the same type and content. An INT never equals a DOUBLE, and NaN equals itself."""

from collections.abc import Hashable

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.storage.encoding import canonical


def identity(value: VariableValue) -> Hashable:
    """Returns a key that is equal for two values exactly if they are equal. The order of a map is ignored.

    Structs are equal if their StructDefs have the same name and all their fields are equal. The version is ignored.
    """
    match value.WhichOneof("value"):
        case "struct":
            fields = value.struct.struct.fields
            content = frozenset((name, identity(fields[name].value)) for name in fields)
            return "struct", value.struct.struct_def_id.name, content
        case "array":
            return "array", tuple(identity(item) for item in value.array.items)
        case "map":
            return "map", frozenset((identity(entry.key), identity(entry.value)) for entry in value.map.entries)
        case "utc_timestamp":
            return "utc_timestamp", value.utc_timestamp.seconds, value.utc_timestamp.nanos
        case _:
            return canonical(value)
