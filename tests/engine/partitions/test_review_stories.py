"""Random histories with late messages, splits, and recoveries of any partition from any earlier state."""

from contextlib import suppress
from datetime import timedelta
from random import Random

import pytest

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import ResumeWfRunRequest, RunWfRequest, StopWfRunRequest
from konik.sdk import Event, from_value, sleep, workflow
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_workflows
from konik.statemachine import limits
from konik.testing.client import EngineClient
from konik.testing.engine import Refused
from tests.engine.partitions import routed
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.recovering import Survivor, errors_of, finish_review
from tests.engine.partitions.splitting import Splitting
from tests.engine.reading import status_of, thread
from tests.fuzzing import FIRST_SEED
from tests.samples import fuzzed

PAIRS, STEPS = 4, 120
SEEDS = range(FIRST_SEED + 1, FIRST_SEED + 150)
part = Event("part", int, queue=10)
last = Event("last", int)


@workflow
def producer(key: str) -> None:
    for number in range(3):
        sleep(timedelta(milliseconds=300))
        part.send(key, number)
    last.send(key, 3)


@workflow
def consumer(key: str) -> list[int]:
    found: list[int] = []
    for _ in range(3):
        found.append(part.wait(key))
    found.append(last.wait(key))
    try:
        found.append(part.wait(key, timeout=timedelta(seconds=1)))
    except TimeoutError:
        pass
    return sorted(found)


def tell(seed, loses):
    """Returns each consumer's result, the errors of its incidents, and those of its producer's."""
    random, cluster = Random(seed), Partitioned(3)
    run_blocking(register_workflows(EngineClient(cluster.partitions[0]), [producer.compiled, consumer.compiled]))
    cluster.deliver()
    names = [f"{seed}-{number}" for number in range(PAIRS)]
    for key in names:
        for name in ("producer", "consumer"):
            request = RunWfRequest(wf_spec_name=name, id=f"{name}-{key}", variables={"key": {"str": key}})
            routed.call(cluster, "RunWf", request)
    survivors = list(map(Survivor, cluster.partitions))
    split_at = random.randrange(3 * STEPS)
    for step in range(STEPS):
        number, draw = random.randrange(len(survivors)), random.random()
        if step == split_at:
            split = Splitting(cluster.partitions, number)
            split.fork()
            split.finish()
            survivors = list(map(Survivor, cluster.partitions))  # One that has missed a split is refused.
        partition = cluster.partitions[number]
        if draw < 0.5:
            cluster.carry(number, down=[random.randrange(3)])
        elif draw < 0.75:
            partition.wait(0.2)
        elif draw < 0.88:
            control(cluster, random.choice(names), pauses=draw < 0.8)
        else:
            if draw > 0.96:
                (survivors[number] if loses else Survivor(partition)).recover()
            survivors[number] = Survivor(partition)
    finish_review(cluster)
    for key in names:
        control(cluster, key, pauses=False)
    finish_review(cluster)
    for key in names:
        home, source = cluster.home(id := f"consumer-{key}"), cluster.home(sender := f"producer-{key}")
        assert status_of(source, sender) == "COMPLETED"
        result = from_value(thread(home, 0, id).output, list[int]) if status_of(home, id) == "COMPLETED" else None
        yield result, errors_of(home.view, id), errors_of(source.view, sender)


def control(cluster, key, pauses):
    method, request = ("StopWfRun", StopWfRunRequest) if pauses else ("ResumeWfRun", ResumeWfRunRequest)
    with suppress(Refused):
        routed.call(cluster, method, request(wf_run_id=WfRunId(id=f"consumer-{key}")))


@pytest.mark.parametrize("seed", [0, *fuzzed(*SEEDS)])
@pytest.mark.parametrize("loses", [True, False])
def test_each_event_arrives_once_or_its_loss_is_an_incident(seed, loses, monkeypatch):
    monkeypatch.setattr(limits, "SWEPT_PER_TRANSACTION_MAX", (100, 7)[seed % 2])
    for result, errors, errors_of_sender in tell(seed, loses):
        assert not errors_of_sender
        assert loses if errors else result == [0, 1, 2, 3], (result, errors)
