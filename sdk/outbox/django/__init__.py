"""The transactional outbox for Django. Add `"konik.sdk.outbox.django"` to INSTALLED_APPS, and run `migrate`."""

from collections.abc import Callable, Generator, Iterable, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import fields
from datetime import timedelta
from typing import Any, overload, override
from uuid import UUID

from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django.apps import apps as registry  # The submodule `apps` would replace the plain name.
from django.conf import settings
from django.db import DEFAULT_DB_ALIAS, Error, IntegrityError, connections, transaction
from django.db.models import Min
from django.utils import timezone

from konik.sdk import versions
from konik.sdk.arguments import NO_CONTENT
from konik.sdk.client.async_client import Client
from konik.sdk.errors import SettingError
from konik.sdk.language.interceptors import Interceptor
from konik.sdk.language.primitives import Event
from konik.sdk.outbox.base import POLL_S, BaseOutbox
from konik.sdk.outbox.commands import Command, Send, Start, Startable, starts_of
from konik.sdk.outbox.loops import calls_of_task
from konik.sdk.outbox.once import IGNORING, checked_answer, once_key, prune_before
from konik.sdk.outbox.rows import ONCE_TABLE, Change, Row

__all__ = ["Outbox"]

versions.require({"django": "5.2.20"}, "django.utils.connection:BaseConnectionHandler.close_all")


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

    def start[**P](self, workflow: Startable[P], /, *args: P.args, **kwargs: P.kwargs) -> str:
        """Starts a run like `client.start`, once the transaction has committed. Returns the run's id."""
        self._add(start := Start(workflow, args, kwargs, self._interceptors, self._tenant))
        return start.id

    def start_many(self, workflow: Startable[...], items: Iterable[tuple[Any, ...]], /) -> list[str]:
        """Like `start`, for each item of `client.start_many`. All are checked before a row is written."""
        self._add(*(starts := starts_of(workflow, items, self._interceptors, self._tenant)))
        return [each.id for each in starts]

    @overload
    def send(
        self, event: Event[None], key: object, *, id: str | UUID | None = None, needs_receiver: bool = False
    ) -> None: ...
    @overload
    def send[T](
        self, event: Event[T], key: object, content: T, *, id: str | UUID | None = None, needs_receiver: bool = False
    ) -> None: ...
    def send(
        self,
        event: Event[Any],
        key: object,
        content: Any = NO_CONTENT,
        *,
        id: str | UUID | None = None,
        needs_receiver: bool = False,
    ) -> None:
        """Sends an event like `client.send`, once the transaction has committed, and in order for its key."""
        self._add(Send(event, key, content, id, self._tenant, needs_receiver))

    def once(self, part: str | None = None) -> bool:
        """In a task: returns False if an earlier attempt has committed this transaction: `if outbox.once(): …`.

        A task with several transactions names each with a `part`. Outside a worker, it returns True.
        """
        if transaction.get_autocommit(self._using):
            block = "atomic()" if self._using == DEFAULT_DB_ALIAS else f"atomic({self._using!r})"
            raise transaction.TransactionManagementError(
                f"outbox.once() would commit before the task's work; put both inside `with transaction.{block}:`"
            )
        _require_shared_fate(self._using)
        return (key := once_key(part)) is None or checked_answer(self._using, part, self._record(key), calls_of_task())

    def _record(self, key: str) -> bool:
        """It must not read first. SQLite would then refuse to wait for a writer, and a snapshot could lack the key."""
        keys, connection = _objects("OnceKey", self._using), connections[self._using]
        if (ignoring := IGNORING.get(connection.vendor)) is not None:  # `bulk_create` does not tell what it ignores.
            insert = f"INSERT {ignoring} INTO {ONCE_TABLE} (digest, created_at) VALUES (%s, %s)"
            with transaction.mark_for_rollback_on_error(self._using), connection.cursor() as cursor:
                cursor.execute(insert, [key, connection.ops.adapt_datetimefield_value(timezone.now())])
                return bool(cursor.rowcount == 1)
        try:
            with transaction.atomic(self._using):
                keys.create(digest=key)
        except IntegrityError:
            return False
        return True

    def prune(self, older_than: timedelta) -> int:
        """Deletes the keys that `once` recorded longer ago than this, and returns their number."""
        before = prune_before(older_than)
        before = before if settings.USE_TZ else before.astimezone().replace(tzinfo=None)
        return int(_objects("OnceKey", self._using).filter(created_at__lt=before).delete()[0])

    @override
    async def relay(self, client: Client, *, poll_s: float | timedelta = POLL_S) -> None:
        """Delivers committed rows until it is cancelled, with a thread and a database connection of its own."""
        _objects("OutboxRow", self._using)  # A missing app is no outage.
        async with ThreadSensitiveContext():
            stack = ExitStack()
            try:
                await sync_to_async(lambda: stack.enter_context(_committed_only(self._using)))()
                await super().relay(client, poll_s=poll_s)
            finally:
                await sync_to_async(stack.close)()
                await sync_to_async(connections.close_all)()

    @override
    async def flush(self, client: Client) -> int:
        """Delivers the rows that are due now, and returns their number. It suits tests. Raises at an outage."""
        was_closed = await sync_to_async(lambda: connections[self._using].connection is None)()
        try:
            return await super().flush(client)
        finally:
            if was_closed:  # A test runner cannot drop its database while another thread is connected.
                await sync_to_async(lambda: connections[self._using].close())()

    def _add(self, *commands: Command[Any]) -> None:
        rows = _objects("OutboxRow", self._using)
        _require_shared_fate(self._using)
        _require_no_other_transaction(self._using)
        for command, request in [(each, each.request()) for each in commands]:
            with command.writing(request) as columns:
                rows.create(**columns)


