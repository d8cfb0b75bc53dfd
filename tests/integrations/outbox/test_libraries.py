"""What only SQLAlchemy or only Django has."""

import asyncio
from contextlib import suppress
from datetime import timedelta

import pytest

from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.sdk import SettingError, TaskContext
from konik.sdk.language.task_context import activate
from tests.integrations.outbox.flows import ORDER, added, bill, cart

only_sqlalchemy = pytest.mark.parametrize("library", ["sqlalchemy"])
only_django = pytest.mark.parametrize("library", ["django"])


@only_sqlalchemy
def test_an_async_session_and_an_async_engine(app, cluster):
    from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

    from konik.sdk.outbox.sqlalchemy import Outbox

    url = app.engine.url
    engine = create_async_engine(url.set(drivername="sqlite+aiosqlite") if url.drivername == "sqlite" else url)
    outbox = Outbox(engine, app.metadata)

    async def main():
        async with AsyncSession(engine) as session:
            await outbox.start(session, bill, ORDER)
            await session.rollback()
            id = await outbox.start(session, cart, "ada", 2)
            with suppress(KeyError):
                async with session.begin_nested():
                    await outbox.send(session, added, "ada", 1)
                    raise KeyError
            await outbox.send(session, added, "ada", 2)
            await session.commit()
        async with engine.begin() as connection:
            await outbox.send(connection, added, "ada", 3)
            with activate(TaskContext(ScheduledTask(task_run_id={"task_guid": "1"}))):
                assert [await outbox.once(connection), await outbox.once(connection)] == [True, False]
            assert await outbox.prune(connection, timedelta()) == 1
        assert await outbox.flush(cluster.client()) == 3
        await engine.dispose()
        return id

    assert cluster.run(cart, asyncio.run(main())).result == [2, 3] and cluster.runs(bill) == []


@only_sqlalchemy
def test_a_connection_a_scoped_session_and_a_session_with_several_databases(app, flush):
    from sqlalchemy import create_engine
    from sqlalchemy.orm import Session, scoped_session, sessionmaker

    with app.engine.begin() as connection:
        app.outbox.start(connection, bill, ORDER)
    binds = {app.metadata.tables["konik_outbox"]: app.engine}
    for session in (scoped_session(sessionmaker(app.engine)), Session(create_engine("sqlite://"), binds=binds)):
        app.outbox.start(session, bill, ORDER)
        session.commit()
    assert flush() == 3
    with pytest.raises(TypeError, match="Session or Connection, not Engine"):
        app.outbox.start(app.engine, bill, ORDER)
    with pytest.raises(SettingError, match="an engine and a MetaData"):
        type(app.outbox)(app.metadata, app.engine)


@only_django
def test_once_needs_an_atomic_block(app):
    from django.db.transaction import TransactionManagementError

    with pytest.raises(TransactionManagementError, match="transaction.atomic"):
        app.outbox.once()


@only_django
def test_the_migration_matches_the_models(app):
    from django.apps import apps
    from django.db.migrations.autodetector import MigrationAutodetector
    from django.db.migrations.loader import MigrationLoader
    from django.db.migrations.state import ProjectState

    loader = MigrationLoader(None)
    assert MigrationAutodetector(loader.project_state(), ProjectState.from_apps(apps)).changes(loader.graph) == {}


@only_django
def test_a_missing_app_is_named(app, cluster):
    from django.test import override_settings

    with override_settings(INSTALLED_APPS=[]):
        for call in (lambda: app.outbox.start(bill, ORDER), lambda: asyncio.run(app.outbox.relay(cluster.client()))):
            with pytest.raises(SettingError, match="INSTALLED_APPS"):
                call()
