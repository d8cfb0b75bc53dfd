"""Commands on StructDefs, which are named schemas. A compatible change creates the next version."""

from copy import deepcopy
from itertools import islice

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.metadata_requests_pb2 import (
    DeleteStructDefRequest,
    PutStructDefRequest,
    StructDefCompatibilityType,
)
from konik.api.pb.security_pb2 import ACL_STRUCT, WRITE_METADATA
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.values_pb2 import InlineStructDef
from konik.statemachine import limits
from konik.statemachine.commands.definitions.usage import Definition, require_unused
from konik.statemachine.context import Context, Reader
from konik.statemachine.limits.names import require_name
from konik.statemachine.plan.intake import admitted_schema
from konik.statemachine.registry import command, survey
from konik.statemachine.rejection import invalid, not_found
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import same, set_timestamp
from konik.statemachine.storage.tables import STRUCT_DEFS, struct_def_key, struct_def_prefix
from konik.statemachine.values.schemas import incompatible_fields
from konik.statemachine.values.struct_defs import LATEST
from konik.statemachine.values.walk import walk


@command("PutStructDef", PutStructDefRequest, (ACL_STRUCT, WRITE_METADATA))
def put_struct_def(context: Context, request: PutStructDefRequest) -> StructDef:
    """Stores the schema as the next version, or returns the latest one if it is equal, including descriptions.

    Raises INVALID_ARGUMENT if the schema is invalid, or incompatible with the latest version.
    """
    require_name("StructDef", request.name)
    definition = StructDef(id=StructDefId(name=request.name))
    definition.struct_def.CopyFrom(admitted_schema(request.struct_def, "StructDef validation failed", context))
    if request.HasField("description"):
        definition.description = request.description
    latest = context.struct_def(StructDefId(name=request.name, version=LATEST))
    if latest is not None:
        definition.id.version = latest.id.version
        definition.created_at.CopyFrom(latest.created_at)
        if same(definition, latest):
            return latest
        if request.unless_known and (earlier := _earlier_equal(context, definition)) is not None:
            return earlier
        _check_evolution(definition, latest, request.allowed_updates)
        definition.id.version += 1
    set_timestamp(definition.created_at, context.now_ms)
    context.save(STRUCT_DEFS, struct_def_key(context.tenant, definition.id), definition)
    return definition


def _earlier_equal(context: Context, definition: StructDef) -> StructDef | None:
    """Returns the latest of the recent versions that has the same fields and description."""
    prefix = struct_def_prefix(context.tenant, definition.id.name)
    fields = _unpinned(definition)
    for _, raw in islice(context.scan(prefix, keys.after(prefix)), limits.COMPARED_STRUCT_DEFS_MAX):
        context.spend(len(raw))
        earlier = STRUCT_DEFS.parse(raw)
        if earlier.description == definition.description and _unpinned(earlier) == fields:
            return earlier
    return None


def _unpinned(definition: StructDef) -> InlineStructDef:
    """Returns the fields without the versions of nested structs, for which a request always gets the latest."""
    fields = deepcopy(definition.struct_def)
    for _, part in walk(fields, ""):
        if isinstance(part, StructDefId):
            part.version = LATEST
    return fields


def _check_evolution(new: StructDef, latest: StructDef, allowed: StructDefCompatibilityType) -> None:
    fields = incompatible_fields(new.struct_def, latest.struct_def, allowed)
    if fields:
        mode = StructDefCompatibilityType.Name(allowed)
        raise invalid(
            f"Incompatible StructDef evolution on field(s): [{', '.join(fields)}] using {mode} compatibility type"
        )


@survey("DeleteStructDef")
def _check_deletion(reader: Reader, request: DeleteStructDefRequest) -> None:
    id = request.id
    if id.version < 0 or reader.struct_def(id) is None:
        raise not_found(f"Couldn't find provided StructDef {id.name} version {id.version}")
    require_unused(reader, request, Definition("StructDef", id.name, (id.version,)))


@command("DeleteStructDef", DeleteStructDefRequest, (ACL_STRUCT, WRITE_METADATA), "id")
def delete_struct_def(context: Context, request: DeleteStructDefRequest) -> Empty:
    """Deletes exactly that version, even if other definitions name it. Raises NOT_FOUND or FAILED_PRECONDITION."""
    _check_deletion(context, request)
    context.remove(STRUCT_DEFS, struct_def_key(context.tenant, request.id))
    return Empty()
