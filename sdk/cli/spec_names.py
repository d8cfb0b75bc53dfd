"""Finds a workflow or a task by its name.

A task that starts by itself has the WfSpec `task:NAME`. The prefix is optional, unless a workflow has the name.
"""

from contextlib import suppress

from konik.api.pb.metadata_requests_pb2 import GetLatestWfSpecRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.cli.errors import UsageError
from konik.sdk.errors import InvalidArgument, NotFound, PermissionDenied
from konik.sdk.names import TASK_PREFIX
from konik.sdk.transport.interfaces import Caller


async def current_spec(client: Caller, name: str) -> WfSpec:
    """Returns the current version of the workflow, or else of the task. Raises UsageError if there is neither."""
    with suppress(NotFound):
        return await client.call("GetLatestWfSpec", GetLatestWfSpecRequest(name=name), WfSpec)
    if not name.startswith(TASK_PREFIX):
        with suppress(NotFound, InvalidArgument, PermissionDenied):  # LittleHorse refuses such a name.
            return await client.call("GetLatestWfSpec", GetLatestWfSpecRequest(name=TASK_PREFIX + name), WfSpec)
    hint = "; write - in place of _" * ("_" in name)
    raise UsageError(
        f"there is no workflow or task {name}{hint}. `konik deploy` registers a workflow, and `konik worker` a task"
    )


async def spec_name(client: Caller, name: str | None) -> str:
    """Returns the name to filter by. One that cannot be looked up stays, since runs can outlive their workflow."""
    with suppress(UsageError, InvalidArgument, PermissionDenied):
        return (await current_spec(client, name)).id.name if name else ""
    return name or ""
