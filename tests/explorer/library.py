"""What every generated workflow imports: its tasks, its form, and the function that leaves a mark in its log.

The explorer plays the worker, so few tasks have a body. The argument of a task names the call, as in `run1/3`: the
scope, which is one run or one call of a handler, and the number of the site in the source.
"""

import json
import logging
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta

from konik.sdk import (
    Assignment,
    Calendar,
    CompleteLater,
    Event,
    Limit,
    Rate,
    Stream,
    WorkflowEvent,
    task,
    task_context,
    workflow,
)

BACKOFF_S = 2
NEVER = timedelta(days=30)

EVENTS = {
    "a": Event("a", str, before_run=True),
    "b": Event("b", str, before_run=True),
    "queued": Event("queued", str, queue=2),
    "reply": Event("reply", str, before_run=True),
    "own": Event("own", str),
    "mail": Event("mail", str, queue=2),
    "fresh": Event("fresh", str, queue=2, before_run=False),
}
"""Only handlers wait for `reply`. `own` is sent to the run, and the others to the key. Only workflows send `mail`."""
a, b, queued, reply, own, mail, fresh = EVENTS.values()
_fresh_or_early = Event("fresh", str, queue=2)

lock, slot = Limit("lock", concurrent=1), Limit("slot", concurrent=1)
pool, room = Limit("pool", concurrent=2), Limit("room", concurrent=2)
toll = Limit("toll", concurrent=2, rate=Rate(100, per=timedelta(seconds=1), burst=100))
"""Blocks nest as `pool`, `lock`, `room`. Tasks take `slot` and `toll`."""
QUEUE = "side"
office = Calendar("Europe/Berlin", weekend=[])
news, pieces = WorkflowEvent("news", str), Stream("pieces", str)


@dataclass
class Approval:
    text: str


@task(retries=0, timeout=NEVER)
def work(call: str) -> str:
    raise NotImplementedError


@task(retries=0, timeout=NEVER)
def limited(call: str) -> str:
    raise NotImplementedError


@task(retries=1, backoff=timedelta(seconds=BACKOFF_S), timeout=NEVER)
def retried(call: str) -> str:
    raise NotImplementedError


@task(retries=0, timeout=NEVER)
def compensate(call: str) -> str:
    raise NotImplementedError


@task(retries=0, timeout=NEVER)
def remind(call: str) -> str:
    raise NotImplementedError


@task(retries=0, timeout=NEVER)
def announce(form: Assignment) -> str:
    raise NotImplementedError


def call_of(scheduled):
    """A notification has the name of its call as the form's title."""
    argument = scheduled.variables[0].value
    return json.loads(argument.json_obj)["title"] if argument.json_obj else argument.str


@task(retries=1, backoff=timedelta(seconds=BACKOFF_S), timeout=NEVER)
def deferred(call: str) -> str:
    pieces.write(f"{call} {task_context().attempt_number}")
    task_context().log(task_context().token)
    raise CompleteLater(NEVER)


@workflow
def bystander(call: str) -> None:
    """Is spawned, and waits until the end of the history."""
    reply.wait("no key")


def mark(site: int, scope: str, word: str, value: object = "") -> None:
    logging.info("%s %s %s %s", site, scope, word, value)


@workflow
def next_waiter(key: str, names: list[str]) -> list[str]:
    """Takes the events with these names that the key still has."""
    found: list[str] = []
    for name in names:
        with suppress(TimeoutError):
            while True:
                if name == "a":
                    found.append(a.wait(key, timeout=timedelta()))
                elif name == "b":
                    found.append(b.wait(key, timeout=timedelta()))
                elif name == "queued":
                    found.append(queued.wait(key, timeout=timedelta()))
                elif name == "own":
                    found.append(own.wait(key, timeout=timedelta()))
                elif name == "mail":
                    found.append(mail.wait(key, timeout=timedelta()))
                elif name == "fresh":
                    found.append(_fresh_or_early.wait(key, timeout=timedelta()))
                else:
                    found.append(reply.wait(key, timeout=timedelta()))
    return found
