"""Workflows that put a person's name into everything that a run can store."""

import logging
from dataclasses import dataclass, field
from datetime import timedelta
from enum import Enum
from typing import Literal

from konik.sdk import (
    Assignment,
    Event,
    Failure,
    Limit,
    Masked,
    Request,
    Stream,
    TaskFailed,
    WorkflowEvent,
    ask,
    interrupt,
    parallel,
    restart,
    sleep,
    spawn,
    stage,
    task,
    task_context,
    undo,
    workflow,
)
from konik.statemachine import limits
from konik.statemachine.storage import keys
from tests.engine import invariants

MARKER = "Quixotrevel"
"""Only letters, so that neither the pattern of an incident nor the word index changes it."""

DAY = timedelta(days=1)
RESULTS_KEPT = timedelta(milliseconds=2 * limits.CLIENT_ID_AGE_MS_MAX + 10)
"""After this time, the cluster has forgotten its answers to commands."""

log = logging.getLogger(__name__)
account = Limit("account", concurrent=1)
paid = Event("paid", str, expires=30 * DAY)
lines = Event("lines", str, queue=10)
forwarded = Event("forwarded", str)
amended = Event("amended", str)
status = Request("status", str, str)
published = WorkflowEvent("published", str)
tokens = Stream("tokens", str)


@dataclass
class Person:
    name: str
    remark: str = ""


class Risk(Enum):
    LOW = "low"
    HIGH = "high"


@dataclass
class Review:
    approved: bool
    risk: Risk
    route: Literal["bank", "cash"] | None
    checks: list[Risk]
    comment: str
    has_diagnosis: Masked[bool]
    is_urgent: bool = False


@dataclass
class Ballot:
    yes: bool
    why: str = ""
    names: list[str] = field(default_factory=list)


class Declined(Failure):
    pass


@task
def look_up(name: str) -> str:
    context = task_context()
    context.log(f"looking for {name}")
    tokens.write(name)
    return context.checkpoint(lambda: f"{name} is known")


@task(retries=0)
def reject(name: str) -> None:
    raise ValueError(f"nobody is called {name}")


@task
def decline(name: str) -> None:
    raise Declined(name)


@task
def tell(assignment: Assignment) -> None:
    pass


TASKS = (look_up, reject, decline, tell)


@workflow
def check(name: str) -> str:
    return look_up(name)


@workflow
def receive(name: str) -> str:
    return forwarded.wait(name)


@workflow
def claim(person: Person) -> str:
    name, amendments = person.name, []

    @interrupt(amended)
    def on_amended(text: str) -> None:
        amendments.append(text)

    @interrupt(status)
    def on_status(question: str) -> str:
        return f"{question} {name}"

    stage(f"checking {name}")
    log.info("checking %s", name)
    with account(name):
        found = [look_up(f"{name} {number}") for number in parallel(range(2))]
    undo(look_up, name)
    try:
        reject(name)
    except TaskFailed as error:
        found.append(str(error))
    try:
        decline(name)
    except Declined:
        published.throw(name)
    spawn(receive, name)
    forwarded.send(name, name)
    found += [check(name), paid.wait(name), *lines.collect(name, up_to=2, within=DAY)]
    review = ask(Review, group="staff", title=name, notes=name, show=person, exclude=[name], distinct=name, notify=tell)
    if not review.approved:
        review = ask(Review, group="staff", distinct=name)
    ask.several(Ballot, count=2, group="staff", title=name)
    return f"{review.comment} {found} {amendments}"


@workflow
def failing(name: str) -> None:
    with account(name):
        look_up(name)
        reject(name)


@workflow
def rounds(name: str, left: int) -> str:
    check(name)
    sleep(DAY)
    if left:
        restart(name, left - 1)
    return name


def finished_claim(cluster, name=MARKER):
    """Takes a run of `claim` through all its steps."""
    run = cluster.start(claim.options(id="claim-1", headers={"customer": name}), Person(name, f"Dear {name}, hello"))
    run.pause(name)
    run.set(name, name=name)
    run.resume(name)
    cluster.interrupt(run, amended, name)
    cluster.request(run, status, name)
    cluster.send(paid, name, name, id="payment-1")
    for number in range(2):
        cluster.send(lines, name, name, id=f"line-{number}")
    [form] = cluster.forms(run)
    cluster.assign_form(form.id, user="ada", group="staff", reason=name)
    cluster.save_form(form.id, {"comment": name}, user="ada")
    cluster.comment_on_form(form.id, name, user="ada")
    with cluster.called_by("ada"):
        cluster.answer(Review(True, Risk.HIGH, "cash", [Risk.LOW], name, has_diagnosis=True), "ada")
    cluster.comment_on_form(cluster.forms(run)[0].id, name, user="bo")
    for voter in ("bo", "cy"):
        cluster.answer(Ballot(voter == "bo", name, [name]), voter)
    assert name in run.result
    return run


def traces(engine):
    """Returns the stored keys whose key or value has the marker, in any letter case.

    A node has the result of a command deleted once it has replied, which the test kit never does.
    """
    marker, pairs = MARKER.lower().encode(), engine.view.pairs.items()
    return [key for key, value in pairs if marker in (key + value).lower() and key[:1] != keys.SESSION_RESULT]


def erased(cluster, run):
    """Erases the run, and returns what the state has of the marker once the answers to commands have expired."""
    assert traces(cluster.engine)
    run.erase()
    cluster.skip(RESULTS_KEPT)
    invariants.check_indexes(cluster.engine.view)
    invariants.check_counts(cluster.engine.view)
    invariants.check_unclaimed(cluster.engine.view)
    return traces(cluster.engine)
