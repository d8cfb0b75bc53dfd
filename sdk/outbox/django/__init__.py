"""The transactional outbox for Django. Add `"konik.sdk.outbox.django"` to INSTALLED_APPS, and run `migrate`."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import fields
from datetime import timedelta
from typing import Any, ParamSpec, TypeVar
from uuid import UUID

from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django.apps import apps as registry  # The submodule `apps` would replace the plain name.
from django.conf import settings
from django.db import DEFAULT_DB_ALIAS, Error, connections, transaction
from django.db.models import Min

from konik.sdk.client.async_client import Client
from konik.sdk.client.starts import WithOptions
from konik.sdk.errors import SettingError
from konik.sdk.language.interceptors import Interceptor
from konik.sdk.language.primitives import Event
from konik.sdk.language.workflows import WorkflowFunction
from konik.sdk.outbox.base import POLL_S, BaseOutbox
from konik.sdk.outbox.commands import Command, Send, Start
from konik.sdk.outbox.rows import Change, Row, once_key, prune_before

__all__ = ["Outbox"]

P = ParamSpec("P")
T = TypeVar("T")


class Outbox(BaseOutbox):
    """Starts runs and sends events if and only if the current transaction commits: `outbox = Outbox()`.

    `using` is the alias of the database. `interceptors` surround each `start`, and their headers reach the run.
    `Stored` values are written for `tenant`, by default that of LHC_TENANT_ID.

    In async code, call the methods inside the `sync_to_async` function that has the transaction.
    """

    def __init__(
        self, *, using: str = DEFAULT_DB_ALIAS, interceptors: Iterable[Interceptor] = (), tenant: str | None = None
    ) -> None:
        self._using = using
        super().__init__(_Store(using), interceptors, tenant)

    def start(
        self, workflow: WorkflowFunction[P, Any] | WithOptions[P, Any], /, *args: P.args, **kwargs: P.kwargs
    ) -> str:
        """Starts a run like `client.start`, once the transaction has committed. Returns the run's id.

        Raises TypeError or ValueConversionError for arguments that do not fit the workflow.
        """
        self._add(start := Start(workflow, args, kwargs, self._interceptors, self._tenant))
        return start.id

    def send(self, event: Event[T], key: object, content: T, *, id: str | UUID | None = None) -> None:
        """Sends an event like `client.send`, once the transaction has committed, and in order for its key."""
        self._add(Send(event, key, content, id, self._tenant))

    def once(self, part: str = "") -> bool:
        """In a task: returns False if an earlier attempt has committed this transaction: `if outbox.once(): …`.

        It records the task's idempotency key in the transaction, and waits for a concurrent attempt that has done so.
        A task with several transactions names each with a `part`. Outside a worker, it returns True.

        Raises TransactionManagementError outside `transaction.atomic()`.
        """
        if transaction.get_autocommit(self._using):
            raise transaction.TransactionManagementError(
                "outbox.once() would commit before the task's work; put both inside `with transaction.atomic():`"
            )
        key = once_key(part)
        return key is None or bool(_objects("OnceKey", self._using).get_or_create(digest=key)[1])

    def prune(self, older_than: timedelta) -> int:
        """Deletes the keys that `once` recorded longer ago than this, and returns their number."""
        before = prune_before(older_than)
        before = before if settings.USE_TZ else before.astimezone().replace(tzinfo=None)
        return int(_objects("OnceKey", self._using).filter(created_at__lt=before).delete()[0])

    async def relay(self, client: Client, *, poll_s: float | timedelta = POLL_S) -> None:
        """Delivers committed rows until it is cancelled, with a thread and a database connection of its own."""
        _objects("OutboxRow", self._using)  # A missing app is no outage.
        async with ThreadSensitiveContext():
            try:
                await super().relay(client, poll_s=poll_s)
            finally:
                await sync_to_async(connections.close_all)()

    def _add(self, command: Command[Any]) -> None:
        rows = _objects("OutboxRow", self._using)
        with command.writing(command.request()) as columns:
            rows.create(**columns)


def _objects(model: str, using: str) -> Any:
    """Looks a model up late, because Django imports this package before it can define models."""
    if not registry.is_installed(__name__):
        raise SettingError(f"the outbox has no tables; add {__name__!r} to INSTALLED_APPS, and run `manage.py migrate`")
    return registry.get_model("konik", model).objects.using(using)


class _Store:
    """Implements `Store` with Django's ORM."""

    def __init__(self, using: str) -> None:
        self._using = using

    async def candidates(self, now_ms: int, after: int, ignored: Sequence[str], limit: int) -> list[tuple[int, str]]:
        def read(rows: Any) -> list[tuple[int, str]]:
            due = rows.filter(refused=False, due_ms__lte=now_ms, id__gt=after).exclude(ordering_key__in=ignored)
            return list(due.order_by("id").values_list("id", "ordering_key")[:limit])

        return await sync_to_async(self._reconnecting)(read)

    async def heads(self, now_ms: int, keys: Sequence[str]) -> list[Row]:
        def read(rows: Any) -> list[Row]:
            live = rows.filter(refused=False)
            first = live.filter(ordering_key__in=keys).values("ordering_key").annotate(first=Min("id"))
            due = live.filter(id__in=[each["first"] for each in first], due_ms__lte=now_ms)
            found = due.values(*(each.name for each in fields(Row)))
            return [Row(**each | {"request": bytes(each["request"])}) for each in found]

        return await sync_to_async(self._reconnecting)(read)

    async def write(self, changes: Sequence[Change]) -> list[bool]:
        def write_all(rows: Any) -> list[bool]:
            with transaction.atomic(self._using):
                return [_write(rows.filter(id=each.row.id), each) for each in changes]

        return await sync_to_async(self._reconnecting)(write_all)

    def _reconnecting(self, work: Callable[[Any], T]) -> T:
        try:
            return work(_objects("OutboxRow", self._using))
        except Error:
            connections[self._using].close()  # Django replaces a broken connection only between HTTP requests.
            raise


def _write(row: Any, change: Change) -> bool:
    if change.values is None:
        return bool(row.delete()[0])
    return bool(row.filter(attempts=change.row.attempts).update(**change.values))
