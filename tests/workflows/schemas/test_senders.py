"""The SDK and the command line give a value its class's verdict once, and need a worker only if they lack the class."""

import json
from datetime import UTC, datetime, timedelta
from enum import Enum

import msgspec
import pytest
from pydantic import AliasPath, BaseModel, Field, field_validator, model_validator

from konik.sdk import Event, Unavailable, ask, sleep, task, workflow
from konik.sdk.ids import wf_run_id_text
from konik.testing import Cluster
from tests.unit.sdk.cli.terminal import connect, konik

MINUTE = timedelta(minutes=1)
UNIX_TIME = 1_700_000_000


class Plain(BaseModel):
    cents: int
    at: datetime | None = None


class Scaled(Plain):
    @field_validator("cents")
    @classmethod
    def from_euros(cls, euros):
        if euros < 0:
            raise ValueError("it is negative")
        return euros * 100


class Renamed(BaseModel):
    cents: int
    at: datetime | None = Field(None, validation_alias=AliasPath("charge", "created"))

    @model_validator(mode="before")
    @classmethod
    def from_amount(cls, data):
        return data | {"cents": data["amount"]} if "amount" in data else data


SENT = [
    (Plain, {"cents": "2", "at": UNIX_TIME}),
    (Scaled, {"cents": 2}),
    (Renamed, {"amount": 2, "charge": {"created": UNIX_TIME}}),
]


def receivers(kind):
    paid = Event("paid", kind)

    @workflow
    def takes(payment: kind) -> tuple[int, datetime | None]:
        sleep(MINUTE)
        return payment.cents, payment.at

    @workflow
    def waits() -> tuple[int, datetime | None]:
        payment = paid.wait("k")
        return payment.cents, payment.at

    @task
    def job(payment: kind) -> tuple[int, datetime | None]:
        return payment.cents, payment.at

    return takes, waits, job, paid


def expected(kind, sent):
    built = kind.model_validate(sent)
    return built.cents, built.at and built.at.astimezone(UTC)


@pytest.mark.parametrize(("kind", "sent"), [*SENT, (Scaled, {"cents": "2", "at": UNIX_TIME})])
def test_the_command_line_gives_the_value_that_the_library_builds(monkeypatch, kind, sent):
    takes, waits, job, _ = receivers(kind)
    cluster = connect(monkeypatch, Cluster(takes, waits, job))
    text = json.dumps(sent)
    waiting = cluster.start(waits)
    konik("send", "paid", "k", text)
    for receiver in (takes, job):
        konik("start", receiver.name, f"payment={text}", "--id", receiver.name)
        konik("rerun", receiver.name, "--id", f"{receiver.name}-again")
    corrected = cluster.start(takes, kind(cents=1))
    cluster.pause(corrected)
    konik("set", wf_run_id_text(corrected.id), f"payment={text}")
    cluster.resume(corrected)
    cluster.skip(2 * MINUTE)
    started = [cluster.run(receiver, receiver.name + end) for receiver in (takes, job) for end in ("", "-again")]
    assert {run.result for run in (waiting, corrected, *started)} == {expected(kind, sent)}


def test_the_command_line_names_a_refused_field_a_misspelt_one_and_a_missing_worker(monkeypatch):
    takes, *_ = receivers(Scaled)
    cluster = connect(monkeypatch, Cluster(takes))
    assert "payment/cents: it is negative" in konik("start", "takes", 'payment={"cents": -1}', code=1).stderr
    assert "did you mean 'at'?" in konik("start", "takes", 'payment={"cents": 1, "att": 1}', code=2).stderr
    cluster.engine.verdict_on = lambda question: None
    assert "takes-validate-input-payment" in konik("start", "takes", 'payment={"cents": 1}', code=1).stderr
    with pytest.raises(Unavailable, match=r"takes-validate-input-payment.*when a worker runs"):
        cluster.run_wf("takes", {"payment": {"cents": 1}})
    assert not cluster.runs(takes)


@pytest.mark.parametrize("as_dict", [False, True])
@pytest.mark.parametrize(("kind", "sent"), SENT)
def test_a_sender_that_has_the_class_needs_no_verdict(kind, sent, as_dict):
    takes, waits, job, paid = receivers(kind)
    cluster = Cluster(takes, waits, job)
    cluster.engine.verdict_on = lambda question: pytest.fail("a node has asked a worker")
    value = sent if as_dict else kind.model_validate(sent)
    runs = [cluster.start(takes, value), cluster.start(job, value), cluster.start(waits)]
    cluster.send(paid, "k", value)
    runs.append(corrected := cluster.start(takes, kind(cents=1)))
    cluster.pause(corrected)
    cluster.sync_client().run(takes, corrected.id).set(payment=kind.model_validate(sent))
    cluster.resume(corrected)
    cluster.skip(2 * MINUTE)
    assert {run.result for run in runs} == {expected(kind, sent)}


@pytest.mark.parametrize(("kind", "sent"), SENT)
def test_a_schedule_that_is_put_twice_exists_once_and_is_built_once(monkeypatch, kind, sent):
    takes, *_ = receivers(kind)
    cluster = connect(monkeypatch, Cluster(takes))
    ids = {konik("schedule", "start", "takes", "1h", f"payment={json.dumps(sent)}").stdout for _ in range(2)}
    cluster.skip(61 * MINUTE)
    assert len(ids) == 1 and [run.result for run in cluster.runs(takes)] == [expected(kind, sent)]


Risk = Enum("Risk", "LOW HIGH")


class RatingModel(BaseModel):
    risk: Risk
    earlier: list[Risk]
    term: timedelta

    @model_validator(mode="after")
    def is_checked(self):
        return self


class RatingStruct(msgspec.Struct):
    risk: Risk
    earlier: list[Risk]
    term: timedelta

    def __post_init__(self):
        pass


@pytest.mark.parametrize("kind", [RatingModel, RatingStruct])
def test_a_class_reads_the_enums_and_durations_of_a_form_as_its_fields_spell_them(kind):
    @workflow
    def rates() -> kind:
        return ask(kind, group="credit")

    run = (cluster := Cluster(rates)).start(rates)
    cluster.answer({"risk": "2", "earlier": ["1"], "term": 60.0}, "ada", id=cluster.forms()[0].id)
    assert run.result == kind(risk=Risk.HIGH, earlier=[Risk.LOW], term=MINUTE)
