"""Jobs and workflows for each feature that the straight path takes or must decline. Each has one input, `text`."""

import logging
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Annotated
from uuid import uuid4

from konik.api.pb.wf_spec_pb2 import ThreadRetentionPolicy, WorkflowRetentionPolicy
from konik.sdk import (
    Aborted,
    Event,
    Failure,
    Limit,
    Masked,
    Rate,
    Var,
    Workflow,
    WorkflowEvent,
    first,
    interrupt,
    parallel,
    restart,
    sleep,
    spawn,
    task,
    timeout,
    undo,
    wait_until,
    workflow,
)

SECOND, HOUR, DAY = timedelta(seconds=1), timedelta(hours=1), timedelta(days=1)
Secret = Annotated[str, Var(masked=True)]

paid = Event("paid", str)
cancelled = Event("cancelled", str, queue=10, before_run=False)
moved = Event("moved", str)
shipped = WorkflowEvent("shipped", str)
lock = Limit("lock", concurrent=1)
pool = Limit("pool", concurrent=5)
bucket = Limit("bucket", rate=Rate(2, per=SECOND, burst=2))
window = Limit("window", rate=Rate(2, per=SECOND, strict=True))
kept = workflow(retention=DAY)


@dataclass
class Order:
    id: str
    prices: list[Decimal]


@dataclass
class Payee:
    name: str
    iban: Masked[str]


class Refusal(Failure):
    pass


@task(retention=DAY)
def echo(text: str) -> str:
    return text


@task
def note(text: str, copies: int = 1) -> None:
    return


@task
def hide(text: Secret) -> Secret:
    return text


@task
def load(text: str) -> Order:
    return Order(text, [Decimal(1), Decimal(2)])


@task
def bill(order: Order) -> Decimal:
    return sum(order.prices, Decimal(0))


@task(limit=pool)
def pooled(text: str) -> str:
    return text


@task
def refuse(text: str) -> str:
    raise Refusal


# Workflows


@kept
def sequence(text: str) -> str:
    return echo(echo(text))


@kept
def no_steps(text: str) -> str:
    return text


@kept
def records(text: str) -> Order:
    order = load(text)
    order.prices.append(bill(order))
    return order


@kept
def conditions_and_loops(text: str) -> None:
    for number in range(3):
        if number != 1:
            text = echo(f"{text}{number}")


@kept
def saga(text: str) -> None:
    undo(note, echo(text))
    try:
        echo(text)
    except Refusal:
        note("refused")
    finally:
        note("done")


@kept
def retry_policy(text: str) -> None:
    echo.options(retries=5, backoff=SECOND, jitter=0.5, non_retryable=(KeyError,), timeout=DAY)(text)
    echo.options(retry_on=(OSError,))(text)


@workflow(retention=DAY, hold_failures=HOUR)
def held_failures(text: str) -> None:
    echo(echo(text))


@kept
def sleeping(text: str) -> None:
    echo(text)
    sleep(SECOND)
    echo(text)


@kept
def waiting(text: str) -> str:
    return echo(paid.wait(echo(text), timeout=DAY))


@kept
def branches(text: str) -> list[str]:
    with parallel():
        echo(echo(text))
        note(text)
    return [echo(each) for each in parallel(["a", "b", "c"], limit=2)]


@kept
def masks(text: Secret) -> str:
    return echo(hide(text))


@kept
def named_queues(text: str) -> None:
    echo.options(queue="urgent")(text)
    echo.options(queue=text)(text)
    echo.options(queue="default")(text)


@kept
def logs_and_draws(text: str) -> None:
    logging.info("before %s", text)
    echo(f"{uuid4()} {datetime.now(UTC)}")
    logging.info("between")
    echo(str(uuid4()))


@task(searchable=["text.id"])
def ship(text: Order) -> None:
    return


@workflow(retention=DAY, searchable=["text.name"])
def partly_masked(text: Payee) -> None:
    return


@workflow(retention=DAY, searchable=["text"])
def searchable(text: str) -> None:
    text = echo(text + "!")
    echo(text)


@kept
def masked_queue(text: Secret) -> None:
    echo.options(queue=text)("a")


