"""A backend for Django's tasks framework. It needs the `django` extra, and `django-tasks` before Django 6.

Each queue has a carrier (`sdk/worker/carriers.py`), which gets the function's path and its arguments as JSON.

A task runs under its queue's name, such as `django-mail`, with the argument `function`, if no worker has registered it
yet, after `using`, or under an ACL for that exact name. Workers that lack the function pass such a call on for a day,
and then fail it. Metrics, retention and `konik queue` go by each task's own name. `konik queue move` cannot move a
task, because the queue is part of its name.
"""

import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import UTC
from functools import cached_property
from importlib import import_module
from typing import Any, override

from django.apps import apps
from django.core import checks
from django.core.exceptions import ImproperlyConfigured

from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.sdk.django import results
from konik.sdk.django.execution import require_size, shared_client
from konik.sdk.django.framework import (
    FRAMEWORKS,
    BaseTaskBackend,
    Framework,
    base,
    declarations,
    declared,
    framework_of,
    normalize_json,
)
from konik.sdk.django.queues import Queue, queue_of
from konik.sdk.django.results import Call
from konik.sdk.errors import InvalidArgument, KonikError, NotFound
from konik.sdk.language import tasks
from konik.sdk.language.limits import DEFAULT_QUEUE
from konik.sdk.logs import logger
from konik.sdk.names import TASK_PREFIX
from konik.sdk.resources.inspection import main_variables
from konik.sdk.worker.carriers import slug

__all__ = ["TaskBackend"]

log = logger(__name__)

_OPTIONS = ("concurrent", "prefix", "retries")