def _require_shared_fate(using: str) -> None:
    """Raises TransactionManagementError if a row would outlive the rollback of the caller's transaction."""
    own: Any = connections[using]
    if own.vendor == "sqlite" and own.in_atomic_block and not own.commit_on_exit:
        raise transaction.TransactionManagementError(
            "SQLite would commit this atomic block at its end, because autocommit is off and Django has sent no BEGIN. "
            "Use either atomic() or commit(), not both"
        )


def _require_no_other_transaction(using: str) -> None:
    """Raises TransactionManagementError if only another database is in a transaction, whose fate no row here shares."""
    own = connections[using]
    if _is_in_atomic(own) or not (transaction.get_autocommit(using) or _is_in_test_case(own)):
        return
    for other in connections.all(initialized_only=True):
        if _is_in_atomic(other):
            raise transaction.TransactionManagementError(
                f"the transaction is on the database {other.alias!r}, but the outbox writes to {using!r}, so they "
                f"cannot commit together. Use Outbox(using={other.alias!r}). If the row does not belong to that "
                f"transaction, put the call into `with transaction.atomic({using!r}):`"
            )


def _is_in_atomic(connection: Any) -> bool:
    """The blocks of a `TestCase` do not count, so that a test gets the errors of production."""
    return not all(map(_is_of_test_case, connection.atomic_blocks))


def _is_of_test_case(block: Any) -> bool:
    return getattr(block, "_from_testcase", False)


def _is_in_test_case(connection: Any) -> bool:
    return any(map(_is_of_test_case, connection.atomic_blocks))


@contextmanager
def _committed_only(using: str) -> Generator[None]:
    """Gives this thread another connection if its own is in a transaction, or always is through AUTOCOMMIT=False.

    A `TestCase` never commits, so its rows count as committed.
    """
    shared: Any = connections[using]
    autocommits = shared.settings_dict["AUTOCOMMIT"] if shared.connection is None else shared.autocommit
    if autocommits or _is_in_test_case(shared):
        yield
        return
    connections[using] = own = type(shared)(shared.settings_dict | {"AUTOCOMMIT": True}, using)
    try:
        yield
    finally:
        connections[using] = shared
        own.close()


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

    def _reconnecting[T](self, work: Callable[[Any], T]) -> T:
        with _committed_only(self._using):
            try:
                return work(_objects("OutboxRow", self._using))
            except Error:
                connections[self._using].close()  # Django replaces a broken connection only between HTTP requests.
                raise


def _write(row: Any, change: Change) -> bool:
    if change.values is None:
        return bool(row.delete()[0])
    return bool(row.filter(attempts=change.row.attempts).update(**change.values))
