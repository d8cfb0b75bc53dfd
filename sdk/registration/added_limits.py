"""Warns of a new limit that live runs or queued jobs can exceed, because their version does not ask for it."""

from collections.abc import Iterable
from contextlib import suppress
from typing import Any

from konik.sdk.errors import PermissionDenied
from konik.sdk.language.tasks import Task
from konik.sdk.names import TASK_PREFIX
from konik.sdk.registration import specs
from konik.sdk.resources.migrations import Destination
from konik.sdk.transport.interfaces import ApiClient

_BLOCK = ""


async def warnings(client: ApiClient, destinations: Iterable[Destination], *, from_now_on: bool = False) -> list[str]:
    """`destinations` are the new versions of workflows whose live runs keep their code, at least for a round."""
    found = list[str]()
    for new in (each.candidate for each in destinations if each.candidate is not None):
        wanted = _limits_by_task(new)
        until = "switch or finish" if from_now_on else f"finish. To apply it to them, run `konik migrate {new.name}`"
        with suppress(PermissionDenied):  # A deploy needs no permission to read runs.
            for id, _ in await specs.live_versions(client, new.name) if any(wanted.values()) else ():
                old = await specs.readable(client, id)
                found += (
                    f"live runs of {id.name} {specs.version_text(id)} {f'call {task}' if task else 'continue'} without "
                    f"the limit {limit}, so it can be exceeded until they {until}"
                    for task, asked in ({} if old is None else _limits_by_task(old)).items()
                    for limit in sorted(wanted.get(task, asked) - asked)
                )
    return found


async def job_warnings(client: ApiClient, task: Task[Any]) -> list[str]:
    """Call it before a worker registers the task's options."""
    name = TASK_PREFIX + task.name
    with suppress(PermissionDenied):
        if task.permits and (old := await specs.latest_version(client, name)) is not None:
            added = {each.limit.name for each in task.permits} - _limits_by_task(old)[task.name]
            if added and await specs.live_runs(client, name):
                return [
                    f"Jobs of {task.name} that were started without the limit {limit} can exceed it until they finish. "
                    "To apply it to them, abort them and start them again"
                    for limit in sorted(added)
                ]
    return []


def _limits_by_task(spec: specs.Spec) -> dict[str, set[str]]:
    """Returns the limits that each task's calls ask for. Those of `with` blocks have the key `_BLOCK`."""
    found = {_BLOCK: set[str]()}
    for node in specs.nodes_of(spec):
        found[_BLOCK].update(each.limit for each in node.acquire.permits)
        for call in specs.task_calls(node):
            found.setdefault(call.task_def_id.name, set()).update(each.limit for each in call.permits)
    return found
