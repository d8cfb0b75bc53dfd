"""Each run of `start_many` owns the objects of its `Stored` inputs."""

from typing import Annotated

from konik.sdk import Stored, task, workflow
from konik.testing import Cluster


@task
def length(text: Annotated[str, Stored()]) -> int:
    return len(text)


@workflow
def measured(text: Annotated[str, Stored()]) -> int:
    return length(text)


def test_equal_values_are_stored_for_each_run(objects):
    runs = Cluster(measured).start_many(measured, [("four",), ("four",), (measured.options(id="own"), "four")])
    assert [run.result for run in runs] == [4, 4, 4]
    assert {each.name for each in (objects / "default" / "runs").iterdir()} == {run.id.id for run in runs}
