"""What the application's transaction decides, and what is checked at its call."""

import asyncio
from contextlib import contextmanager, suppress
from datetime import timedelta
from typing import Annotated

import pytest

from konik.sdk import (
    Event,
    Interceptor,
    RunFailed,
    SettingError,
    ValueConversionError,
    WorkerError,
    WorkflowError,
    task,
    task_context,
    workflow,
)
from konik.sdk.outbox import commands
from konik.sdk.outbox.loops import calls_of_task
from konik.sdk.values.markers import Sealed, Stored
from konik.sdk.values.settings import configure_values
from konik.statemachine import limits
from konik.statemachine.limits import admission
from konik.statemachine.runs import ids
from konik.testing import Cluster
from tests.integrations.outbox.applications import application, attempt
from tests.integrations.outbox.flows import ORDER, Order, added, bill, cart, checked_out


class RolledBack(Exception): ...


def test_a_run_starts_if_and_only_if_its_transaction_commits(app, cluster, flush):
    with suppress(RolledBack), app.transaction() as transaction:
        transaction.start(bill, Order("Eve", 1))
        transaction.send(added, "ada", 1)
        raise RolledBack
    with app.transaction() as transaction:
        id = transaction.start(bill, order=ORDER)
        assert flush() == 0
    assert (flush(), flush(), app.rows()) == (1, 0, [])
    assert [(run.id.id, run.result) for run in cluster.runs(bill)] == [(id, 500)]


def test_a_savepoint_that_is_rolled_back_takes_only_its_own_rows(app, cluster, flush):
    with app.transaction() as transaction:
        id = transaction.start(cart, "ada", 2)
        with suppress(RolledBack), transaction.savepoint():
            transaction.send(added, "ada", 1)
            raise RolledBack
        with transaction.savepoint():
            transaction.send(added, "ada", 2)
        transaction.send(added, "ada", 3)
    assert flush() == 3 and cluster.run(cart, id).result == [2, 3]


def test_a_start_takes_its_options_and_an_event_takes_its_id(app, cluster, flush, caplog):
    for item in (1, 2):
        assert app.start(cart.options(id="cart_ada", if_exists="use").with_event(added, item), "\0é", 4) == "cart_ada"
    flush()
    for item, id in ((3, "a"), (3, "a"), (9, "a"), (4, "b")):
        app.send(added, "\0é", item, id=id)
    assert flush() == 3 and cluster.run(cart, "cart_ada").result == [1, 2, 3, 4]
    assert "the id a and other content" in caplog.text


def test_a_mistake_is_raised_at_the_call_and_leaves_the_transaction_usable(app):
    with app.transaction() as transaction:
        for error, message, call in [
            (TypeError, "missing a required argument", lambda: transaction.start(bill)),
            (ValueConversionError, "order of bill: Order.cents: int", lambda: transaction.start(bill, Order("A", "5"))),
            (ValueConversionError, "note has .* Stored", lambda: transaction.start(bill, ORDER, "x" * 9_000_000)),
            (WorkflowError, "not a @workflow", lambda: transaction.start("bill")),
            (WorkflowError, "not schedules", lambda: transaction.start(bill.every("0 8 * * *"), ORDER)),
            (WorkflowError, "not a valid run id", lambda: transaction.start(bill.options(id="a b"), ORDER)),
            (ValueConversionError, "event checked-out: bool", lambda: transaction.send(checked_out, "ada", "yes")),
            (WorkflowError, "not an Event", lambda: transaction.send("added", "ada", 1)),
            (ValueConversionError, "key .* is object", lambda: transaction.send(added, object(), 1)),
            (WorkflowError, "is empty", lambda: transaction.send(added, "ada", 1, id="")),
            (WorkflowError, "key .* more than", lambda: transaction.send(added, "k" * 5_000, 1)),
            (SettingError, "older_than", lambda: transaction.prune(30)),
        ]:
            with pytest.raises(error, match=message):
                call()
        transaction.send(added, "k" * 4_000, 1)
    assert app.rows() == [("added", False)]


