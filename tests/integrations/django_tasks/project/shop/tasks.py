"""The worker finds this module as an app's tasks.py."""

import asyncio
import json
import os
import sys
import time
from pathlib import Path

from django.db import connection

from konik.sdk import Failure, RetryAfter, task_context
from konik.sdk.django.framework import Framework

framework = Framework(os.environ["FRAMEWORK"])
base, signals = framework.base, framework.signals


class Declined(Exception):
    pass


def record(signal, sender, task_result, **_):
    name = next(name for name, each in vars(signals).items() if each is signal)
    with connection.cursor() as cursor:  # A receiver may use the database.
        cursor.execute("SELECT 1")
    seen = [name, sender.__name__, task_result.status, bool(task_result.finished_at), len(task_result.errors)]
    with open(f"{task_result.id}.signals", "a") as file:
        print(json.dumps(seen), file=file)


for each in (signals.task_enqueued, signals.task_started, signals.task_finished):
    each.connect(record)


def undeclared():
    Path("ran").touch()


@base.task
def echo(*args, **kwargs):
    return args, kwargs


@base.task
async def double(number):
    await asyncio.sleep(0)
    return 2 * number


@base.task
def wait_for(file):
    while not Path(file).exists():
        time.sleep(0.02)


@base.task
def fail(how):
    task_context().log("a line of the task's own")
    match how:
        case "exit":
            sys.exit(3)
        case "business":
            raise Failure("no stock")
        case "result":
            return {1}
        case "size":
            return "x" * 9_000_000
        case "long":
            task_context().log("x" * 20_000)
            raise KeyError("y" * 20_000)
    raise Declined("the card has expired")


@base.task(takes_context=True)
def describe(context, failures=0, backs_off=False):
    if context.attempt <= failures:
        raise RetryAfter(0.01) if backs_off else KeyError(context.attempt)
    result = context.task_result
    return [context.attempt, result.id, result.status, result.task.queue_name, result.worker_ids, len(result.errors)]


@base.task
def enqueue_another():
    return double.enqueue(4).id