@kept
def computed_options(text: str) -> None:
    echo.options(retries=len(text), timeout=len(text) * HOUR)(echo(text))


@kept
def limited_call(text: str) -> None:
    echo.options(limit=lock)(echo(text))


@kept
def keyed_calls(text: str) -> None:
    for _ in range(2):
        echo.options(limit=lock(text, priority=1))(text)


@kept
def several_limits(text: Secret) -> None:
    for _ in range(3):
        echo.options(limit=[pool(text), pool("ada"), bucket(cost=2), window], queue="urgent")(text)


@kept
def calls_under_rates(text: str) -> None:
    with bucket, window:
        echo(text)
        for each in parallel(["a", "b"]):
            echo.options(limit=pool)(each)


@kept
def limited_branches(text: str) -> None:
    for each in parallel(["a", "a", "b"]):
        echo.options(limit=lock(each))(text)
        shipped.throw(each)
    first(lambda: echo.options(limit=pool)(text), lambda: text)


@kept
def limited_neighbours(text: str) -> None:
    with parallel():
        pooled(text)
        shipped.throw(text)
        echo(text)


@workflow(retention=DAY, keep_steps=10)
def limited_parent(text: str) -> None:
    for each in parallel([text]):
        keyed_calls(each)
    for _ in range(11):
        pooled(text)


@kept
def locked_block(text: str) -> None:
    with lock:
        echo(echo(text))
    echo(text)


@kept
def locked_compensations(text: str) -> None:
    with lock:
        undo(note, echo(text))
    undo(note, "again")
    refuse(text)


@workflow(retention=DAY, deadline=DAY)
def time_limits(text: str) -> None:
    with timeout(HOUR):
        echo(text)
    echo(text)


@kept
def elapsed_timeout(text: str) -> None:
    echo(text)
    with timeout(len(text) * timedelta(0)):
        echo(text)


@kept
def compensated(text: str) -> None:
    undo(note, echo(text))
    undo(note, "again")
    refuse(text)


def clean_up_first(text: str) -> str:
    try:
        text += "!"
    finally:
        echo(text)
    return echo(text)


@kept
def abort_during_cleanup(text: str) -> None:
    first(lambda: echo(text), lambda: clean_up_first(text))


def ignore_abort(text: str) -> str:
    try:
        sleep(HOUR)
    except Aborted:
        echo(text)
    return echo(text)


@workflow(retention=DAY, hold_failures=HOUR)
def ignored_abort(text: str) -> None:
    first(lambda: echo(text), lambda: ignore_abort(text))


@kept
def failing_code(text: str) -> None:
    try:
        note(text, int(echo(text)))
    except ValueError:
        note(text, int(echo(text)))


@kept
def oversized_argument(text: str) -> None:
    note(echo(text) * 348_000)


@kept
def race(text: str) -> None:
    echo(first(lambda: echo(echo(text)), lambda: echo(echo("b")), lambda: echo("c")))


@kept
def race_won_at_once(text: str) -> None:
    echo(text)
    echo(first(lambda: echo(text), lambda: text))


@kept
def failing_branch(text: str) -> None:
    for each in parallel([text, "1", "2"]):
        try:
            note(each, int(echo(each)))
        finally:
            echo(each)


@kept
def parent(text: str) -> None:
    spawn(sequence, text)
    echo(unretained(echo(text)))


@workflow
def unretained(text: str) -> str:
    return echo(echo(text))


@kept
def interruptible(text: str) -> None:
    @interrupt(moved)
    def on_moved(to: str) -> None:
        echo(to)

    echo(echo(text))


@kept
def condition(text: str) -> None:
    done = []
    with parallel():
        wait_until(lambda: len(done) > 0)
        done.append(echo(text))
    shipped.throw(text)


@kept
def later_events(text: str) -> str:
    return cancelled.wait(echo(text), timeout=HOUR)


@kept
def sending(text: str) -> None:
    paid.send(echo(text), "visa")
    echo(paid.wait(text))


@kept
def restarting(text: str) -> None:
    if echo(text):
        restart("")


@workflow(retention=DAY, keep_steps=10)
def dropped_history(text: str) -> None:
    for _ in range(14):
        echo(text)


@kept
def long_computation(text: str) -> None:
    for _ in range(2):
        note(text, sum(number * number for number in range(5_000)))


