"""The transactional outbox for SQLAlchemy. It needs the `sqlalchemy` extra."""

import asyncio
from collections.abc import AsyncGenerator, Callable, Coroutine, Generator, Iterable, Sequence
from contextlib import asynccontextmanager
from dataclasses import fields
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any, Final, overload, override
from uuid import UUID

import sqlalchemy as sa
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import Session, scoped_session
lazy from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine, AsyncSession, async_scoped_session

from konik.sdk.arguments import NO_CONTENT
from konik.sdk.client.async_client import Client
from konik.sdk.errors import SettingError
from konik.sdk.language.interceptors import Interceptor
from konik.sdk.language.primitives import Event
from konik.sdk.outbox.base import POLL_S, BaseOutbox
from konik.sdk.outbox.commands import Command, Send, Start, Startable, starts_of
from konik.sdk.outbox.loops import calls_of_task
from konik.sdk.outbox.once import IGNORING, checked_answer, once_key, prune_before
from konik.sdk.outbox.rows import NAME_CHARACTERS_MAX, ONCE_TABLE, OUTBOX_TABLE, Change, Row
from konik.sdk.outbox.sqlalchemy_transactions import Database, require_transaction

__all__ = ["Outbox"]


type Blocking = Session | scoped_session[Any] | sa.Connection
type Async = AsyncSession | async_scoped_session[Any] | AsyncConnection

_MYSQL_OPTIONS: Final[dict[str, Any]] = {
    f"{dialect}_{name}": value
    for dialect in ("mysql", "mariadb")
    for name, value in (("engine", "InnoDB"), ("charset", "utf8mb4"))
}
"""A server's default engine may lack transactions, and its default character set most characters."""


