"""Values arrive unchanged at a task and at the caller after a run has stored them."""

from datetime import timedelta

import pytest

from konik.sdk import ValueConversionError, sleep, task, workflow
from konik.sdk.values.schema import is_masked
from konik.testing import Cluster
from tests.earlier_versions import unchecked_values
from tests.samples import sample
from tests.unit.values import library_samples, type_samples
from tests.unit.values.trips import details

VALUES = [*type_samples.VALUES, *((type(each), each) for each in library_samples.VALUES)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("annotation", "value"), sample(VALUES, every=8), ids=lambda each: getattr(each, "__name__", "")
)
def test_a_value_passes_through_a_run(annotation, value):
    seen = []

    @task
    def echo(given: annotation) -> annotation:
        seen.append(given)
        return given

    @workflow
    def relay(given: annotation) -> annotation:
        held = [echo(given)]
        sleep(timedelta(seconds=1))
        return echo(held[0])

    with unchecked_values():  # The check of inputs would refuse NaN.
        cluster = Cluster(relay, retries=False)
    run = cluster.start(relay, value)
    cluster.skip(timedelta(seconds=1))
    assert list(map(details, seen)) == [details(value)] * 2
    if is_masked(annotation):
        with pytest.raises(ValueConversionError, match="is masked"):
            _ = run.result
    else:
        assert details(run.result) == details(value)