def test_the_limits_at_the_call_are_the_clusters():
    assert commands.VALUE_BYTES_MAX == limits.VALUE_BYTES_MAX
    assert commands.RUN_ID_CHARACTERS_MAX == limits.WF_RUN_ID_CHARACTERS_MAX
    assert commands.KEY_BYTES_MAX == admission.ID_BYTES_MAX[0]
    assert (commands.HEADERS_MAX, commands.HEADERS_BYTES_MAX) == (limits.HEADERS_MAX, limits.HEADERS_BYTES_MAX)
    assert commands.HEADER_NAME_BYTES_MAX == admission.FIELDS["Header.name"].most
    assert commands.JSON_DEPTH_MAX == limits.JSON_DEPTH_MAX
    assert commands.JSON_ELEMENTS_MAX == admission.TOTALS["PutCorrelatedEventRequest"].json_elements_max
    assert commands.START_JSON_ELEMENTS_MAX == admission.TOTALS["RunWfRequest"].json_elements_max
    assert commands.LARGE_VALUE_BYTES_MAX == limits.LARGE_VALUE_BYTES_MAX
    assert commands._RUN_ID.pattern == ids._CHOSEN.pattern


@task
def caller() -> str:
    return task_context().headers["user"]


@workflow
def who_called() -> str:
    return caller()


def test_the_headers_are_those_of_the_applications_call(app, library, database):
    class User(Interceptor):
        name = "Ada"

        @contextmanager
        def around_start(self, workflow, headers):
            headers["user"] = f"{self.name} for {workflow}"
            yield

    user, cluster = User(), Cluster(who_called)
    id = application(library, database, interceptors=[user]).start(who_called)
    user.name = "the relay"
    asyncio.run(app.outbox.flush(cluster.client()))
    assert cluster.run(who_called, id).result == "Ada for who-called"


Scan, Secret = Annotated[bytes, Stored()], Annotated[str, Sealed()]
scanned = Event("scanned", Scan)


@task
def describe(first: Scan, second: Scan, password: Secret) -> str:
    return f"{len(first)} {len(second)} {password}"


@workflow
def archive(scan: Scan, password: Secret) -> str:
    return describe(scan, scanned.wait("ada"), password)


@pytest.fixture
def objects(tmp_path):
    configure_values(objects=tmp_path, keys={"first": bytes(32)})
    yield tmp_path
    configure_values()


def test_stored_and_sealed_values_stay_out_of_the_table(app, objects):
    cluster = Cluster(archive)
    id = app.start(archive, bytes(2_000_000), "swordfish")
    app.send(scanned, "ada", b"abc")
    stored = b"".join(bytes(request) for (request,) in app.sql("SELECT request FROM konik_outbox"))
    assert len(stored) < 1_000 and b"swordfish" not in stored
    assert [path.name for path in objects.glob("default/*/*")] in ([id, "scanned"], ["scanned", id])
    asyncio.run(app.outbox.flush(cluster.client()))
    assert cluster.run(archive, id).result == "2000000 3 swordfish"


def test_stored_values_of_another_tenant_are_refused(app, library, database, objects, flush):
    application(library, database, tenant="other").send(scanned, "ada", b"abc")
    assert flush() == 0 and app.rows() == [("scanned", True)] and "tenant='default'" in app.error()


@task
def credit() -> list[bool]:
    raise NotImplementedError


@workflow
def credit_twice() -> list[bool]:
    return credit() + credit()


