"""The names that the text of a plain call can use."""

import asyncio
import inspect
from contextlib import closing, contextmanager, nullcontext
from unittest.mock import patch

import pytest
from google.protobuf.symbol_database import Default

from konik import sdk, testing
from konik.sdk.client.recordings import record
from tests.integrations.agents import support
from tests.integrations.outbox import applications
from tests.plain_calls import application
from tests.workflows.python import module_of


class Scope(dict):
    """The global names of a call. It evaluates a name of `values.py` when that is first read."""

    def __init__(self, texts, stack, request):
        super().__init__(globals() | vars(application), enter=stack.enter_context, fixture=request.getfixturevalue)
        self.update(record=record, support=support, testing=testing)
        self.texts = texts

    def __missing__(self, name):
        self[name] = self.evaluate(self.texts[name])
        return self[name]

    def evaluate(self, text):
        return eval(text, self)


def first(result):
    """Completes a call: it awaits the result, enters it, or reads its first item."""
    if inspect.isawaitable(result):
        return asyncio.run(asyncio.wait_for(result, None))
    if hasattr(result, "__anext__"):
        return first(anext(result))
    if hasattr(result, "__next__"):
        return next(result)
    with result if hasattr(result, "__enter__") else nullcontext():
        return result


async def for_a_while(call):
    """Runs a call that never returns, which must not fail either."""
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(call, 0.3)


async def in_loop(function):
    return function()


def pb(name):
    return Default().GetSymbol(f"konik.v1.{name}")


@contextmanager
def database_of(library, folder):
    with closing(applications.application(library, str(folder / "outbox.db"))) as database:
        database.reset()
        yield database


@contextmanager
def django_task_for(address):
    from django.test import override_settings

    applications.add_to_django("unused", "/unused")
    with sdk.SyncClient(address) as client, patch("konik.sdk.django.shared_client", lambda: client):
        with override_settings(TASKS={"default": {"BACKEND": "konik.sdk.django.TaskBackend"}}):
            yield module_of("import django_tasks\n@django_tasks.task\ndef chore(): ...").chore
