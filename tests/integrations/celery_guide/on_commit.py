"""Starts one task in a Django transaction that is rolled back, and one in a transaction that commits."""

import asyncio
import sys

import django
from django.conf import settings
from django.core.management import call_command
from django.db import transaction

from konik.sdk import Client, from_environment
from konik.sdk.outbox.django import Outbox
from tests.integrations.celery_guide import on_celery, on_konik


async def flush(outbox):
    async with Client(**from_environment()) as client:
        await outbox.flush(client)


def main(system):
    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": "app.db"}
    settings.configure(DATABASES={"default": database}, INSTALLED_APPS=["konik.sdk.outbox.django"])
    django.setup()
    call_command("migrate")
    outbox = Outbox()
    for url in ("commit-no", "commit-yes"):
        with transaction.atomic():
            if system == "celery":
                on_celery.fetch.delay_on_commit(url)
            else:
                outbox.start(on_konik.fetch, url)
            transaction.set_rollback(url == "commit-no")
    if system == "konik":
        asyncio.run(flush(outbox))


if __name__ == "__main__":
    main(sys.argv[1])