class TaskBackend(BaseTaskBackend):
    """Runs Django's tasks on Konik: `TASKS = {"default": {"BACKEND": "konik.sdk.django.TaskBackend"}}`.

    It connects as `from_environment` says, and `konik worker` serves its tasks. These are its `OPTIONS`:

    * `retries`: how often a failed task is retried (default 0).
    * `concurrent`: the most tasks of each queue that run at once, over all workers. It enables priorities.
    * `prefix`: begins the tasks' names in the cluster (default `django`). Projects that share a tenant need their own.
    """

    supports_defer = supports_async_task = supports_get_result = True
    # The framework's annotations lack type arguments, for these two and for the constructor.
    queues: set[str]
    options: dict[str, Any]

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)  # pyright: ignore[reportUnknownMemberType]
        self.supports_priority = self.options.get("concurrent") is not None  # Only a limit orders its waiters.
        self._prefix = self.options.get("prefix", "django" if alias == "default" else f"django-{slug(alias)}")

    @cached_property
    def _framework(self) -> Framework:
        """The framework that has created this instance."""
        return next((each for each in FRAMEWORKS if self in each.backends.all(initialized_only=True)), FRAMEWORKS[0])

    if len(FRAMEWORKS) > 1:
        task_class: Any = cached_property[Any](lambda self: self._framework.base.Task)

    @override
    def validate_task(self, task: base.Task[..., Any]) -> None:
        if task.priority and not self.supports_priority:
            raise framework_of(task).invalid_task(
                f"a priority needs the option 'concurrent' in TASKS[{self.alias!r}]['OPTIONS']. Set it to the number "
                "of tasks that the workers of one queue can run together"
            )
        framework_of(task).backend_class.validate_task(self, task)

    @override
    def enqueue(self, task: base.Task[..., Any], args: Any, kwargs: Any) -> base.TaskResult[Any]:
        self.validate_task(task)
        if (found := declared(task.module_path)) is None or found.func is not task.func:
            raise framework_of(task).invalid_task(
                f"a worker could not find a task at {task.module_path}; write @task above that function"
            )
        delay = task.run_after and task.run_after.astimezone(UTC)
        args, kwargs, run_after = normalize_json(args), normalize_json(kwargs), delay.timestamp() if delay else None
        call = Call(args, kwargs, self.alias, task.queue_name, int(task.priority), run_after, time.time()).dumps()
        require_size("arguments", task.module_path + call)
        client = shared_client()
        id = client.wait_for(self._carrier(task.queue_name).start(client.client, found, call, task.priority, delay))
        result = results.result_of(id, task, Call.loads(call))
        framework_of(task).signals.task_enqueued.send(type(self), task_result=result)
        return result

    @override
    def get_result(self, result_id: str) -> base.TaskResult[Any]:
        client, missing = shared_client(), self._framework.exceptions.TaskResultDoesNotExist(result_id)
        try:
            run = client.wait_for(client.client.get_wf_run(result_id))
            inputs = {each.id.name: each.value.str for each in client.wait_for(main_variables(client.client, run.id))}
            request = ListTaskRunsRequest(wf_run_id=run.id)
            task_runs = client.wait_for(client.client.call("ListTaskRuns", request, TaskRunList)).results
        except NotFound, InvalidArgument:
            raise missing from None
        is_own = run.wf_spec_id.name.startswith(f"{TASK_PREFIX}{self._prefix}-") and {"function", "call"} <= set(inputs)
        if not is_own or (call := Call.loads(inputs["call"])).backend != self.alias:
            raise missing
        return results.result_of(
            result_id, _imported(inputs["function"], self._framework), call, next(iter(task_runs), None), run
        )

    @override
    def check(self, **kwargs: Any) -> Iterator[checks.CheckMessage]:
        try:
            self._carriers(None)
        except ImproperlyConfigured as error:
            yield checks.Error(str(error), id="konik.E001")

    def _carriers(self, queues: Iterable[str] | None) -> list[Queue]:
        found = [self._carrier(each) for each in sorted(set(queues or self.queues or [DEFAULT_QUEUE]))]
        if len({each.name for each in found}) < len(found):
            raise ImproperlyConfigured(f"two queues of TASKS[{self.alias!r}] differ only in punctuation; rename one")
        return found

    def _served(self, queues: Iterable[str] | None) -> list[Queue]:
        """An empty `QUEUES` allows every name, so the tasks' declarations say which queues exist."""
        if queues or self.queues:
            return self._carriers(queues)
        served = [DEFAULT_QUEUE]
        for queue in sorted({task.queue_name for task in declarations().values() if task.backend == self.alias}):
            try:
                self._carriers([*served, queue])
            except ImproperlyConfigured as error:  # Another worker may serve it with `--queue`.
                log.warning("The worker does not serve the queue %r: %s", queue, error)
            else:
                served.append(queue)
        return self._carriers(served)

    def _carrier(self, queue: str) -> Queue:
        """Returns the Konik task that carries the Django tasks of a queue. Raises ImproperlyConfigured."""
        if unknown := sorted(self.options.keys() - set(_OPTIONS)):
            raise ImproperlyConfigured(f"TASKS[{self.alias!r}] has the option {unknown[0]!r}; choose from {_OPTIONS}")
        name = f"{self._prefix}-{slug(queue)}"
        try:
            return queue_of(name, self.alias, queue, self.options.get("retries", 0), self.options.get("concurrent"))
        except KonikError as error:
            raise ImproperlyConfigured(f"TASKS[{self.alias!r}]: {error}") from error


def served_tasks(queues: Iterable[str] | None) -> list[tasks.Task[Any]]:
    """Returns the Konik tasks for these queues of the project's backends, by default for all of them."""
    backends = (each for each in FRAMEWORKS[0].backends.all() if isinstance(each, TaskBackend))
    return [task for each in backends for task in each._served(queues)]  # pyright: ignore[reportPrivateUsage]


def _imported(path: str, framework: Framework) -> base.Task[..., Any]:
    """Returns the task of a result, which the reading process may not have imported yet. Raises InvalidTask."""
    module = path.rpartition(".")[0]
    if declared(path) is None and apps.get_containing_app_config(module) is not None:
        with suppress(ModuleNotFoundError):
            import_module(module)
    if (task := declared(path)) is None:
        raise framework.invalid_task(
            f"the result is one of {path}, which is not a task in this process; import its module, or restore it"
        )
    return task
