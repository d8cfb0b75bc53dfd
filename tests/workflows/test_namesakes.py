"""Two exception classes with one name do not catch each other, and a class that has moved is still caught."""

import builtins
import csv
import sqlite3
import sys
from datetime import timedelta

import pytest

from konik.api.pb.values_pb2 import ClassOrigins
from konik.sdk import (
    Failure,
    Request,
    TaskException,
    WorkflowSyntaxError,
    interrupt,
    task,
    wait_until,
    workflow,
)
from konik.sdk.language import reports
from konik.sdk.language.class_paths import RAISED_BY_CLUSTER
from konik.sdk.registration.workflows import fingerprints
from konik.statemachine.programs.errors import BUILT_IN_ERRORS
from konik.testing import Cluster
from tests.samples import sample
from tests.workflows.generated.comparison import load
from tests.workflows.python import same_as_python


class Billing:
    class Error(Exception): ...

    class Declined(Failure): ...

    class ValueError(Exception): ...

    class Aborted(Exception): ...


class Shipping:
    class Error(Exception): ...

    class Declined(Failure): ...

    class ValueError(builtins.ValueError): ...


def made():
    class Made(Exception): ...

    return Made


One, Other = made(), made()

PAIRS = [
    ("csv.Error", "sqlite3.Error"),
    ("csv.Error", "Billing.Error"),
    ("Billing.Error", "Shipping.Error"),
    ("Billing.Declined", "Shipping.Declined"),
    ("ValueError", "Billing.ValueError"),
    ("ValueError", "Shipping.ValueError"),
    ("One", "Other"),
]
ORDERED_PAIRS = [*PAIRS, *(pair[::-1] for pair in PAIRS), ("csv.Error", "csv.Error")]
SOURCES = {
    "code": "raise RAISED('no')",
    "task": "fails()",
    "branch": "for _ in parallel([1]): fails()",
    "child": "raises()",
    "task of a child": "calls()",
    "grandchild": "delegates()",
}
PROGRAM = """
from {module} import *
from konik.sdk import parallel
RAISED, CAUGHT = {raised}, {caught}

@task
def fails() -> None:
    raise RAISED("no")

@workflow
def raises() -> None:
    raise RAISED("no")

@workflow
def calls() -> None:
    fails()

@workflow
def delegates() -> None:
    raises()

@workflow
def catches_one() -> str:
    try:
        {source}
    except CAUGHT:
        return "caught"
    except Exception as error:
        return f"other {{type(error).__name__}}"

@workflow
def catches_both() -> str:
    try:
        {source}
    except CAUGHT:
        return "caught"
    except RAISED as error:
        return f"{{type(error).__name__}} {{isinstance(error, CAUGHT)}} {{isinstance(error, RAISED)}}"
"""


@pytest.mark.sampled(20)
@pytest.mark.parametrize(
    ("raised", "caught", "source"), sample([(*pair, source) for pair in ORDERED_PAIRS for source in SOURCES], every=10)
)
def test_a_class_catches_what_it_catches_in_python(raised, caught, source):
    program = load(PROGRAM.format(module=__name__, raised=raised, caught=caught, source=SOURCES[source]), "namesakes")
    same_as_python(program.catches_one)
    same_as_python(program.catches_both)


def test_the_evaluators_own_errors_are_not_the_users():
    @workflow
    def parses(text: str) -> int:
        try:
            return int(text)
        except Billing.ValueError:
            return -1

    assert same_as_python(parses, "x").startswith("ValueError: invalid literal")


def test_the_compiler_knows_every_class_that_the_evaluator_raises():
    assert BUILT_IN_ERRORS.keys() <= {name for names in RAISED_BY_CLUSTER.values() for name in names}


@task
def raises(name: str) -> None:
    raise TaskException(name) if name.islower() else eval(name)("no")


@workflow
def classifies(name: str) -> str:
    try:
        raises(name)
    except Billing.Declined:
        return "billing"
    except Shipping.Declined:
        return "shipping"
    except sqlite3.Error:
        return "sqlite3"
    except csv.Error:
        return "csv"
    return ""


def test_a_business_error_is_still_caught_by_its_name():
    assert Cluster(classifies, retries=False).start(classifies, "declined").result == "billing"


def test_the_name_decides_for_an_older_worker(monkeypatch):
    monkeypatch.setattr(reports, "origins_of", lambda kind: ClassOrigins())
    cluster = Cluster(classifies, retries=False)
    assert [cluster.start(classifies, each).result for each in ("csv.Error", "Shipping.Declined")] == [
        "sqlite3",
        "billing",
    ]


def test_a_namesake_of_aborted_is_an_incident():
    cluster = Cluster(classifies, retries=False)
    cluster.start(classifies, "Billing.Aborted")
    assert len(cluster.incidents()) == 1


@pytest.mark.parametrize(("name", "attempts"), [("csv.Error", 1), ("sqlite3.Error", 2)])
def test_only_the_listed_class_is_not_retried(name, attempts):
    @workflow
    def retries(name: str) -> None:
        raises.options(retries=1, non_retryable=csv.Error)(name)

    cluster = Cluster(retries, retries=True)
    run = cluster.start(retries, name)
    cluster.skip(timedelta(minutes=1))
    assert (run.status, len(cluster.calls)) == ("ERROR", attempts)


MOVING = """
from konik.sdk import task, workflow

class Refused(Exception): ...

@task
def pay() -> None:
    raise Refused

@workflow
def buy() -> str:
    try:
        pay()
    except Refused:
        return "refused"
    return "paid"
"""


def test_a_class_that_has_moved_is_still_caught():
    before, after = load(MOVING, "old_place"), load(MOVING, "new_place")
    cluster = Cluster(before.buy, retries=False)
    assert fingerprints([before.buy.compiled]) == fingerprints([after.buy.compiled])
    before.Refused.__name__ = "Unloaded"  # The new worker does not have it.
    cluster.replace(before.pay, after.pay.function)
    assert cluster.start(before.buy).result == "refused"
    del sys.modules["old_place"], sys.modules["new_place"]


def test_a_caller_gets_the_handlers_own_class():
    asked = Request("asked", str)

    @workflow
    def answers() -> None:
        @interrupt(asked)
        def on_asked(name: str) -> None:
            raises(name)

        wait_until(lambda: False)

    cluster = Cluster(answers, retries=False)
    with pytest.raises(Shipping.Declined) as failed:
        cluster.request(cluster.start(answers), asked, "Shipping.Declined")
    assert not isinstance(failed.value, Billing.Declined) and failed.value.cause.classes[0] == "Declined"


def test_classes_without_distinct_paths_are_refused():
    one, other = made(), made()

    @workflow
    def confuses() -> None:
        try:
            raises("csv.Error")
        except one, other:
            pass

    with pytest.raises(WorkflowSyntaxError, match="cannot tell them apart"):
        confuses.compile()
