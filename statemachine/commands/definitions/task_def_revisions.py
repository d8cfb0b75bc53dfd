"""Adds revisions to a TaskDef. The caller decides what is compatible, because only it knows the Python types."""

from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.task_def_pb2 import TaskDef, TaskDefRevision
from konik.api.pb.values_pb2 import TypeDefinition
from konik.statemachine import limits
from konik.statemachine.rejection import already_exists, failed_precondition, invalid
from konik.statemachine.values import types


def revise(stored: TaskDef, request: PutTaskDefRequest) -> None:
    """Gives the TaskDef a revision with the request's fingerprint, unless it has one.

    Raises ALREADY_EXISTS if the request does not follow the latest revision, and FAILED_PRECONDITION at the limit.
    """
    if len(request.fingerprint.encode()) > limits.FINGERPRINT_BYTES_MAX:
        raise invalid(f"a fingerprint has {limits.FINGERPRINT_BYTES_MAX} bytes at most")
    if not stored.revisions:
        stored.revisions.add(input_vars=stored.input_vars, return_type=stored.return_type)
    found = next((each for each in stored.revisions if each.fingerprint == request.fingerprint), None)
    if found is None:
        first = stored.revisions[0]
        found = first if not first.fingerprint and _has_same_types(first, request) else _added(stored, request)
        found.fingerprint, found.signature = request.fingerprint, request.signature
    found.is_forced |= request.is_forced
    merge_masks(stored, request)


def _added(stored: TaskDef, request: PutTaskDefRequest) -> TaskDefRevision:
    latest = len(stored.revisions)
    if request.follows_revision != latest:
        raise already_exists(f"TaskDef [{request.name}] already exists with another signature (revision {latest}).")
    if latest >= limits.TASK_DEF_REVISIONS_MAX:
        raise failed_precondition(f"TaskDef {request.name} has reached {latest} revisions. Give the task a new name")
    added = stored.revisions.add(input_vars=request.input_vars, return_type=request.return_type)
    added.begins_stored_result, added.adds_members = request.begins_stored_result, request.adds_members
    return added


def _has_same_types(first: TaskDefRevision, request: PutTaskDefRequest) -> bool:
    """Inputs may be renamed but not swapped. Masks and the versions of StructDefs do not count."""
    names = [each.name for each in first.input_vars]
    if len(names) != len(request.input_vars) or _types(first).keys() != _types(request).keys():
        return False
    if any(each.name != name and each.name in names for each, name in zip(request.input_vars, names, strict=True)):
        return False
    return all(
        (types.alike(one, other) and one.is_any == other.is_any)
        or one.struct_def_id.name == other.struct_def_id.name != ""
        for one, other in zip(_types(first).values(), _types(request).values(), strict=True)
    )


def merge_masks(stored: TaskDef, request: PutTaskDefRequest | TaskDef) -> None:
    """Masks an input or the result in every revision if the request or one revision masks it."""
    signatures = [_types(stored), *map(_types, stored.revisions)]
    masked = {position for each in (*signatures, _types(request)) for position in each if each[position].masked}
    for signature in signatures:
        for position in masked & signature.keys():
            signature[position].masked = True


def _types(of: PutTaskDefRequest | TaskDef | TaskDefRevision) -> dict[int, TypeDefinition]:
    """Returns the types of the inputs by position, and that of the result at -1."""
    result = {-1: of.return_type.return_type} if of.return_type.HasField("return_type") else {}
    return {position: each.type_def for position, each in enumerate(of.input_vars)} | result
