"""One small application, written with SQLAlchemy and with Django, so that the same tests run against both."""

from collections.abc import Generator
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from types import SimpleNamespace
from typing import Any

LIBRARIES = ["sqlalchemy", "django"]


class Application:
    """`transaction` yields the outbox's methods, bound to it, with `sql` and `savepoint`."""

    outbox: Any

    def transaction(self) -> AbstractContextManager[Any]:
        raise NotImplementedError

    def create_tables(self) -> None:
        raise NotImplementedError

    def close(self) -> None:
        raise NotImplementedError

    def reset(self) -> None:
        self.create_tables()
        with self.transaction() as transaction:
            transaction.sql("CREATE TABLE IF NOT EXISTS ledger (entry TEXT)")
            for table in ("ledger", "konik_outbox", "konik_once"):
                transaction.sql(f"DELETE FROM {table}")

    def sql(self, statement: str) -> list[Any]:
        with self.transaction() as transaction:
            return transaction.sql(statement)

    def start(self, *arguments: Any, **named: Any) -> str:
        with self.transaction() as transaction:
            return transaction.start(*arguments, **named)

    def send(self, *arguments: Any, **named: Any) -> None:
        with self.transaction() as transaction:
            transaction.send(*arguments, **named)

    def rows(self) -> list[tuple[str, bool]]:
        found = self.sql("SELECT name, refused FROM konik_outbox ORDER BY id")
        return [(name, bool(is_refused)) for name, is_refused in found]

    def error(self) -> str:
        return self.sql("SELECT error FROM konik_outbox ORDER BY id")[0][0]

    def ledger(self) -> list[str]:
        return sorted(entry for (entry,) in self.sql("SELECT entry FROM ledger"))

    def end_waits(self) -> None:
        """Ends every claim and backoff, as time would."""
        self.sql("UPDATE konik_outbox SET due_ms = 0")


class WithSqlalchemy(Application):
    def __init__(self, database: str, **options: Any) -> None:
        import sqlalchemy as sa

        from konik.sdk.outbox.sqlalchemy import Outbox

        url = (
            f"postgresql+psycopg://test@127.0.0.1:{database}/sqlalchemy"
            if database.isdigit()
            else f"sqlite:///{database}"
        )
        self.engine, self.metadata = sa.create_engine(url), sa.MetaData()
        self.outbox = Outbox(self.engine, self.metadata, **options)

    def create_tables(self) -> None:
        self.metadata.create_all(self.engine)

    def close(self) -> None:
        self.engine.dispose()

    @contextmanager
    def transaction(self) -> Generator[Any]:
        from sqlalchemy import text
        from sqlalchemy.orm import Session

        def sql(statement: str) -> list[Any]:
            result = session.connection().execute(text(statement))
            return list(result) if result.returns_rows else []

        with Session(self.engine) as session, session.begin():
            methods = {
                name: partial(getattr(self.outbox, name), session) for name in ("start", "send", "once", "prune")
            }
            yield SimpleNamespace(**methods, sql=sql, savepoint=session.begin_nested)


class WithDjango(Application):
    """Django has one set of settings for each process, so each database is added to them under its own alias."""

    def __init__(self, database: str, **options: Any) -> None:
        import django
        from django.conf import settings
        from django.db import connections

        from konik.sdk.outbox.django import Outbox

        if not settings.configured:
            settings.configure(INSTALLED_APPS=["konik.sdk.outbox.django"], LOGGING_CONFIG=None, TIME_ZONE=None)
            django.setup()
        config = {"ENGINE": "django.db.backends.sqlite3", "NAME": database}
        if database.isdigit():
            config = {"ENGINE": "django.db.backends.postgresql", "HOST": "127.0.0.1", "PORT": database}
            config |= {"NAME": "django", "USER": "test"}
        connections.settings[database] = connections.configure_settings({"default": config})["default"]
        self.alias, self.outbox = database, Outbox(using=database, **options)

    def create_tables(self) -> None:
        from django.core.management import call_command

        call_command("migrate", database=self.alias, verbosity=0)

    def close(self) -> None:
        from django.db import connections

        connections.close_all()

    @contextmanager
    def transaction(self) -> Generator[Any]:
        from django.db import connections, transaction

        def sql(statement: str) -> list[Any]:
            with connections[self.alias].cursor() as cursor:
                cursor.execute(statement)
                return cursor.fetchall() if cursor.description else []

        with transaction.atomic(self.alias):
            methods = {name: getattr(self.outbox, name) for name in ("start", "send", "once", "prune")}
            yield SimpleNamespace(**methods, sql=sql, savepoint=partial(transaction.atomic, self.alias))


def application(library: str, database: str, **options: Any) -> Application:
    """`database` is the path of a SQLite file, or the port of PostgreSQL."""
    return (WithSqlalchemy if library == "sqlalchemy" else WithDjango)(database, **options)
