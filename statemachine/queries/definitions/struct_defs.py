"""Reading StructDefs, and checking whether a schema could be the next version."""

from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.metadata_requests_pb2 import ValidateStructDefEvolutionRequest, ValidateStructDefEvolutionResponse
from konik.api.pb.queries_pb2 import SearchStructDefRequest, StructDefIdList
from konik.api.pb.security_pb2 import ACL_STRUCT, READ
from konik.api.pb.struct_def_pb2 import StructDef
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.plan.intake import admitted_schema
from konik.statemachine.queries.shared.pagination import beginning_with, everything, fill
from konik.statemachine.registry import query
from konik.statemachine.rejection import not_found
from konik.statemachine.storage import keys
from konik.statemachine.values.schemas import incompatible_fields


@query("GetStructDef", StructDefId, (ACL_STRUCT, READ))
def get_struct_def(reader: Reader, request: StructDefId) -> StructDef:
    """Returns one version of a StructDef. Version -1 means the latest."""
    found = reader.struct_def(request)
    if found is None:
        raise not_found(f"Couldn't find StructDef {request.name} version {request.version}")
    return found


@query("SearchStructDef", SearchStructDefRequest, (ACL_STRUCT, READ))
def search_struct_def(reader: Reader, request: SearchStructDefRequest) -> StructDefIdList:
    """Finds StructDefs, ordered by name and version."""
    name = keys.text(request.name) if request.name else keys.text_prefix(request.prefix)
    wanted = everything(indexes.struct_defs(reader.tenant) + name)
    return fill(reader, request, StructDefIdList(), wanted, pick=beginning_with(request.prefix, StructDefId.FromString))


@query("ValidateStructDefEvolution", ValidateStructDefEvolutionRequest, (ACL_STRUCT, READ), "struct_def_id")
def validate_struct_def_evolution(
    reader: Reader, request: ValidateStructDefEvolutionRequest
) -> ValidateStructDefEvolutionResponse:
    """Checks that the schema is compatible with the stored one, if any. Raises INVALID_ARGUMENT if it is invalid."""
    schema = admitted_schema(request.struct_def, "StructDef evolution request invalid", reader)
    stored = reader.struct_def(request.struct_def_id)
    fields = incompatible_fields(schema, stored.struct_def, request.compatibility_type) if stored is not None else []
    return ValidateStructDefEvolutionResponse(is_valid=not fields)
