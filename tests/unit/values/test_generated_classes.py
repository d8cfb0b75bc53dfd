"""For generated classes, Konik gives the library's verdict, and the library's value arrives equal."""

import pytest

from konik.sdk import from_value, to_value
from konik.sdk.values.building import WrongFields, built
from konik.testing import Cluster
from tests.unit.values.generated_classes import load

WORKFLOW = """
from konik.sdk import task, workflow

received = []


@task
def make(index: int) -> Subject:
    return values[index]


@task
def take(subject: Subject) -> None:
    received.append(subject)


@workflow
def pass_on(index: int) -> None:
    subject = make(index)
    take(subject)
    subject.FIELD = subject.FIELD
    take(subject)
"""


@pytest.mark.parametrize("seed", [*range(60), 81, 238, 264, 456])
def test_a_built_value_is_the_librarys_and_can_be_read_back(seed, tmp_path):
    case = load(seed, tmp_path)
    for sample in case.samples:
        if not sample.is_accepted:
            with pytest.raises(WrongFields):
                built(sample.text, case.kind)
            continue
        value = built(sample.text, case.kind)
        assert value == sample.value, sample.text
        assert from_value(to_value(value, case.kind), case.kind) == sample.value, sample.text


@pytest.mark.parametrize("seed", range(12))
def test_a_value_arrives_equal_at_a_task_also_after_an_assignment(seed, tmp_path):
    name = next(iter(load(seed, tmp_path).kind.__annotations__))
    case = load(seed, tmp_path, WORKFLOW.replace("FIELD", name))
    case.module.values = [sample.value for sample in case.samples if sample.is_accepted][:4]
    cluster = Cluster(case.module.pass_on, retries=False)
    for index, value in enumerate(case.module.values):
        assert cluster.start(case.module.pass_on, index).status == "COMPLETED"
        assert case.module.received[-2:] == [value, value]


def test_the_generator_gives_both_verdicts(tmp_path):
    verdicts = [sample.is_accepted for seed in range(30) for sample in load(seed, tmp_path).samples]
    assert 0.25 < sum(verdicts) / len(verdicts) < 0.75