def test_a_tasks_transactions_take_effect_once_for_each_call_and_part(app):
    def unreliable() -> list[bool]:
        attempt, firsts = task_context().attempt_number, []
        for part in ("", "fee"):
            with app.transaction() as transaction:
                firsts.append(is_first := transaction.once(part))
                if is_first:
                    transaction.sql(f"INSERT INTO ledger VALUES ('{part or 'credit'} {attempt}')")
                if attempt == 0 or (attempt == 1 and part):
                    raise ConnectionError("before the commit")
        if attempt == 2:
            raise ConnectionError("after the commit")
        return firsts

    cluster = Cluster(credit_twice, retries=True)
    cluster.replace(credit, unreliable)
    run = cluster.start(credit_twice)
    cluster.skip(timedelta(hours=1))
    assert run.result == [False] * 4
    assert app.ledger() == ["credit 1", "credit 1", "fee 2", "fee 2"]
    with app.transaction() as transaction:
        assert transaction.once() and transaction.once(), "outside a worker"
        assert (transaction.prune(timedelta(minutes=10)), transaction.prune(timedelta())) == (0, 4)


def test_a_loop_without_parts_is_not_retried(app):
    """A retry would begin with the second customer, and take the first one's key for proof of her credit."""

    def credit_all() -> None:
        for customer in {"ada", "bob"} - set(app.ledger()):
            with app.transaction() as transaction:
                if transaction.once():
                    transaction.sql(f"INSERT INTO ledger VALUES ('{customer}')")

    cluster = Cluster(job := task(credit_all))
    run = cluster.start(job)
    cluster.skip(timedelta(hours=1))
    with pytest.raises(RunFailed, match="twice for one part"):
        _ = run.result


def in_a_for_loop(unpaid, pay):
    for customer in unpaid():
        pay(customer)


def in_a_while_loop(unpaid, pay):
    while customers := unpaid():
        try:
            pay(customers[0])
        except KeyError:
            continue


def in_a_comprehension(unpaid, pay):
    return [pay(customer) for customer in unpaid()]


def in_a_retry_loop(unpaid, pay):
    for _ in range(3):
        try:
            pay("ada")
            break
        except KeyError:
            continue


def after_a_loop(unpaid, pay):
    for customer in ("bob", "ada"):
        last = customer
    pay(last)


def crashing_after_a_commit(app, loop):
    """Returns a job whose first attempt crashes after its first transaction."""

    def pay(customer):
        with app.transaction() as transaction:
            if transaction.once():
                transaction.sql(f"INSERT INTO ledger VALUES ('{customer}')")
        if task_context().attempt_number == 0:
            raise ConnectionError("the mail server is down")

    def credit_all() -> None:
        loop(lambda: sorted({"ada", "bob"} - set(app.ledger())), pay)

    cluster = Cluster(job := task(credit_all))
    run = cluster.start(job)
    cluster.skip(timedelta(hours=1))
    return run


@pytest.mark.parametrize("loop", [in_a_for_loop, in_a_while_loop, in_a_comprehension])
def test_a_retry_does_not_skip_the_last_item_of_a_loop_without_parts(app, loop):
    with pytest.raises(RunFailed, match=r"has no part, and is called in a loop at .*test_transactions.py:\d+"):
        _ = crashing_after_a_commit(app, loop).result


@pytest.mark.parametrize("loop", [in_a_retry_loop, after_a_loop])
def test_a_retry_skips_the_only_transaction_of_a_task(app, loop):
    assert crashing_after_a_commit(app, loop).status == "COMPLETED"
    assert app.ledger() == ["ada"]


def test_an_await_is_no_loop():
    async def innermost():
        return [call.can_repeat() for call in calls_of_task()]

    async def awaiting():
        async with asyncio.timeout(60):
            return await innermost()

    async def looping():
        return [await awaiting() for _ in range(1)][0]

    assert asyncio.run(looping())[1:] == [False, True]


def test_a_part_that_one_attempt_uses_for_two_transactions_is_an_error(app):
    def once(part):
        with app.transaction() as transaction:
            return transaction.once(part)

    with attempt():
        with pytest.raises(ConnectionError), app.transaction() as transaction:
            assert transaction.once("fee")
            raise ConnectionError
        assert once("fee") and once("")
        with pytest.raises(WorkerError, match="twice for one part"):
            once("")
    with attempt():
        assert not once("fee")
        with pytest.raises(WorkerError, match="twice for one part"):
            once("fee")
