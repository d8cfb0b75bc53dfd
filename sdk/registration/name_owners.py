"""Tells the cluster which project the default names of tasks and workflows belong to, before they are registered.

A declaration, a name that the code has chosen, and a client that only starts runs own nothing, and are never refused.
"""

import inspect
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import batched, islice
from pathlib import Path
from typing import Any, Final

from konik.api.pb.name_owners_pb2 import (
    FormerOwners,
    NameOrigin,
    NameOwner,
    PutTaskOwnersRequest,
    PutWorkflowOwnersRequest,
)
from konik.sdk.errors import AlreadyExists, DeployError, Unimplemented
from konik.sdk.language.class_paths import module_name
from konik.sdk.language.tasks import Task
from konik.sdk.projects import project_of
from konik.sdk.registration import unchanged
from konik.sdk.registration.compiled_workflows import CompiledWorkflow
from konik.sdk.registration.tasks import is_stub
from konik.sdk.transport.interfaces import ApiClient

_NAMES_PER_REQUEST_MAX: Final = 1_000
_COPIES_MAX: Final = 20

OwnersRequest = PutTaskOwnersRequest | PutWorkflowOwnersRequest


def of_tasks(tasks: Iterable[Task[Any]]) -> Iterator[OwnersRequest]:
    """Yields the requests for these tasks."""
    named = (task for task in tasks if task.has_default_name and not is_stub(task))
    origins = (_origin(task.name, task.function) for task in named)
    for batch in batched((origin for origin in origins if origin.project), _NAMES_PER_REQUEST_MAX, strict=False):
        yield PutTaskOwnersRequest(origins=batch)


def of_workflows(workflows: Sequence[CompiledWorkflow], fingerprints: Mapping[str, str]) -> Iterator[OwnersRequest]:
    """Yields the requests for these workflows and for the tasks that they call."""
    origins = list[NameOrigin]()
    for workflow in workflows:
        if workflow.has_default_name and not workflow.is_declaration:
            origins.append(origin := _origin(workflow.request.name, workflow.function))
            origin.fingerprint = fingerprints[origin.name]
            origin.copies.extend(() if origin.project else islice(_copies(workflow.function), _COPIES_MAX))
    for batch in batched((origin for origin in origins if origin.module), _NAMES_PER_REQUEST_MAX, strict=False):
        yield PutWorkflowOwnersRequest(origins=batch)
    yield from of_tasks({task.function: task for workflow in workflows for task in workflow.tasks}.values())


async def check(client: ApiClient, requests: Iterable[OwnersRequest]) -> None:
    """Raises DeployError if a name has another owner. It changes nothing."""
    if not client._records_name_owners:  # pyright: ignore[reportPrivateUsage]
        return
    try:
        for request in requests:
            await unchanged.response(client, request, FormerOwners)
    except AlreadyExists as refusal:
        raise DeployError(refusal.message) from None


async def put(client: ApiClient, requests: Iterable[OwnersRequest]) -> None:
    """Raises AlreadyExists if a name has another owner."""
    if not client._records_name_owners:  # pyright: ignore[reportPrivateUsage]
        return
    with suppress(Unimplemented):  # A worker also starts while the cluster is being upgraded.
        for request in requests:
            await unchanged.put(client, _method(request), request, FormerOwners)


async def adopt(client: ApiClient, requests: Iterable[OwnersRequest]) -> list[NameOwner]:
    """Replaces the other owners of the names, and returns them."""
    former = list[NameOwner]()
    for request in requests:
        request.adopts = True
        former += (await client.call(_method(request), request, FormerOwners)).owners
    return former


def _method(request: OwnersRequest) -> str:
    return request.DESCRIPTOR.name.removesuffix("Request")


def _file_of(function: Callable[..., Any]) -> Path:
    return Path(getattr(inspect.unwrap(function), "__globals__", {}).get("__file__") or "")


def _copies(function: Callable[..., Any]) -> Iterator[str]:
    """Yields the other modules in its folder that define such a function, as `orders_v1.py` beside `orders_v2.py`."""
    file = _file_of(function)
    definition = f"def {function.__name__}(".encode()
    for other in sorted(file.parent.glob("*.py")) if file.is_file() else ():
        with suppress(OSError):
            if other != file and definition in other.read_bytes():
                yield other.stem


def _origin(name: str, function: Callable[..., Any]) -> NameOrigin:
    """A function without a file, as in a notebook, has neither a project nor a module."""
    if not (file := _file_of(function)).is_file():
        return NameOrigin(name=name)
    module = module_name(inspect.unwrap(function).__module__)
    if file.stem not in (module.rpartition(".")[2], "__init__"):  # A loader has made up the module's name.
        module = file.stem
    return NameOrigin(name=name, project=project_of(file.absolute()), module=module)
