"""The order on DBOS, with one PostgreSQL that has default settings."""

import asyncio
import shutil
import subprocess
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, contextmanager
from functools import partial
from pathlib import Path

import psycopg
from dbos import DBOS, SetWorkflowID

from konik.bench.comparison.tables import Figures
from konik.bench.scenarios.orders import (
    IN_FLIGHT,
    PAYMENT_TIMEOUT,
    Line,
    Order,
    random_id,
    random_parcel,
    run_id,
    total_cents,
)
from scripts.benchmark.loads.peers import HOST, Application, measure, with_sizes
from tests.programs import require

URL = f"postgresql://bench@{HOST}:5432/bench"
USER = "postgres"
"""PostgreSQL refuses to run as root."""


@DBOS.step()
def reserve(order_id: str, line: Line) -> str:
    return random_id()


@DBOS.step()
def release(reservation: str) -> None:
    pass


@DBOS.step()
def charge(payment: str, cents: int) -> str:
    return random_id()


@DBOS.step()
def ship(order: Order) -> str:
    return random_parcel()


@DBOS.step()
def mail(order: Order, parcel: str) -> None:
    pass


@DBOS.workflow()
def buy(order: Order) -> str:
    reservations = []
    try:
        for line in order.lines:
            reservations.append(reserve(order.id, line))
        payment = DBOS.recv("paid", timeout_seconds=PAYMENT_TIMEOUT.total_seconds())
        if payment is None:
            raise TimeoutError(f"order {order.id} was not paid")
        charge(payment, total_cents(order))
        parcel = ship(order)
        mail(order, parcel)
        return parcel
    except Exception:
        for reservation in reversed(reservations):
            release(reservation)
        raise


def _place(order: Order) -> str:
    with SetWorkflowID(run_id(order)):
        run = DBOS.start_workflow(buy, order)
    DBOS.send(run.workflow_id, random_id(), "paid")
    return run.get_result()


def _stored_steps(id: str) -> int:
    return len(DBOS.list_workflow_steps(id))


@asynccontextmanager
async def _application() -> AsyncIterator[Application]:
    DBOS(config={"name": "bench", "system_database_url": URL, "log_level": "WARNING"})
    DBOS.launch()
    try:
        with ThreadPoolExecutor(IN_FLIGHT) as threads:
            in_thread = partial(asyncio.get_running_loop().run_in_executor, threads)
            yield Application(partial(in_thread, _place), partial(in_thread, _stored_steps))
    finally:
        DBOS.destroy()


@contextmanager
def _postgres(directory: Path) -> Iterator[int]:
    programs = Path(require("initdb")).resolve().parent

    def run(program: str, *arguments: str) -> None:
        command: list[str | Path] = [programs / program, "--pgdata", directory, *arguments]
        subprocess.run(command, user=USER, cwd=directory, check=True, stdout=subprocess.DEVNULL)

    shutil.chown(directory, USER)
    run("initdb", "--username=bench", "--auth=trust", "--encoding=UTF8")
    run("pg_ctl", "start", "--log=log", f"--options=-h {HOST} -k ''")
    try:
        yield int((directory / "postmaster.pid").read_text().split()[0])
    finally:
        run("pg_ctl", "stop", "--mode=immediate")


def _bytes_after(vacuum: str) -> int:
    """Returns the size of all tables, with their indexes and TOAST."""
    with psycopg.connect(URL, autocommit=True) as database:
        database.execute(vacuum)
        [(size,)] = database.execute("SELECT sum(pg_total_relation_size(relid)) FROM pg_stat_user_tables")
    return int(size)


async def sample(directory: Path, orders: int) -> Figures:
    """Takes the first size after a plain VACUUM, which autovacuum would soon run."""
    with _postgres(directory) as pid:
        load = await measure(_application, pid, orders)
        return with_sizes(load, _bytes_after("VACUUM"), _bytes_after("VACUUM FULL"))
