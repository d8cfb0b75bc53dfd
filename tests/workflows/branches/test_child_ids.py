"""A workflow chooses the ids of its children."""

from datetime import timedelta

import pytest

from konik.sdk import Event, parallel, restart, sleep, spawn, task, task_context, workflow
from konik.testing import Cluster
from tests.workflows.branches.library import flow_of, require_refusal, require_version_3, same_as_python
from tests.workflows.python import outcome_of

DAY = timedelta(days=1)
released = Event("released", str)
keys = []

CASES = {
    "computed": ("return [named.options(id=f'item-{n}')(n) for n in parallel([1, 2])]", ["item-1", "item-2"]),
    "with the current version": ("return named.options(id='a', version='current')()", "a"),
    "spawned": ("return spawn(named.options(id='a'), 1) == f'{run_id()}_a'", True),
    "a UUID, or None": (
        "return [len(named.options(id=each)()) for each in (UUID(int=double(1)), None, None)]",
        [36, 32, 32],
    ),
    "twice": (
        "spawn(named.options(id='a'))\ntry:\n  named.options(id='a')()\n"
        "except TaskFailed as error:\n  return str(error).partition('_')[2]",
        "a is already a child of this run. Choose another id",
    ),
    "malformed": (
        "named.options(id='_'.join(['a', str(double(1))]))()",
        "TaskFailed: a child's id has up to 200 ASCII letters, digits and inner hyphens, unlike 'a_2'",
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_a_chosen_id_gives_the_result_of_python(name):
    body, expected = CASES[name]
    assert same_as_python(body) == expected


@task
def charge() -> None:
    keys.append(task_context().idempotency_key)


@task
def prepare() -> None: ...


@workflow
def bill(waits: bool = False) -> int:
    charge()
    if waits:
        released.wait("key")
    return 1


@workflow
def monthly(again: bool, repeats: str = "") -> int:
    bill.options(id="before")()
    prepare()
    for _ in parallel([1]):
        bill.options(id="after")()
    sleep(DAY)
    if again:
        restart(False)
    return bill.options(id=repeats)() if repeats else 0


def started(*arguments):
    keys.clear()
    cluster = Cluster(monthly)
    return cluster, cluster.start(monthly.options(id="run"), *arguments)


def test_a_client_finds_the_child_under_its_parents_id():
    cluster, _ = started(False)
    assert cluster.run(bill, "run_after").result == 1


def test_after_a_restart_or_a_replacement_the_children_are_new_calls():
    cluster, _ = started(True)
    cluster.skip(DAY)
    run = cluster.start(monthly.options(id="run", if_exists="replace"), False)
    cluster.skip(DAY)
    assert (run.result, len(set(keys))) == (0, 6)


@pytest.mark.parametrize("repeats", ["before", "after"])
def test_a_rewind_frees_only_the_ids_of_the_steps_that_it_abandons(repeats):
    cluster, run = started(False, repeats)
    run.rewind(to=prepare)
    assert len(set(keys)) == 3
    cluster.skip(DAY)
    assert f"run_{repeats} is already a child of this run" in outcome_of(run)


@workflow
def spawning() -> str:
    return spawn(bill.options(id="slow"), True)


def test_a_child_from_before_that_still_runs_stays_and_its_successor_is_rescued():
    cluster = Cluster(spawning)
    for _ in range(2):
        run = cluster.start(spawning.options(id="run", if_exists="replace"))
    assert "run_slow has not finished" in outcome_of(run)
    cluster.send(released, "key", "")
    run.rescue()
    assert (run.result, cluster.run(bill, "run_slow").status) == ("run_slow", "RUNNING")


def test_a_run_that_a_client_has_started_is_never_replaced():
    cluster = Cluster(spawning)
    other = cluster.start(bill.options(id="run_slow"))
    assert "run_slow was started by a client" in outcome_of(cluster.start(spawning.options(id="run")))
    assert other.result == 1


def test_a_run_that_is_masked_as_a_whole_computes_no_id():
    flow = flow_of("return inner(card)", "card: Secret")
    namespace = flow.function.__globals__
    namespace["inner"] = workflow(name="inner")(flow_of("named.options(id=text)()", "text: str").function)
    cluster = Cluster(flow)
    assert "masked input cannot compute the id" in cluster.start(flow, "4111").read().failure.message


REFUSED = [
    ("named.options(id=card[:4])()", "named.options(id=card[:4])()", "computed from masked data"),
    ("named.options(id='a b')()", "named.options(id='a b')", "letters, digits and inner hyphens"),
    ("named.options(id='a_b')()", "named.options(id='a_b')", "letters, digits and inner hyphens"),
    ("named.options(id=f'a_{double(1)}')()", "named.options(id=f'a_{double(1)}')", "cannot contain '_'"),
    ("named.options(id=run_id()[:4] + '.b')()", "named.options(id=run_id()[:4] + '.b')", "cannot contain '.'"),
    ("named.options(id=7)()", "named.options(id=7)", "a string or a UUID"),
    ("named.options(id='a', if_exists='use')()", "named.options(id='a', if_exists='use')", "has two options"),
]


@pytest.mark.parametrize(("body", "marked", "message"), REFUSED)
def test_an_id_that_cannot_work_is_refused(body, marked, message):
    require_refusal(body, marked, message)


def test_a_chosen_id_needs_language_version_3():
    require_version_3(CASES["spawned"][0], "for a child workflow")
