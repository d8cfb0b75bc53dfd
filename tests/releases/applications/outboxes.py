"""Leaves rows in the outboxes of SQLAlchemy and Django, and a task that has committed but not reported."""

import asyncio
from typing import Annotated

import django
import sqlalchemy
from django.conf import settings
from django.core.management import call_command
from django.db import transaction

from konik.sdk import Sealed, Stored, Worker, run_id, task, workflow
from konik.sdk.outbox.django import Outbox as DjangoOutbox
from konik.sdk.outbox.sqlalchemy import Outbox
from tests.releases.applications.support import WEEK, assert_equal, fail_once, go, until

settings.configure(
    INSTALLED_APPS=["konik.sdk.outbox.django"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "django.db"}},
)
django.setup()
engine, metadata = sqlalchemy.create_engine("sqlite:///sqlalchemy.db"), sqlalchemy.MetaData()
of_sqlalchemy, of_django = Outbox(engine, metadata, tenant="outboxes"), DjangoOutbox(tenant="outboxes")

Name = Annotated[str, Stored(), Sealed()]


@task(retries=0)
def grant() -> list[bool]:
    with engine.begin() as connection, transaction.atomic():
        is_first = [of_sqlalchemy.once(connection), of_django.once("bonus")]
    fail_once()
    return is_first


@workflow(hold_failures=WEEK)
def granting() -> list[bool]:
    return grant()


@workflow
def welcome(name: Name) -> tuple[Name, list[str]]:
    return name, [go.wait(run_id()) for _ in range(3)]


def _create():
    metadata.create_all(engine)
    call_command("migrate", verbosity=0)
    with engine.begin() as connection, transaction.atomic():
        of_sqlalchemy.start(connection, welcome.options(id="sqlalchemy"), "Ada")
        of_django.start(welcome.options(id="django"), "Ada")
    _send("one")
    _send("two")


def _send(content):
    with engine.begin() as connection, transaction.atomic():
        of_sqlalchemy.send(connection, go, "sqlalchemy", content)
        of_django.send(go, "django", content)


async def start(client):
    await client.deploy(granting, welcome)
    await asyncio.to_thread(_create)
    async with Worker(client, [grant]):
        await until((await client.start(granting.options(id="granting"))).is_held)


async def finish(client):
    """The tables are not migrated, because an upgrade of Konik must not need that."""
    await asyncio.to_thread(_send, "three")
    for id, outbox in (("sqlalchemy", of_sqlalchemy), ("django", of_django)):
        assert_equal(await outbox.flush(client), 4)
        assert_equal(await client.run(welcome, id).result(), ("Ada", ["one", "two", "three"]))
    async with Worker(client, [grant]):
        await (run := client.run(granting, "granting")).rescue()
        assert_equal(await run.result(), [False, False])