class Outbox(BaseOutbox):
    """Starts runs and sends events if and only if a transaction commits: `outbox = Outbox(engine, Base.metadata)`.

    It adds the tables `konik_outbox` and `konik_once` to `metadata`, so that `create_all` and Alembic create them. The
    relay uses `engine`, and rows are written to its database. `interceptors` surround each `start`, and their headers
    reach the run. `Stored` values are written for `tenant`, by default that of LHC_TENANT_ID.

    The methods take a `Session` or a `Connection`, and never commit. With an async one, await them.
    """

    def __init__(
        self,
        engine: sa.Engine | AsyncEngine,
        metadata: sa.MetaData,
        *,
        interceptors: Iterable[Interceptor] = (),
        tenant: str | None = None,
    ) -> None:
        if not isinstance(blocking := getattr(engine, "sync_engine", engine), sa.Engine) or not _is_metadata(metadata):
            raise SettingError("an Outbox takes an engine and a MetaData: Outbox(engine, Base.metadata)")
        # Statements use tables of their own, because reflected ones lack the columns' defaults.
        self._rows, self._once = _tables(sa.MetaData(schema=metadata.schema))
        for table in (self._rows, self._once):
            if table.key not in metadata.tables:
                table.to_metadata(metadata)
        self._metadata, self._database = metadata, Database(blocking, metadata.tables[self._rows.key])
        super().__init__(_Store(engine, self._rows), interceptors, tenant)

    @overload
    def start[**P](self, session: Blocking, workflow: Startable[P], /, *args: P.args, **kwargs: P.kwargs) -> str: ...
    @overload
    def start[**P](
        self, session: Async, workflow: Startable[P], /, *args: P.args, **kwargs: P.kwargs
    ) -> Coroutine[Any, Any, str]: ...
    def start[**P](self, session: Any, workflow: Startable[P], /, *args: P.args, **kwargs: P.kwargs) -> Any:
        """Starts a run like `client.start`, once the session's transaction has committed. Returns the run's id."""
        start = Start(workflow, args, kwargs, self._interceptors, self._tenant)
        return self._add(session, [start], start.id)

    @overload
    def start_many(
        self, session: Blocking, workflow: Startable[...], items: Iterable[tuple[Any, ...]], /
    ) -> list[str]: ...
    @overload
    def start_many(
        self, session: Async, workflow: Startable[...], items: Iterable[tuple[Any, ...]], /
    ) -> Coroutine[Any, Any, list[str]]: ...
    def start_many(self, session: Any, workflow: Startable[...], items: Iterable[tuple[Any, ...]], /) -> Any:
        """Like `start`, for each item of `client.start_many`. All are checked before a row is written."""
        starts = starts_of(workflow, items, self._interceptors, self._tenant)
        return self._add(session, starts, [each.id for each in starts])

    @overload
    def send(
        self,
        session: Blocking,
        event: Event[None],
        key: object,
        *,
        id: str | UUID | None = None,
        needs_receiver: bool = False,
    ) -> None: ...
    @overload
    def send(
        self,
        session: Async,
        event: Event[None],
        key: object,
        *,
        id: str | UUID | None = None,
        needs_receiver: bool = False,
    ) -> Coroutine[Any, Any, None]: ...
    @overload
    def send[T](
        self,
        session: Blocking,
        event: Event[T],
        key: object,
        content: T,
        *,
        id: str | UUID | None = None,
        needs_receiver: bool = False,
    ) -> None: ...
    @overload
    def send[T](
        self,
        session: Async,
        event: Event[T],
        key: object,
        content: T,
        *,
        id: str | UUID | None = None,
        needs_receiver: bool = False,
    ) -> Coroutine[Any, Any, None]: ...
    def send(
        self,
        session: Any,
        event: Event[Any],
        key: object,
        content: Any = NO_CONTENT,
        *,
        id: str | UUID | None = None,
        needs_receiver: bool = False,
    ) -> Any:
        """Sends an event like `client.send`, once the session's transaction has committed, and in order for its key."""
        return self._add(session, [Send(event, key, content, id, self._tenant, needs_receiver)], None)

    @overload
    def once(self, session: Blocking, part: str | None = None) -> bool: ...
    @overload
    def once(self, session: Async, part: str | None = None) -> Coroutine[Any, Any, bool]: ...
    def once(self, session: Any, part: str | None = None) -> Any:
        """In a task: returns False if an earlier attempt has committed this transaction: `if outbox.once(session): …`.

        A task with several transactions names each with a `part`. Outside a worker, it returns True.
        """
        key = once_key(part)
        calls = list(calls_of_task())  # An async session runs `record` on another stack.

        def record(connection: sa.Connection) -> bool:
            database = self._database.name(connection)
            return key is None or checked_answer(database, part, self._record(key, connection), calls)

        answer = self._in_transaction(session, self._once, record)
        return answer if isinstance(answer, bool) else _Unawaited(answer)

    @overload
    def prune(self, session: Blocking, older_than: timedelta) -> int: ...
    @overload
    def prune(self, session: Async, older_than: timedelta) -> Coroutine[Any, Any, int]: ...
    def prune(self, session: Any, older_than: timedelta) -> Any:
        """Deletes the keys that `once` recorded longer ago than this, and returns their number."""
        old = self._once.delete().where(self._once.c.created_at < prune_before(older_than))
        return self._in_transaction(session, self._once, lambda connection: connection.execute(old).rowcount)

    @override
    async def relay(self, client: Client, *, poll_s: float | timedelta = POLL_S) -> None:
        """Delivers committed rows until it is cancelled. Any number of processes may do so at once.

        While no row is due, it looks for one every `poll_s`. It outlasts outages of the database and of the cluster.
        """
        if (engine := self._database.second_engine()) is None:
            self._database.require_own_connection(is_concurrent=True)
            return await super().relay(client, poll_s=poll_s)
        async with _opened(engine) as own:
            await BaseOutbox(_Store(own, self._rows), (), self._tenant).relay(client, poll_s=poll_s)

    @override
    async def flush(self, client: Client) -> int:
        """Delivers the rows that are due now, and returns their number. It suits tests. Raises at an outage."""
        self._database.require_own_connection(is_concurrent=False)
        return await super().flush(client)

    def _add(self, session: Any, commands: Sequence[Command[Any]], result: object) -> Any:
        def insert(requests: list[Any], connection: sa.Connection) -> object:
            self._database.require_relayed(connection)
            for command, request in zip(commands, requests, strict=True):
                with command.writing(request) as columns:
                    connection.execute(self._rows.insert(), columns)
            return result

        async def add() -> Any:
            requests = [await each.request_async() for each in commands]
            return await self._in_transaction(session, self._rows, partial(insert, requests))

        if isinstance(session := _unscoped(session), Session | sa.Connection):
            return self._in_transaction(session, self._rows, partial(insert, [each.request() for each in commands]))
        return add()

    def _record(self, key: str, connection: sa.Connection) -> bool:
        require_transaction(connection)
        insert = self._once.insert().values(digest=key, created_at=datetime.now(UTC))
        if (ignoring := IGNORING.get(connection.dialect.name)) is not None:
            return connection.execute(insert.prefix_with(ignoring)).rowcount == 1
        try:
            with connection.begin_nested():
                connection.execute(insert)
        except IntegrityError:
            return False
        return True

    def _in_transaction(self, session: Any, table: sa.Table, work: Callable[[sa.Connection], object]) -> Any:
        """Calls `work` with the session's connection. For an async session, it returns a coroutine that does so."""

        def blocking(session: Session | sa.Connection) -> object:
            return work(self._database.connection_of(session, self._metadata.tables.get(table.key, table)))

        session = _unscoped(session)
        return blocking(session) if isinstance(session, Session | sa.Connection) else session.run_sync(blocking)


