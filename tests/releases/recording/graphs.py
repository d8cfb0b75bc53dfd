"""Registers the workflows that all releases can run. It runs under a release's interpreter: `graphs.py ADDRESS`."""

import asyncio
import sys

from konik.api.pb.enums_pb2 import STR
from konik.api.pb.expressions_pb2 import ExponentialBackoffRetryPolicy
from konik.sdk import Client, CorrelatedEventConfig, Worker, Workflow, task

TEN_MINUTES = 600


@task
def reserve(what: str) -> str:
    return what


@task
def ship(what: str) -> str:
    return what


@task
def flaky(what: str) -> str:
    return what


@task
def slow(what: str) -> str:
    return what


@task
def refuse(what: str) -> str:
    return what


@task
def crash(what: str) -> str:
    return what


@task
def awaited(what: str) -> str:
    return what


def order(wf):
    customer = wf.declare_str("customer").searchable()
    wf.declare_json_obj("details").searchable_on("$.city", STR)
    wf.declare_str("card", "4111").masked()
    payment = wf.declare_str("payment").searchable()
    reservation = wf.execute("reserve", customer)
    payment.assign(wf.wait_for_event("paid", return_type=str))
    wf.complete(wf.execute("ship", reservation))


def two_messages(wf):
    first, second = wf.declare_str("first"), wf.declare_str("second")
    wf.execute("slow", "before the messages", timeout_seconds=TEN_MINUTES, retries=1)
    first.assign(wf.wait_for_event("message", return_type=str))
    second.assign(wf.wait_for_event("message", return_type=str))


def retrying(wf):
    backoff = ExponentialBackoffRetryPolicy(base_interval_ms=TEN_MINUTES * 1000, max_delay_ms=3_600_000, multiplier=2)
    wf.complete(wf.execute("flaky", "with backoff", retries=2, exponential_backoff=backoff))


def sleeping(wf):
    wf.sleep(wf.declare_int("seconds"))
    wf.complete(wf.execute("ship", "after the sleep"))


def impatient(wf):
    waiting = wf.wait_for_event("never", timeout=3 * TEN_MINUTES, return_type=str)
    wf.handle_error(waiting, lambda handler: handler.execute("ship", "a reminder"))


def correlated(wf):
    key, answer = wf.declare_str("key"), wf.declare_str("answer")
    config = CorrelatedEventConfig(ttl_seconds=12 * TEN_MINUTES)
    answer.assign(wf.wait_for_event("answered", correlation_id=key, return_type=str, correlated_event_config=config))
    wf.execute("ship", answer)


def handling(wf):
    wf.handle_exception(wf.execute("refuse", "handled"), lambda handler: handler.execute("ship", "an apology"))
    wf.complete("recovered")


def one_task(name):
    return lambda wf: wf.complete(wf.execute(name, "once", timeout_seconds=TEN_MINUTES, retries=int(name != "crash")))


def waits_for_payment(wf):
    wf.complete(wf.wait_for_event("paid", return_type=str))


def changed(wf):
    wf.complete(wf.execute("ship", "version 2"))


WORKFLOWS = [
    *((each.__name__.replace("_", "-"), each) for each in (order, two_messages, retrying, sleeping, impatient)),
    ("correlated", correlated),
    ("handling", handling),
    *((f"one-{name}", one_task(name)) for name in ("slow", "refuse", "crash", "awaited", "ship")),
    ("versioned", waits_for_payment),
    ("versioned", changed),
]


async def main(address):
    async with Client(address) as client:
        await Worker(client, [reserve, ship, flaky, slow, refuse, crash, awaited]).register()
        for name, function in WORKFLOWS:
            await Workflow(name, function).register(client)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
