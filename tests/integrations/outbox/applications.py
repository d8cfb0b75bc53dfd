"""One small application, written with SQLAlchemy and with Django, so that the same tests run against both."""

from collections.abc import Generator
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from types import SimpleNamespace
from typing import Any

from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.sdk.language.task_context import TaskContext, activate

LIBRARIES = ["sqlalchemy", "django"]
METHODS = ("start", "start_many", "send", "once", "prune")
SERVERS = ("postgres", "mariadb")
ASYNC_DRIVERS = {
    "sqlite": ["sqlite+aiosqlite"],
    "postgres": ["postgresql+psycopg", "postgresql+asyncpg"],
    "mariadb": ["mariadb+asyncmy"],
}


def attempt() -> AbstractContextManager[None]:
    """Makes its block an attempt of one and the same task call."""
    return activate(TaskContext(ScheduledTask(task_run_id={"task_guid": "1"})))


def kind_of(database: str) -> str:
    """`database` is the path of a SQLite file, `postgres:PORT` or `mariadb:PORT`."""
    return "sqlite" if database.startswith("/") else database.partition(":")[0]


def url_of(database: str, driver: str = "") -> str:
    kind, port = kind_of(database), database.partition(":")[2]
    scheme = driver or {"sqlite": "sqlite", "postgres": "postgresql+psycopg", "mariadb": "mysql+pymysql"}[kind]
    return f"{scheme}:///{database}" if kind == "sqlite" else f"{scheme}://test@127.0.0.1:{port}/sqlalchemy"


def add_to_django(alias: str, database: str, **settings_of_database: Any) -> None:
    """Django has one set of settings for each process, so each database is added to them under its own alias."""
    import django
    from django.conf import settings
    from django.db import connections

    if not settings.configured:
        settings.configure(INSTALLED_APPS=["konik.sdk.outbox.django"], LOGGING_CONFIG=None, TIME_ZONE=None)
        django.setup()
    kind = kind_of(database)
    backend = {"sqlite": "sqlite3", "postgres": "postgresql", "mariadb": "mysql"}[kind]
    config = {"ENGINE": f"django.db.backends.{backend}", "NAME": database} | settings_of_database
    if kind != "sqlite":
        config |= {"HOST": "127.0.0.1", "PORT": database.partition(":")[2], "NAME": "django", "USER": "test"}
    if kind == "mariadb":
        import pymysql

        pymysql.install_as_MySQLdb()
    connections.settings[alias] = connections.configure_settings({"default": config})["default"]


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

        self.engine, self.metadata = sa.create_engine(url_of(database)), sa.MetaData()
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
            methods = {name: partial(getattr(self.outbox, name), session) for name in METHODS}
            yield SimpleNamespace(**methods, sql=sql, savepoint=session.begin_nested)


class WithDjango(Application):
    def __init__(self, database: str, **options: Any) -> None:
        from konik.sdk.outbox.django import Outbox

        add_to_django(database, database)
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
            methods = {name: getattr(self.outbox, name) for name in METHODS}
            yield SimpleNamespace(**methods, sql=sql, savepoint=partial(transaction.atomic, self.alias))


def application(library: str, database: str, **options: Any) -> Application:
    return (WithSqlalchemy if library == "sqlalchemy" else WithDjango)(database, **options)
