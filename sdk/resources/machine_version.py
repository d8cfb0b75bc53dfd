"""Checks the cluster's machine version.

LittleHorse and old releases silently drop the fields that they do not know, so a client checks before it sends one.
"""

from contextlib import suppress
from typing import Final
from weakref import WeakKeyDictionary

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventRequest
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest
from konik.api.pb.overview_pb2 import MachineVersion
from konik.sdk.errors import DeployError, RequestError, Unimplemented, WorkflowError
from konik.sdk.resources.modules import LANGUAGE
lazy from konik.sdk.transport.interfaces import Caller

OLDEST: Final = 8
"""The machine version of release 0.8.0, the oldest that this SDK works with."""

_ACTIVATION_WAIT_S: Final = 10.0
"""The leader raises the version shortly after a cluster starts, or after its last node is upgraded."""
_POLL_S: Final = 0.05
_UPGRADE_POLL_S_MAX: Final = 5.0

_ACTIVE: WeakKeyDictionary[Caller, int] = WeakKeyDictionary()
"""The version that each client has last seen. A cluster's version never decreases."""


async def is_konik(client: Caller, feature: str = "this SDK") -> bool:
    """Returns False for LittleHorse. Raises WorkflowError for a cluster that is too old."""
    try:
        if await _activates(client, OLDEST):
            return True
    except Unimplemented:
        return False
    raise WorkflowError(
        f"{feature} needs Konik 0.8 or later on every node, and the cluster runs version {_ACTIVE[client]} of the "
        "state machine. Upgrade the cluster; `konik status` shows the nodes"
    )


async def require_konik(client: Caller, feature: str, alternative: str = "") -> None:
    """Raises WorkflowError for LittleHorse and for a cluster that is too old. The feature is the message's subject."""
    if not await is_konik(client, feature):
        raise WorkflowError(
            f"{feature} needs Konik 0.8 or later, and the server is LittleHorse or an older release. "
            f"Use a cluster of the current release{alternative}"
        )


async def require_history(client: Caller, reason: str) -> None:
    """Raises WorkflowError if a reason is given, and the server would drop it."""
    if reason:
        await require_konik(client, "a reason", ", or give no reason")


async def require_types(client: Caller, task: PutTaskDefRequest) -> None:
    """Raises WorkflowError if the server would register a type that `is_any` as a JSON object."""
    if task.return_type.return_type.is_any or any(each.type_def.is_any for each in task.input_vars):
        feature = f"the task {task.name}, which has an untyped parameter or a union such as `str | dict`,"
        await require_konik(client, feature, ", or declare a single type")


async def require_language(client: Caller) -> None:
    """Raises DeployError while the cluster cannot run what the compiler writes."""
    await require_konik(client, "a @workflow function", ", or write the workflow with the builder")
    if not await _activates(client, LANGUAGE):
        raise DeployError(
            f"this SDK compiles workflows for version {LANGUAGE} of the state machine, and the cluster still runs "
            f"version {_ACTIVE[client]}. First finish the upgrade, and remove any max_machine_version, or deploy with "
            "the previous SDK. `konik status` shows the nodes"
        )


async def is_upgrading(client: Caller) -> bool:
    """Returns whether `require_language` has to wait for an upgrade."""
    return await is_konik(client) and (await _ask(client)).active < LANGUAGE


async def await_upgrade(client: Caller) -> None:
    """Waits until the cluster has the newest language version, through any outage."""
    pause_s = _POLL_S
    while True:
        with suppress(RequestError):
            if not await is_upgrading(client):
                return
        await client.clock.sleep(pause_s)
        pause_s = min(2 * pause_s, _UPGRADE_POLL_S_MAX)


async def _activates(client: Caller, needed: int) -> bool:
    """Returns whether the version is active. If the answering node supports it, this waits a moment for it."""
    deadline = client.clock.monotonic() + _ACTIVATION_WAIT_S
    while _ACTIVE.get(client, 0) < needed and (version := await _ask(client)).active < needed:
        if version.supported < needed or client.clock.monotonic() >= deadline:
            return False
        await client.clock.sleep(_POLL_S)
    return True


async def _ask(client: Caller) -> MachineVersion:
    version = await client.call("GetMachineVersion", Empty(), MachineVersion)
    _ACTIVE[client] = max(version.active, _ACTIVE.get(client, 0))
    return version


async def demand_receiver(
    client: Caller, request: PutExternalEventRequest | PutCorrelatedEventRequest, is_needed: bool
) -> None:
    """Sets `needs_receiver`. Raises WorkflowError for a cluster that would ignore it."""
    if is_needed:
        await require_konik(client, "needs_receiver")
        request.needs_receiver = True
