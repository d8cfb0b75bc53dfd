"""A task with a Sealed input or result keeps its checkpoints and its errors from the cluster."""

from datetime import date, timedelta
from typing import Annotated

import pytest

from konik.sdk import Sealed, Stored, ValueConversionError, configure_values, restart, task, task_context, workflow
from konik.testing import Cluster
from tests.workflows.envelopes.clinic import (
    KEY,
    OTHER_KEY,
    SECRET,
    Patient,
    Scan,
    Secret,
    assert_hidden,
    go,
    state_of,
    upper,
)

Record = Annotated[Patient, Stored()]


@task
def register(ssn: Secret) -> Record:
    return Patient("Ada", ssn)


@pytest.mark.parametrize("is_input", [True, False])
def test_checkpoints_are_sealed_and_survive_a_rotation(is_input, objects):
    calls, results = [], []

    def untyped(ssn):
        calls.append(ssn)
        return ssn, date(1815, 12, 10)

    def typed(ssn: str) -> str:
        return untyped(ssn)[0]

    def partly(ssn: str) -> Patient:
        return Patient(typed(ssn), ssn)

    def failing() -> None:
        raise OSError

    def work(ssn):
        checkpoint = task_context().checkpoint
        found = [checkpoint(untyped, ssn), checkpoint(ssn, typed, ssn)]
        with pytest.raises(OSError):
            checkpoint(failing)  # The next one is then recognised by its arguments.
        results.append([*found, checkpoint(partly, ssn)])
        if task_context().attempt_number == 0:
            raise OSError

    @task
    def takes(ssn: Secret) -> None:
        work(ssn)

    @task
    def gives() -> Secret:
        work(SECRET)
        return SECRET

    @workflow
    def flow(ssn: Secret, is_input: bool) -> None:
        if is_input:
            takes(ssn)
        else:
            gives()

    cluster = Cluster(flow, retries=True)
    run = cluster.start(flow, SECRET, is_input)
    configure_values(objects=objects, keys={"two": OTHER_KEY, "one": KEY})
    cluster.skip(timedelta(minutes=1))

    assert (run.status, calls) == ("COMPLETED", [SECRET] * 3)
    assert results == [[(SECRET, date(1815, 12, 10)), SECRET, Patient(SECRET, SECRET)]] * 2
    assert_hidden(cluster, objects)
    assert b'"tuple"' not in state_of(cluster)


class Unknown(LookupError):
    def __init__(self, ssn):
        super().__init__(f"no patient has {ssn}")
        self.ssn = ssn


def test_a_technical_error_has_its_classes_and_a_sealed_text(objects, caplog):
    @task
    def find(ssn: Secret) -> None:
        raise Unknown(ssn)

    @task
    def parse(patient: Record) -> int:
        return int(patient.ssn)

    @workflow
    def flow(ssn: Secret) -> int:
        try:
            find(ssn)
        except LookupError:
            return parse(register(ssn))
        return 0

    cluster = Cluster(flow, retries=False)
    cluster.start(flow, SECRET)

    assert [each.error for each in cluster.incidents()] == [
        f"ValueError: invalid literal for int() with base 10: '{SECRET}'"
    ]
    assert SECRET.encode() not in state_of(cluster)
    assert "Unknown: *****" in caplog.text and SECRET not in caplog.text


def test_a_result_that_does_not_fit_holds_its_reader(objects):
    @task
    def number(ssn: Secret) -> Annotated[int, Sealed()]:
        return ssn

    @task
    def scan() -> Scan:
        return "text"

    @workflow
    def flow(ssn: Secret, is_sealed: bool) -> bool:
        return (number(ssn) if is_sealed else scan()) is None

    cluster = Cluster(flow, retries=False)

    assert all(cluster.start(flow, SECRET, each).is_held for each in (True, False))
    stored, sealed = sorted((each.error for each in cluster.incidents()), key=lambda error: "number" in error)
    assert "Stored[bytes]: bytes is expected, not str" in stored
    assert sealed.endswith("the result of number does not fit its type: Sealed[int]: int is expected, not str")
    assert b"int is expected" not in state_of(cluster)
    with pytest.raises(ValueConversionError, match="str is expected, not int"):
        cluster.start(flow, 17, True)


def test_a_run_that_restarts_for_ever_renews_its_value_in_a_task(objects):
    @task
    def resealed(ssn: Secret) -> Secret:
        return ssn

    @workflow
    def endless(ssn: Secret) -> None:
        go.wait("turn")
        upper(ssn)
        restart(resealed(ssn))

    cluster = Cluster(endless)
    run = cluster.start(endless, SECRET)
    for keys in ({"two": OTHER_KEY, "one": KEY}, {"two": OTHER_KEY}):
        configure_values(objects=objects, keys=keys)
        cluster.send(go, "turn", "")

    assert (run.status, run.variables) == ("RUNNING", {"ssn": SECRET})