# The builder


def built(body):
    made = Workflow(body.__name__.replace("_", "-"), lambda wf: body(wf, wf.declare_str("text", "default")))
    return made.with_retry_policy(retries=1).with_retention_policy(
        WorkflowRetentionPolicy(seconds_after_wf_termination=int(DAY.total_seconds()))
    )


@built
def built_sequence(wf, text):
    text.assign(wf.execute("echo", text))
    wf.complete(wf.execute("echo", wf.execute("echo", text)))


@built
def built_no_steps(wf, text):
    wf.complete(text)


@built
def built_values(wf, text):
    document, secret = wf.declare_json_obj("document", {"a": "b"}), wf.declare_str("secret", "s").masked()
    text.searchable().as_public()
    document.as_public()
    document.with_json_path("$.a").assign(wf.execute("echo", secret))
    text.assign(wf.execute("echo", document.with_json_path("$.a")))
    wf.execute("echo", secret)


@built
def built_branches(wf, text):
    wf.execute("echo", text)
    wf.do_if(text.is_equal_to("ada"), lambda body: body.execute("echo", text))


@built
def built_condition(wf, text):
    text.assign(wf.execute("echo", text))
    wf.execute("echo", text)
    wf.wait_for_condition(text.is_equal_to("ada"))


@built
def built_threads(wf, text):
    def child(thread):
        thread.with_retention_policy(ThreadRetentionPolicy(seconds_after_thread_termination=0))
        thread.execute("echo", thread.execute("echo", text))

    wf.spawn_thread(child, "child")
    for _ in range(3):
        wf.execute("echo", text)


@built
def built_dynamic_task(wf, text):
    wf.execute(wf.format("ec{0}", "ho"), wf.execute("echo", text))


@built
def built_failure(wf, text):
    wf.execute("echo", text)
    wf.handle_error(wf.execute("echo", text.cast_to_int().cast_to_str()), lambda thread: thread.execute("echo", text))
    wf.execute("echo", wf.execute("echo", text))


@built
def built_interruptible(wf, text):
    wf.add_interrupt_handler("moved", lambda thread: thread.execute("echo", text), str)
    wf.execute("echo", wf.execute("echo", text))


@task(strict=True)
def declared(text: str) -> list[str]: ...


@kept
def declared_call(text: str) -> list[str]:
    return declared(text)


def _named(*programs):
    return {each.name: each for each in programs}


ORDINARY = {
    "job": echo,
    "job-with-default": note,
    "job-with-options": echo.options(queue="urgent", retries=1, timeout=2 * HOUR),
    "job-with-id": echo.options(id="a_b"),
    "job-with-masks": hide,
    "job-with-record": load,
    **_named(sequence, no_steps, records, conditions_and_loops, saga, retry_policy, held_failures, sleeping, waiting),
    **_named(branches, masks, named_queues, logs_and_draws, searchable, built_sequence, built_values),
}
"""These take the straight path from their start to their deletion."""

PROGRAMS = {
    **ORDINARY,
    "failing-job": refuse,
    "declared-job": declared,
    "limited-job": echo.options(limit=lock),
    "pooled-job": pooled.options(limit=lock("ada", priority=2)),
    "delayed-job": echo.options(delay=SECOND),
    "expiring-job": echo.options(expires=HOUR),
    "job-unless-waiting": echo.options(unless_waiting="key"),
    **_named(masked_queue, computed_options, limited_call, locked_block, time_limits, elapsed_timeout, compensated),
    **_named(abort_during_cleanup, ignored_abort, built_no_steps, declared_call),
    **_named(keyed_calls, several_limits, limited_branches, limited_neighbours, limited_parent, locked_compensations),
    **_named(calls_under_rates),
    **_named(failing_code, oversized_argument, race, race_won_at_once, failing_branch, parent),
    **_named(interruptible, condition, later_events, sending, restarting, dropped_history, long_computation),
    **_named(built_branches, built_condition, built_threads, built_dynamic_task, built_failure, built_interruptible),
}

WITH_RECORDS = {"searchable-job": ship, "partly-masked": partly_masked}
"""Their `text` is a record, which a circumstance must give."""
