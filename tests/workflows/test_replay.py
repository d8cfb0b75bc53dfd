"""A recorded run is replayed against other versions of its workflow, and what would be different is named."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta
from functools import cache
from typing import Annotated, Any

import pytest

from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Event, Failure, Var, WorkflowFunction, ask, restart, sleep, task, task_context, workflow
from konik.sdk.client.recordings import Recording, record
from konik.testing import Cluster, replay


@dataclass
class Approval:
    is_approved: bool


class Refused(Failure): ...


paid = Event("paid", float)


@task
def price(item: str) -> float:
    raise AssertionError("a replay calls no task")


@task
def ship(item: str, amount: float) -> str:
    raise AssertionError("a replay calls no task")


@workflow(name="invoice")
def invoice(item: str) -> float:
    return price(item)


def version(function: Callable[..., Any]) -> WorkflowFunction[..., Any]:
    return workflow(name="sell")(function)


@version
def sell(item: str) -> str:
    wanted = invoice(item)
    if wanted > 10 and not ask(Approval, group="office").is_approved:
        raise Refused(item)
    try:
        amount = paid.wait(item, timeout=timedelta(days=3))
    except TimeoutError:
        return "nobody has paid"
    return ship(item, amount)


class _Asked:
    """The client of a cluster in this process."""

    def __init__(self, cluster: Cluster) -> None:
        self._engine = cluster.engine

    async def call(self, name: str, request: Any, answer: Any) -> Any:
        return self._engine.get(name, request, answer)

    async def get_wf_run(self, id: Any) -> Any:
        return self._engine.get("GetWfRun", id, WfRun)


@cache
def recorded(amount: float | None = 12.5, approved: bool = True) -> Recording:
    """A sale of ink, which costs 12.5, after a day."""
    cluster = Cluster(sell, retries=False)
    cluster.replace(price, lambda item: 12.5)
    cluster.replace(ship, lambda item, amount: f"{item} for {amount}")
    run = cluster.start(sell, "ink")
    cluster.skip(timedelta(days=1))
    cluster.answer(Approval(approved))
    cluster.skip(timedelta(days=2))
    if amount is not None:
        cluster.send(paid, "ink", amount)
    cluster.skip(timedelta(days=2))
    client: Any = _Asked(cluster)
    return Recording.from_json(asyncio.run(record(client, run.id)).to_json())


@pytest.mark.parametrize(("amount", "approved"), [(12.5, True), (None, True), (None, False)])
def test_nothing_is_different_for_the_same_workflow(amount: float | None, approved: bool) -> None:
    assert replay(sell, recorded(amount, approved)) == []


def test_a_replay_has_the_delay_of_the_start() -> None:
    @workflow
    def wait_briefly() -> float:
        return paid.wait("ink", timeout=timedelta(hours=1))

    cluster = Cluster(wait_briefly)
    run = cluster.start(wait_briefly.options(delay=timedelta(days=1)))
    cluster.skip(timedelta(days=1, minutes=30))
    cluster.send(paid, "ink", 1.5)
    assert run.result == 1.5
    client: Any = _Asked(cluster)
    assert replay(wait_briefly, asyncio.run(record(client, run.id))) == []


def test_a_replay_says_that_masked_outcomes_may_explain_a_difference() -> None:
    @workflow
    def quote(item: Annotated[str, Var(masked=True)]) -> None:
        if price(item):
            ship("ink", 1.0)

    @workflow
    def order(item: Annotated[str, Var(masked=True)]) -> None:
        ship(item, 1.0)

    def differences(flow: WorkflowFunction[..., None]) -> list[str]:
        cluster = Cluster(flow, retries=False)
        cluster.replace(price, lambda item: 12.5)
        cluster.replace(ship, lambda item, amount: item)
        client: Any = _Asked(cluster)
        return replay(flow, asyncio.run(record(client, cluster.start(flow, "ink").id)))

    assert differences(order) == []
    assert differences(quote)[-1] == "the recorded outcomes of price are masked, which may explain these differences"


@dataclass
class Card:
    holder: str
    number: Annotated[str, Var(masked=True)]


@dataclass
class Login:
    user: str
    password: Annotated[str, Var(masked=True)]
    code: Annotated[int | None, Var(masked=True)] = None


pin = Event("pin", Annotated[str, Var(masked=True)])


@workflow
def takes_card(card: Card, rating: str) -> str:
    price(card.number)
    return rating


@workflow
def takes_pin(item: str) -> None:
    price(pin.wait(item))


@workflow
def takes_login() -> None:
    price(ask(Login, group="office").password)


@pytest.mark.parametrize(
    ("flow", "inputs", "act"),
    [
        (takes_card, (Card("Ann", "4111"), "*****"), lambda cluster: None),
        (takes_pin, ("ink",), lambda cluster: cluster.send(pin, "ink", "1234")),
        (takes_login, (), lambda cluster: cluster.answer(Login("ann", "hunter2"))),
    ],
)
def test_a_run_replays_although_the_cluster_refuses_the_masks_in_its_recording(flow, inputs, act) -> None:
    cluster = Cluster(flow, retries=False)
    cluster.replace(price, lambda item: 12.5)
    run = cluster.start(flow, *inputs)
    act(cluster)
    assert len(cluster.calls) == 1
    client: Any = _Asked(cluster)
    assert replay(flow, asyncio.run(record(client, run.id))) == []


@version
def is_impatient(item: str) -> str:
    invoice(item)
    ask(Approval, group="office")
    try:
        amount = paid.wait(item, timeout=timedelta(days=1))
    except TimeoutError:
        return "nobody has paid"
    return ship(item, amount)


@version
def trusts(item: str) -> str:
    invoice(item)
    return ship(item, paid.wait(item) + 1)


@version
def checks_again(item: str) -> str:
    price(f"{item}!")
    sleep(timedelta(minutes=1))
    return ship(item, price(item))


@pytest.mark.parametrize(
    ("flow", "differences"),
    [
        (
            is_impatient,
            [
                "paid was received, but the workflow no longer waits for it",
                "ship('ink', 12.5) is not called any more",
                "it returns 'nobody has paid', not 'ink for 12.5'",
            ],
        ),
        (trusts, ["ship gets ('ink', 13.5), not ('ink', 12.5)", "the form approval is no longer requested"]),
        (
            checks_again,
            [
                "price gets ('ink!'), not ('ink')",
                "paid was received, but the workflow no longer waits for it",
                "the form approval is no longer requested",
                "ship('ink', 12.5) is not called any more",
                "price('ink') is called, and was not",
            ],
        ),
    ],
    ids=["is_impatient", "trusts", "checks_again"],
)
def test_what_would_be_different_is_named(flow: WorkflowFunction[..., Any], differences: list[str]) -> None:
    found = replay(flow, recorded())
    places = [each.partition(": ")[0] for each in found if each.startswith("File")]
    assert [each.rpartition(": ")[2] for each in found] == differences
    assert all("test_replay.py" in place for place in places)


@version
def changes_its_input(item: str) -> str:
    item += "!"
    return item


def test_an_input_that_was_changed_must_be_given() -> None:
    cluster = Cluster(changes_its_input)
    client: Any = _Asked(cluster)
    recording = asyncio.run(record(client, cluster.start(changes_its_input, "ink").id))
    with pytest.raises(ValueError, match="item may have changed during the run"):
        replay(changes_its_input, recording)
    assert replay(changes_its_input, recording, item="ink") == []
    assert replay(changes_its_input, recording, item="pen") == ["it returns 'pen!', not 'ink!'"]


@task(retries="unlimited", backoff=timedelta(seconds=10), jitter=0.5)
def reach(failures: int) -> int:
    if task_context().attempt_number < failures:
        raise ConnectionError("no answer")
    return failures


@workflow(keep_steps=10)
def persists(failures: int, rounds: int) -> int:
    for _ in range(rounds):
        sleep(timedelta(seconds=1))
    return reach(failures)


def persisted(failures: int, rounds: int) -> Recording:
    cluster = Cluster(persists, retries=True)
    run = cluster.start(persists, failures, rounds)
    cluster.skip(timedelta(hours=1))
    return asyncio.run(record(_Asked(cluster), run.id))


def test_a_task_whose_first_attempts_were_dropped_is_replayed() -> None:
    assert replay(persists, persisted(failures=30, rounds=0)) == []


def test_a_run_whose_steps_were_dropped_says_why_it_cannot_be_replayed() -> None:
    with pytest.raises(ValueError, match="keep_steps has dropped 4 of its steps"):
        replay(persists, persisted(failures=0, rounds=12))


@workflow
def repeats() -> None:
    sleep(timedelta(days=1))
    restart()


def test_a_run_that_has_restarted_says_why_it_cannot_be_replayed() -> None:
    cluster = Cluster(repeats)
    run = cluster.start(repeats)
    cluster.skip(timedelta(days=1))
    with pytest.raises(ValueError, match="a restart discards the first inputs"):
        replay(repeats, asyncio.run(record(_Asked(cluster), run.id)))
