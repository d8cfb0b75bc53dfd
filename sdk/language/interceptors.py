"""`Interceptor`, the application's own code around each start of a run, task attempt and child process."""

import inspect
from collections.abc import Iterable, Mapping
from contextlib import AbstractAsyncContextManager, AbstractContextManager, AsyncExitStack, ExitStack, nullcontext
from typing import Any, cast

from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.values_pb2 import Header
from konik.sdk.errors import SettingError
from konik.sdk.language.task_context import TaskContext


class Interceptor:
    """The base class of interceptors: `Client(interceptors=[Logged()])`. Override any of its methods.

    Each returns a context manager, so write it with `@contextmanager`. The first interceptor of a list is the
    outermost. An interceptor can raise an exception or replace one, but cannot suppress it.
    """

    def around_start(self, workflow: str, headers: dict[str, str]) -> AbstractContextManager[object]:
        """Surrounds the call that starts a run. Add to `headers` what its tasks and those of its children need."""
        return nullcontext()

    def around_task(self, context: TaskContext) -> AbstractContextManager[object] | AbstractAsyncContextManager[object]:
        """Surrounds one attempt, in the task's own thread, including the conversion of its arguments and result.

        If `context.is_async`, it may return an asynchronous context manager.
        """
        return nullcontext()

    def around_process(self) -> AbstractContextManager[object]:
        """Surrounds all attempts of one child of a worker with `processes`. Open and close its resources here.

        The child gets no attempt until this is entered. A worker without `processes` does not call it.
        """
        return nullcontext()


def checked_interceptors(interceptors: Iterable[Interceptor]) -> tuple[Interceptor, ...]:
    """Raises SettingError unless it is a list of interceptors."""
    given = cast(object, interceptors)
    if not isinstance(given, Iterable):
        raise SettingError("interceptors is a list, even for a single one: interceptors=[Logged()]")
    found = tuple[Any, ...](interceptors)
    for each in found:
        if not isinstance(each, Interceptor):
            raise SettingError(f"{each!r} is not an instance of Interceptor; write interceptors=[Logged()]")
    return found


def enter_start(stack: ExitStack, interceptors: Iterable[Interceptor], request: RunWfRequest) -> None:
    """Enters each `around_start`, which sees and changes the request's headers. Raises SettingError."""
    if not interceptors:
        return
    workflow, headers = request.wf_spec_name, {each.name: each.value for each in request.headers}
    for each in interceptors:
        if not isinstance(manager := cast(object, each.around_start(workflow, headers)), AbstractContextManager):
            raise _no_manager(manager, f"{type(each).__name__}.around_start must return a context manager")
        _enter(stack, cast(AbstractContextManager[object], manager))
    del request.headers[:]
    request.headers.extend(checked_headers(headers))


def checked_headers(headers: Mapping[Any, Any]) -> list[Header]:
    """Raises SettingError unless it maps strings to strings."""
    if not isinstance(cast(object, headers), Mapping):
        raise SettingError(f"headers is {type(headers).__name__}; write a dict, such as {{'origin': 'upload'}}")
    for name, value in headers.items():
        if not (isinstance(name, str) and isinstance(value, str)):
            raise SettingError(f"the header {name!r} is {type(value).__name__}; names and values must be strings")
    return [Header(name=name, value=value) for name, value in headers.items()]


def enter_process(stack: ExitStack, interceptors: Iterable[Interceptor]) -> None:
    """Enters each `around_process`."""
    for each in interceptors:
        if not isinstance(manager := cast(object, each.around_process()), AbstractContextManager):
            raise _no_manager(manager, f"{type(each).__name__}.around_process must return a context manager")
        _enter(stack, cast(AbstractContextManager[object], manager))


async def enter_task(stack: AsyncExitStack, interceptors: Iterable[Interceptor], context: TaskContext) -> None:
    """Enters each `around_task`. It suspends only for an `async def` task."""
    for each in interceptors:
        manager = each.around_task(context)
        if context.is_async and isinstance(manager, AbstractAsyncContextManager):
            await _enter_async(stack, manager)
        elif isinstance(manager, AbstractContextManager):
            _enter(stack, manager)
        else:
            name = type(each).__name__
            raise _no_manager(manager, f"{name}.around_task must return a context manager for {context.task}")


def _no_manager(returned: object, problem: str) -> SettingError:
    if inspect.iscoroutine(returned):
        returned.close()
    return SettingError(f"{problem}; write it with a plain `def` and one `yield`, under @contextmanager")


def _enter(stack: ExitStack | AsyncExitStack, manager: AbstractContextManager[object]) -> None:
    """Like `enter_context`, but the manager cannot suppress an exception, because there would be no result."""

    def leave(*error: Any) -> None:
        manager.__exit__(*error)

    manager.__enter__()
    stack.push(leave)


async def _enter_async(stack: AsyncExitStack, manager: AbstractAsyncContextManager[object]) -> None:
    async def leave(*error: Any) -> None:
        await manager.__aexit__(*error)

    await manager.__aenter__()
    stack.push_async_exit(leave)
