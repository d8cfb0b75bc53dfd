"""The cluster reads a result from outside as its workflow will, so the caller need not name the task."""

from dataclasses import dataclass

import pytest

from konik.sdk import CompleteLater, FailedPrecondition, InvalidArgument, task, task_context, workflow
from konik.testing import Cluster

tokens: list[str] = []


@dataclass
class Video:
    seconds: int


@dataclass
class Clip(Video): ...


@task
def transcode() -> Video:
    tokens.append(task_context().token)
    raise CompleteLater(60)


@task
def announce(video: Video) -> Video:
    return video


@workflow
def publish(use: str) -> Video | None:
    if use == "argument":
        return announce(transcode())
    if use == "result":
        return transcode()
    transcode()
    return None


@pytest.mark.parametrize("use", ["argument", "result"])
def test_a_result_of_the_wrong_shape_is_refused_and_the_task_keeps_waiting(use):
    run = (cluster := Cluster(publish)).start(publish, use)
    for wrong in ({"minutes": 1}, {"seconds": "secret"}):
        with pytest.raises(InvalidArgument, match="cannot take this result") as refusal:
            cluster.complete(tokens[-1], wrong)
        assert "secret" not in str(refusal.value)
    cluster.complete(tokens[-1], {"seconds": 1})
    assert run.result == Video(1)


@pytest.mark.parametrize(
    ("use", "result", "other"),
    [("result", Video(1), Clip(1)), ("result", Clip(1), Video(1)), ("none", Video(1), Video(2))],
)
def test_a_repetition_may_add_or_omit_the_task(use, result, other):
    cluster = Cluster(publish)
    for one, again in ((None, transcode), (transcode, None)):
        cluster.start(publish, use)
        cluster.complete(tokens[-1], result, task=one)
        cluster.complete(tokens[-1], result, task=again)
        with pytest.raises(FailedPrecondition, match="another result"):
            cluster.complete(tokens[-1], other, task=again)
