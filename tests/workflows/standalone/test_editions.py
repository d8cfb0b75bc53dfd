"""Workers and callers with randomly edited code: a job gets the arguments that its caller meant, or is refused."""

import asyncio
import inspect
import random
from dataclasses import dataclass, replace
from datetime import timedelta
from enum import IntEnum
from functools import cached_property

import pytest

from konik.api.pb.ids_pb2 import TaskDefId
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.task_requests_pb2 import ScheduledTask
from konik.sdk import AlreadyExists, InvalidArgument, NotFound, task
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.signatures import Signature
from konik.sdk.registration.tasks import register_task
from konik.sdk.registration.workflows import register_served
from konik.statemachine.runs.tasks.revisions import Lane, can_serve
from konik.testing import Cluster
from konik.testing.client import EngineClient
from tests.samples import sample
from tests.workflows.standalone.sites import Site, with_literal_defaults

NAMES = "abcd"


@dataclass(frozen=True)
class Input:
    meaning: int
    """It survives every edit. Each value of the input begins with it."""
    name: str
    default: str | None


@dataclass(frozen=True)
class Edition:
    inputs: tuple[Input, ...]
    seconds: int = 1

    @property
    def names(self):
        return [each.name for each in self.inputs]

    @cached_property
    def task(self):
        def send(*args, **kwargs):
            print(args, kwargs)

        kind, empty = inspect.Parameter.KEYWORD_ONLY, inspect.Parameter.empty
        parameters = [inspect.Parameter(x.name, kind, default=x.default or empty) for x in self.inputs]
        send.__signature__ = inspect.Signature(parameters)
        send.__annotations__ = {each.name: str for each in self.inputs} | {"return": None}
        return with_literal_defaults(task(timeout=timedelta(seconds=self.seconds))(send))

    def edited(self, chance):
        inputs, at = list(self.inputs), chance.randrange(len(self.inputs))
        unused = [name for name in NAMES if name not in {each.name for each in inputs}]
        match chance.choice(["rename", "rename", "rename", "append", "default", "require", "move", "none"]):
            case "rename":
                inputs[at] = replace(inputs[at], name=chance.choice(unused))
            case "append" if len(unused) > 1:
                inputs.append(Input(len(inputs), chance.choice(unused), f"{len(inputs)} default"))
            case "default":
                inputs[at] = replace(inputs[at], default=f"{inputs[at].meaning} default {chance.random()}")
            case "require":
                inputs[at] = replace(inputs[at], default=None)
            case "move":
                inputs.append(inputs.pop(at))
        return Edition(tuple(inputs), self.seconds + chance.randrange(2))


def check_start(site, caller, workers, chance):
    """`workers` has the editions that are being served, each with its revision, the last one to start last."""
    given = {x.meaning: f"{x.meaning} given" for x in caller.inputs if x.default is None or chance.random() < 0.5}
    arguments = {each.name: given[each.meaning] for each in caller.inputs if each.meaning in given}
    try:
        if chance.random() < 0.3:
            every = caller.task.every(timedelta(hours=1), id="hourly")
            schedule = asyncio.run(EngineClient(site.engine).start(every, **arguments))
            revision, seconds, values = site.call_of(run_blocking(schedule.trigger()).id)
        else:
            revision, seconds, values = site.start(caller.task, **arguments)
    except AlreadyExists, InvalidArgument, NotFound:
        assert caller not in workers
        return
    task_def, lane = site.engine.get("GetTaskDef", TaskDefId(name="send"), TaskDef), Lane(revision, is_job=True)
    for worker in (each for each, own in workers.items() if can_serve(task_def, own, lane)):
        assert len(values) <= len(worker.inputs)
        received = dict(zip((each.meaning for each in worker.inputs), values, strict=False))
        assert all(value.startswith(str(meaning)) for meaning, value in received.items()), (caller, worker, values)
        assert {meaning: value for meaning, value in received.items() if "given" in value} == given
    last = list(workers)[-1]
    if caller in workers and workers[caller] <= workers[last]:
        assert seconds == last.seconds
        received = last.task.arguments(ScheduledTask(variables=site.last_call.input_variables), None)
        for each, value in zip(last.inputs, received, strict=True):
            assert each.meaning in given or each.default in (value, None)


@pytest.mark.sampled(8)
@pytest.mark.parametrize("seed", sample(range(150), every=50))
def test_a_job_gets_the_arguments_that_its_caller_meant_or_is_refused(seed, caplog):
    chance, site, workers, replaced = random.Random(seed), Site(), {}, []

    def serve(edition):
        (revision,) = site._as("anonymous", lambda client: register_served(client, [edition.task]))
        workers.pop(edition, None)
        workers[edition] = revision

    def deploy(edition):
        earlier = list(workers)
        caplog.clear()
        try:
            serve(edition)
            if "changed incompatibly" not in caplog.text:
                return
        except AlreadyExists:
            if chance.random() < 0.5:
                return
            site._as("anonymous", lambda client: register_task(client, edition.task, force=True))
            serve(edition)
        for each in earlier:  # An incompatible change replaces all workers, but their callers remain.
            del workers[each]
        replaced.extend(earlier)

    serve(Edition((Input(0, "a", "0 default"), Input(1, "b", "1 default"))))
    for _ in range(20):
        if (draw := chance.random()) < 0.45:
            edition = list(workers)[-1].edited(chance)
            # With the names of a replaced edition, only its author could know that the inputs mean something else.
            if all(edition.names != each.names for each in replaced):
                deploy(edition)
        elif draw < 0.5:
            serve(chance.choice(list(workers)))
        else:
            check_start(site, chance.choice([*workers, *replaced]), workers, chance)


def served(kind):
    @task
    def send(color: kind) -> None:
        print(color)

    return send


@pytest.mark.parametrize("is_by_earlier_release", [False, True])
def test_an_old_job_waits_if_a_worker_has_changed_a_meaning_before_the_first_job(is_by_earlier_release):
    site, before, after = Site(), IntEnum("Color", "RED GREEN"), IntEnum("Color", "GREEN RED")
    site.serve(served(before))
    if is_by_earlier_release:
        request, signature = served(after).definition(), replace(Signature.of(served(after)), is_forced=True)
        request.fingerprint, request.signature = signature.detailed_fingerprint, signature.text()
        request.follows_revision = 1
        site.engine.call("PutTaskDef", request)
    site.serve(served(after), by="anonymous")
    site.start(served(before), before.RED)
    site.engine.offer("send", revision=2)
    assert not site.engine.deliveries
    assert site.engine.poll("send") is not None


def test_an_input_may_be_named_self():
    @task
    def echo(self: str) -> str:
        return self

    cluster = Cluster()
    schedule = cluster.start(echo.every(timedelta(hours=1)), self="scheduled")
    assert cluster.start(echo, self="started").result == "started"
    assert schedule.trigger().result == "scheduled"
