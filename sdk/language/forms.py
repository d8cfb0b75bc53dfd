"""Forms for people. A record class defines the UserTaskDef, and an instance is a completed form."""

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.enums_pb2 import DOUBLE
from konik.api.pb.ids_pb2 import UserTaskRunId, WfRunId
from konik.api.pb.queries_pb2 import ListUserTaskRunRequest, UserTaskRunList
from konik.api.pb.user_task_pb2 import (
    ASSIGNED,
    UNASSIGNED,
    CompleteUserTaskRunRequest,
    UserTaskDef,
    UserTaskField,
    UserTaskRun,
)
from konik.api.pb.user_task_requests_pb2 import PutUserTaskDefRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.errors import InvalidArgument, NotFound, PermissionDenied, TaskSignatureError
from konik.sdk.names import dashed
from konik.sdk.values import transfers
from konik.sdk.values.codec.compiler import shape_of
from konik.sdk.values.codec.shape import Dialect, walk
from konik.sdk.values.conversion import to_value, within_json
from konik.sdk.values.object_names import Owner
from konik.sdk.values.records import library_of, record_of
from konik.sdk.values.schema import require_sendable
from konik.sdk.values.typedefs import type_definition

if TYPE_CHECKING:
    from konik.sdk.transport.interfaces import ApiClient


def form_name(form: type) -> str:
    """The name of the form's UserTaskDef."""
    return dashed(form.__name__)


def form_definition(form: type) -> PutUserTaskDefRequest:
    """The request that registers a form. A field without a default is required.

    Raises TaskSignatureError for a field whose value the cluster cannot hold.
    """
    require_sendable(form)
    if library_of(form) == "pydantic" and any(shape.kind is bytes for shape in walk(shape_of(form, Dialect.JSON))):
        raise TaskSignatureError(f"the form {form.__name__} has bytes, which pydantic reads as text; use a dataclass")
    request = PutUserTaskDefRequest(name=form_name(form))
    for field in record_of(form).fields.values():
        request.fields.append(
            UserTaskField(
                name=field.written,
                display_name=field.name.replace("_", " ").capitalize(),
                type=type_definition(field.type).primitive_type,
                required=field.is_required,
            )
        )
    return request


def form_results(answer: object, asked: UserTaskDef | None = None) -> dict[str, VariableValue]:
    """The results of a completed form.

    The form that was `asked` may come from another version of the class, with other fields and defaults. It gets each
    field that it has. Without it, None is sent only where leaving the field out would give another value.
    """
    types = None if asked is None else {each.name: each.type for each in asked.fields}
    results: dict[str, VariableValue] = {}
    for name, field in record_of(type(answer)).fields.items():
        value, key = getattr(answer, name), field.written
        if key in types if types is not None else value is not None or field.default is not None:
            results[key] = to_value(value, field.type)
            if results[key].HasField("struct"):  # The fields of a form have only primitive types.
                results[key] = within_json(value, field.type)
            if types is not None and types[key] == DOUBLE and results[key].HasField("int"):
                results[key].double = results[key].int
    return results


async def _asked(client: "ApiClient", form: UserTaskRunId) -> UserTaskDef | None:
    """A caller may be allowed to complete a form but not to read it. The command reports what does not exist."""
    with suppress(NotFound, PermissionDenied):
        task = await client.call("GetUserTaskRun", form, UserTaskRun)
        return await client.call("GetUserTaskDef", task.user_task_def_id, UserTaskDef)
    return None


async def complete_form(client: "ApiClient", form: UserTaskRunId, answer: object, user: str) -> None:
    """Completes an open form with the fields of `answer`. The form's id must come from the cluster."""

    async def owner() -> Owner:
        return transfers.run_owner(client._tenant, form.wf_run_id)  # pyright: ignore[reportPrivateUsage]

    async def send(results: dict[str, VariableValue]) -> None:
        request = CompleteUserTaskRunRequest(user_task_run_id=form, results=results, user_id=user)
        await client.call("CompleteUserTaskRun", request, Empty)

    convert = partial(form_results, answer, await _asked(client, form))
    results = await transfers.converted(convert, owner, may_block=client._may_block)  # pyright: ignore[reportPrivateUsage]
    not_null = {key: value for key, value in results.items() if value.WhichOneof("value") is not None}
    try:
        await send(results)
    except InvalidArgument:
        if len(not_null) == len(results):
            raise
        # A workflow that an earlier release compiled refuses NULL, and reads a missing field as None.
        await send(not_null)


async def open_forms(client: "ApiClient", run: WfRunId) -> list[UserTaskRun]:
    """The forms that a run is waiting for."""
    found = await client.call("ListUserTaskRuns", ListUserTaskRunRequest(wf_run_id=run), UserTaskRunList)
    return [each for each in found.results if each.status in (ASSIGNED, UNASSIGNED)]
