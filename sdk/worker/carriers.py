"""Carriers: tasks that run the functions of another framework, such as those in one of Django's queues.

A function can also have a task of its own, a *member* of the carrier. Its calls then appear under its name, and reach
only the workers that have it. A member has its carrier's code, options and slots. Callers use a member only once a
worker has registered it, so they and their workers can be upgraded in any order. The cluster recognises members by
their names and parameters (`statemachine/security/carriers.py`).
"""

import re
from abc import ABC, abstractmethod
from typing import Any, Protocol, cast

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import TaskDefId, TaskRunId
from konik.api.pb.security_pb2 import Principal
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.task_requests_pb2 import TaskSet
from konik.api.pb.task_run_pb2 import TaskRun
from konik.sdk.client.async_client import Client
from konik.sdk.errors import NotFound
from konik.sdk.language.attempts import Cancellation
from konik.sdk.language.checkpoints import Checkpoints
from konik.sdk.language.task_context import TaskContext
from konik.sdk.language.tasks import Task, task
from konik.sdk.logs import logger
from konik.sdk.names import TASK_PREFIX

log = logger(__name__)

_FUNCTION_CHARACTERS_MAX = 80


class Carrier(Task[Any], ABC):
    """Its functions have no time limit: the worker sends their heartbeats, so a timeout means that it is gone."""

    @abstractmethod
    def functions(self) -> dict[str, bool]:
        """Returns the path of each function that this process can run, and whether it is declared for this carrier."""

    def member(self, function: str) -> Task[Any]:
        """Two functions can get one name. That is harmless, because each call also has the path."""
        make = task(name=self._name_of(function), queue=self.queue, retries=self.retries, limit=self.permits)
        return make(self.function)

    async def members(self, client: Client) -> list[Task[Any]]:
        """Returns the members to serve, with the registered ones first.

        A function that has moved to another queue or module can still have calls under its earlier name.
        """
        if not await self.allows_members(client):
            return []
        registered, new = dict[str, str](), dict[str, str]()
        for function, is_declared in sorted(self.functions().items()):
            try:
                await client.call("GetTaskDef", TaskDefId(name=self._name_of(function)), TaskDef)
                registered[self._name_of(function)] = function
            except NotFound:
                if is_declared:
                    new[self._name_of(function)] = function
        return [self.member(function) for function in (registered | new).values()]

    async def allows_members(self, client: Client) -> bool:
        """An ACL for the carrier's exact name cannot register members."""
        principal = await client.call("Whoami", Empty(), Principal)
        acls = (acl for each in (principal.global_acls, *principal.per_tenant_acls.values()) for acl in each.acls)
        return all(acl.name.removeprefix(TASK_PREFIX) != self.name for acl in acls)

    def _name_of(self, function: str) -> str:
        """No slug has two hyphens in a row, so a member never has the name of another queue's carrier."""
        return f"{self.name}--{slug(function[-_FUNCTION_CHARACTERS_MAX:]) or 'task'}"


def fitting(members: list[Task[Any]], tasks: TaskSet, queues_max: int, bytes_max: int) -> list[Task[Any]]:
    """Returns the first members for which a stream has capacity beside these tasks."""
    count, size = len(tasks.queues), tasks.ByteSize()
    for number, member in enumerate(members):
        queue = TaskSet.Queue(task_def=member.name, queue=member.queue, revision=1, job_version=0)
        size += TaskSet(queues=[queue]).ByteSize()
        if count + number >= queues_max or size > bytes_max:
            log.warning(
                "The worker has too many tasks, and leaves out the names from %s on. Calls that already have those "
                "names wait. Divide the queues among workers with `--queue`",
                member.name,
            )
            return members[:number]
    return members


def slug(name: str) -> str:
    return re.sub(r"[^A-Za-z0-9]+", "-", name).strip("-")


class WorkerLink(Checkpoints, Protocol):
    """What a carrier's code can ask its worker, from a thread or from a child process."""

    @property
    def is_interrupted(self) -> bool:
        """Whether the worker has stopped the function, and so discards its outcome."""
        ...

    async def task_run(self, id: TaskRunId) -> TaskRun: ...


def link_of(context: TaskContext) -> WorkerLink:
    return cast(WorkerLink, context._checkpoints)  # pyright: ignore[reportPrivateUsage]


def cancellation_of(context: TaskContext) -> Cancellation:
    """A carrier's own code must not read `is_cancelled`, because that would discard its function's late result."""
    return cast(Cancellation, context._is_cancelled)  # pyright: ignore[reportPrivateUsage]