class _Unawaited(Coroutine[Any, Any, bool]):
    """The answer of `once` for an async session. A plain coroutine would be true in an `if` that lacks its `await`."""

    def __init__(self, answer: Coroutine[Any, Any, bool]) -> None:
        self._answer = answer

    def __bool__(self) -> bool:
        self.close()
        raise TypeError("outbox.once() got an async session, so write `if await outbox.once(session):`")

    @override
    def __await__(self) -> Generator[Any, None, bool]:
        return self._answer.__await__()

    @override
    def send(self, value: Any) -> Any:
        return self._answer.send(value)

    @override
    def throw(self, *error: Any) -> Any:
        return self._answer.throw(*error)

    @override
    def close(self) -> None:
        self._answer.close()


@asynccontextmanager
async def _opened(engine: sa.Engine) -> AsyncGenerator[sa.Engine | AsyncEngine]:
    """Yields the engine in the form that its driver needs."""
    if not engine.dialect.is_async:
        yield engine  # A thread may still use the connection after a cancellation, so its last reference closes it.
        return

    wrapped = AsyncEngine(engine)
    try:
        yield wrapped
    finally:
        await wrapped.dispose()


def _is_metadata(given: object) -> bool:
    return isinstance(given, sa.MetaData)


def _unscoped(session: Any) -> Any:
    """Returns the blocking or async session or connection that was given, or is current in a scoped session."""
    session = session() if hasattr(session, "session_factory") else session
    if not (isinstance(session, Session | sa.Connection) or hasattr(session, "run_sync")):
        raise TypeError(f"the first argument is the transaction's Session or Connection, not {type(session).__name__}")
    return session


def _tables(metadata: sa.MetaData) -> tuple[sa.Table, sa.Table]:
    rows = sa.Table(
        OUTBOX_TABLE,
        metadata,
        sa.Column("id", sa.BigInteger().with_variant(sa.Integer, "sqlite"), primary_key=True),
        sa.Column("created_at", sa.DateTime(timezone=True), nullable=False, default=partial(datetime.now, UTC)),
        sa.Column("kind", sa.String(16), nullable=False),
        sa.Column("name", sa.String(NAME_CHARACTERS_MAX), nullable=False),
        sa.Column("ordering_key", sa.String(NAME_CHARACTERS_MAX), nullable=False),
        sa.Column("request", sa.LargeBinary(2**24 - 1), nullable=False),
        sa.Column("attempts", sa.Integer, nullable=False, default=0),
        sa.Column("request_id", sa.String(128), nullable=False, default=""),
        sa.Column("due_ms", sa.BigInteger, nullable=False, default=0),
        sa.Column("error", sa.Text, nullable=False, default=""),
        sa.Column("refused", sa.Boolean, nullable=False, default=False),
        sa.Index("konik_outbox_order", "ordering_key", "id"),
        sqlite_autoincrement=True,  # A slow relay would mistake a new row with a reused id for its own.
        **_MYSQL_OPTIONS,
    )
    once = sa.Table(
        ONCE_TABLE,
        metadata,
        sa.Column("digest", sa.String(64), primary_key=True),
        sa.Column("created_at", sa.DateTime(timezone=True), nullable=False),
        sa.Index("konik_once_age", "created_at"),
        **_MYSQL_OPTIONS,
    )
    return rows, once


class _Store:
    """Implements `Store` with a blocking or an async engine."""

    def __init__(self, engine: sa.Engine | AsyncEngine, table: sa.Table) -> None:
        self._engine, self._table = engine, table

    async def candidates(self, now_ms: int, after: int, ignored: Sequence[str], limit: int) -> list[tuple[int, str]]:
        row = self._table.c
        query = sa.select(row.id, row.ordering_key).order_by(row.id).limit(limit)
        query = query.where(~row.refused, row.due_ms <= now_ms, row.id > after, row.ordering_key.not_in(ignored))
        return await self._transaction(lambda connection: [(id, key) for id, key in connection.execute(query)])

    async def heads(self, now_ms: int, keys: Sequence[str]) -> list[Row]:
        row = self._table.c
        first = (
            sa.select(sa.func.min(row.id)).where(~row.refused, row.ordering_key.in_(keys)).group_by(row.ordering_key)
        )
        due = sa.select(*(row[each.name] for each in fields(Row))).where(~row.refused, row.due_ms <= now_ms)

        def read(connection: sa.Connection) -> list[Row]:
            return [Row(*each) for each in connection.execute(due.where(row.id.in_(connection.scalars(first).all())))]

        return await self._transaction(read)

    async def write(self, changes: Sequence[Change]) -> list[bool]:
        return await self._transaction(lambda connection: [self._write(connection, each) for each in changes])

    def _write(self, connection: sa.Connection, change: Change) -> bool:
        table, (row, values) = self._table, change
        statement = table.delete() if values is None else table.update().where(table.c.attempts == row.attempts)
        return connection.execute(statement.where(table.c.id == row.id), values).rowcount == 1

    async def _transaction[T](self, work: Callable[[sa.Connection], T]) -> T:
        if not isinstance(engine := self._engine, sa.Engine):
            async with engine.begin() as connection:
                return await connection.run_sync(work)

        def blocking() -> T:
            with engine.begin() as connection:
                return work(connection)

        return await asyncio.to_thread(blocking)
