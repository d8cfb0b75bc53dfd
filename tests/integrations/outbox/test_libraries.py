"""What only SQLAlchemy or only Django has."""

import asyncio
from contextlib import suppress
from datetime import timedelta

import pytest

from konik.sdk import SettingError
from tests.integrations.outbox.applications import ASYNC_DRIVERS, add_to_django, application, attempt, kind_of, url_of
from tests.integrations.outbox.flows import ORDER, added, bill, cart
from tests.polling import eventually

pytestmark = pytest.mark.slow

only_sqlalchemy = pytest.mark.parametrize("library", ["sqlalchemy"])
only_django = pytest.mark.parametrize("library", ["django"])


@only_sqlalchemy
def test_an_async_session_and_an_async_engine(app, database, cluster):
    from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

    from konik.sdk.outbox.sqlalchemy import Outbox

    engine = create_async_engine(url_of(database, ASYNC_DRIVERS[kind_of(database)][0]))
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
            for is_first in (True, False):
                with attempt():
                    assert await outbox.once(connection, "fee") is is_first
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


@only_sqlalchemy
def test_a_transaction_whose_rows_no_relay_would_read_is_refused(app, database, tmp_path):
    from sqlalchemy import create_engine
    from sqlalchemy.orm import Session

    other = create_engine(f"sqlite:///{tmp_path}/other.db")
    engines = [other, app.engine.execution_options(schema_translate_map={None: "tenant"})]
    if kind_of(database) != "sqlite":
        engines.append(create_engine(app.engine.url.set(database="django")))
    for engine in engines:
        with Session(engine) as session, pytest.raises(SettingError, match="but the outbox is relayed from"):
            app.outbox.start(session, bill, ORDER)
        engine.dispose()
    app.metadata.create_all(other)
    for is_first in (True, False):
        with attempt(), other.begin() as connection, app.engine.begin() as own:
            assert app.outbox.once(connection, "fee") is is_first, "a key needs no relay"
            assert app.outbox.once(own, "fee") is is_first, "each database has its own keys"


@only_sqlalchemy
def test_once_with_an_async_session_cannot_be_tested_without_await(app):
    from sqlalchemy.ext.asyncio import AsyncSession

    with pytest.raises(TypeError, match="if await outbox.once"):
        bool(app.outbox.once(AsyncSession()))


@only_sqlalchemy
def test_a_key_may_have_any_character(app, cluster, flush):
    app.send(added, "\u0436\U0001f600", 1)
    assert flush() == 1 and cluster.start(cart, "\u0436\U0001f600", 1).result == [1]


@only_django
def test_a_start_in_the_transaction_of_only_another_database_is_refused(app, tmp_path):
    other = application("django", str(tmp_path / "other.db"))
    with other.transaction():
        with pytest.raises(Exception, match=r"cannot commit together. Use Outbox\(using="):
            app.outbox.start(cart, "ada", 1)
        with app.transaction():
            app.outbox.start(bill, ORDER)
    assert app.rows() == [("bill", False)]


@only_sqlalchemy
def test_a_second_database_with_the_table_gets_the_row_for_its_own_relay(app, cluster, tmp_path, caplog):
    other = application("sqlalchemy", str(tmp_path / "other.db"))
    other.metadata.create_all(other.engine)
    with other.engine.begin() as connection:
        app.outbox.start(connection, bill, ORDER)
        app.outbox.start(connection, bill, ORDER)
    assert asyncio.run(other.outbox.flush(cluster.client())) == 2
    assert app.rows() == [] and caplog.text.count("needs another relay") == 1


@pytest.mark.parametrize("driver", ["pysqlite", "aiosqlite"])
def test_a_relay_leaves_the_connection_of_a_static_pool_to_the_application(driver, cluster, tmp_path):
    from sqlalchemy import StaticPool, create_engine
    from sqlalchemy.ext.asyncio import create_async_engine

    app = application("sqlalchemy", str(tmp_path / "shop.db"))
    app.metadata.create_all(app.engine)
    create = create_async_engine if driver == "aiosqlite" else create_engine
    engine = create(app.engine.url.set(drivername=f"sqlite+{driver}"), poolclass=StaticPool)
    engine.pool.connect = None  # Borrowing its connection would end the application's transaction.
    app.start(bill, ORDER)

    async def main():
        relaying = asyncio.create_task(type(app.outbox)(engine, app.metadata).relay(cluster.client(), poll_s=0.01))
        await asyncio.to_thread(eventually, lambda: not app.rows(), "it is sent")
        relaying.cancel()
        await asyncio.wait([relaying])

    asyncio.run(main())
    assert len(cluster.runs(bill)) == 1


@only_django
def test_flush_delivers_no_row_of_the_callers_open_transaction(app, cluster):
    from asgiref.sync import async_to_sync

    with app.transaction() as transaction:
        transaction.start(bill, ORDER)
        assert async_to_sync(app.outbox.flush)(cluster.client()) == 0
        transaction.start(bill, ORDER)
    assert async_to_sync(app.outbox.flush)(cluster.client()) == 2


@only_django
def test_a_relay_commits_although_autocommit_is_off(app, database, cluster):
    add_to_django("manual", database, AUTOCOMMIT=False)

    async def main():
        relaying = asyncio.create_task(type(app.outbox)(using="manual").relay(cluster.client(), poll_s=0.01))
        for _ in range(2):
            await asyncio.to_thread(lambda: (app.start(bill, ORDER), eventually(is_empty, "it is sent"), app.close()))
        relaying.cancel()
        await asyncio.wait([relaying])

    def is_empty():
        return not app.rows()

    asyncio.run(main())
    assert len(cluster.runs(bill)) == 2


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


def in_memory(**options):
    from sqlalchemy import MetaData, create_engine

    from konik.sdk.outbox.sqlalchemy import Outbox

    engine = create_engine("sqlite://", connect_args={"check_same_thread": False}, **options)
    outbox = Outbox(engine, metadata := MetaData())
    metadata.create_all(engine)
    return engine, outbox


def test_an_engine_with_one_connection_never_has_its_open_transaction_committed(cluster):
    from sqlalchemy import StaticPool

    engine, outbox = in_memory(poolclass=StaticPool)
    with engine.connect() as connection:
        outbox.start(connection, bill, ORDER)
        with pytest.raises(SettingError, match="Commit or roll back"):
            asyncio.run(outbox.flush(cluster.client()))
        connection.rollback()
        id = outbox.start(connection, bill, ORDER)
        connection.commit()
    with pytest.raises(SettingError, match="StaticPool"):
        asyncio.run(asyncio.wait_for(outbox.relay(cluster.client()), 5))
    assert asyncio.run(outbox.flush(cluster.client())) == 1
    assert [run.id.id for run in cluster.runs(bill)] == [id]


def test_a_database_in_memory_that_no_relay_can_read_is_refused(cluster):
    (engine, outbox), (other, _) = in_memory(), in_memory()
    with other.begin() as connection, pytest.raises(SettingError, match="this transaction's engine"):
        outbox.start(connection, bill, ORDER)
    with engine.execution_options(logging_token="a copy").begin() as connection:
        outbox.start(connection, bill, ORDER)
    with pytest.raises(SettingError, match="each thread"):
        asyncio.run(outbox.flush(cluster.client()))
