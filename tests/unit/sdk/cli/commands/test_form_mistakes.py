"""What the client and the commands say about the usual mistakes with forms."""

from contextlib import nullcontext
from datetime import timedelta
from decimal import Decimal
from enum import Enum, auto
from typing import Annotated

import pytest
from pydantic import BaseModel, BeforeValidator, EmailStr, Field, SecretStr, model_validator

from konik.sdk import Assignment, InvalidArgument, Var, ask, task, workflow
from konik.testing import Cluster
from tests.earlier_versions import unchecked_values
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.inboxes import bank, login


class Risk(Enum):
    LOW = auto()
    HIGH = auto()


class Payee(BaseModel):
    iban: str | None = Field(None, pattern="^DE")
    pin: SecretStr | None = None


class Wire(BaseModel):
    iban: str = Field("", pattern="^DE")
    name: str = Field("", pattern=r"^\p{L}+$")
    city: str = Field("", pattern="^[[:alpha:]]+$")
    payees: list[Payee] = []
    email: EmailStr | None = None
    amount: Decimal = Decimal(1)
    risk: Risk = Risk.LOW
    code: Annotated[str, Var(masked=True)] = ""


class Rating(BaseModel):
    risk: Risk

    @model_validator(mode="after")
    def is_safe(self):
        if self.risk is Risk.HIGH:
            raise ValueError("too risky")
        return self


@task
def record(rating: Rating) -> None:
    pass


@workflow
def rate() -> None:
    rating = ask(Rating, group="credit")
    record(rating)


@workflow
def wire() -> None:
    ask(Wire, group="credit")


@pytest.fixture
def cluster(monkeypatch):
    return connect(monkeypatch, bank(wire, rate))


@pytest.fixture
def id(cluster):
    return cluster.forms(cluster.start(wire.options(id="run")))[0].id


def test_a_dict_is_refused_for_each_string_that_misses_its_pattern(cluster, id):
    client = cluster.sync_client()
    client.save_form(id, {"iban": "nope"}, user="carol")
    with pytest.raises(InvalidArgument) as refused:
        client.answer("run", {"payees": [{"iban": None}, {"iban": "nope"}]}, user="carol", id=id)
    assert refused.value.fields == dict.fromkeys(["/iban", "/payees/1/iban"], "String should match pattern '^DE'")
    assert "nope" not in str(refused.value)
    right = {"iban": "DE2", "name": "Zoe", "city": "Ulm", "amount": "+1", "payees": [{"iban": "DE1"}]}
    client.answer("run", right, user="carol", id=id)


def test_a_missed_pattern_stops_a_person_and_a_backend(cluster, id):
    with login(cluster, "carol"):
        assert "iban: String should match" in konik("answer", id, "iban=nope", code=1).stderr
    assert "iban: String should match" in konik("answer", id, "iban=nope", code=1).stderr


def test_a_pattern_applies_after_the_validator_that_corrects_the_text():
    class Account(BaseModel):
        iban: Annotated[str, Field(pattern="^DE"), BeforeValidator(str.upper)]

    @workflow
    def opens() -> str:
        return ask(Account, group="credit").iban

    run = (cluster := Cluster(opens)).start(opens)
    cluster.answer({"iban": "de1"}, "carol", id=cluster.forms()[0].id)
    assert run.result == "DE1"


def test_an_email_address_has_its_format(cluster, id):
    assert {"type": "string", "format": "email"} in cluster.form(id).schema["properties"]["email"]["anyOf"]


@pytest.mark.parametrize("repair", ["set", "rewind"])
def test_a_run_whose_task_cannot_read_an_answer_recommends_repairs_that_work(monkeypatch, repair):
    with unchecked_values():  # Otherwise the answer returns to its person.
        cluster = connect(monkeypatch, Cluster(flow := workflow(rate.function), retries=False))
    run = cluster.start(flow.options(id="run"))
    konik("answer", "run", "risk=2")
    page = konik("show", "run").stdout
    assert "Rating refuses its fields: Value error, too risky" in page
    assert f"`konik {repair} run" in page
    if repair == "set":
        konik("set", "run", 'rating={"risk": 1}')
        konik("rescue", "run")
    else:
        konik("rewind", "run", "--to", "rating", "--accept", "discard:rating")
        konik("answer", cluster.forms()[0].id, "risk=1")
    assert run.result is None


def test_the_table_hides_masked_fields_and_names_the_members_of_an_enum(id):
    konik("form", "save", id, "code=hush", 'payees=[{"pin": "hush"}]', "--user", "carol")
    page = konik("form", "show", id).stdout
    assert "hush" not in page and page.count("*****") == 2
    assert "1 (LOW) or 2 (HIGH)" in page


def test_a_point_before_three_digits_is_explained(id):
    assert not konik("form", "save", id, "amount=1.00", "code=1.000", "--user", "carol").stderr
    assert "For 1000, leave it out" in konik("answer", id, "amount=1.000").stderr


def test_a_lost_claim_names_the_holder(cluster, id):
    cluster.claim_form(id, user="carol")
    for caller in (login(cluster, "dave"), nullcontext()):
        with caller:
            assert "assigned to carol" in konik("form", "claim", id, "--user", "dave", code=1).stderr


def test_a_reviewer_who_names_a_run_is_told_to_name_the_form(cluster, id):
    with login(cluster, "carol"):
        assert "`konik form list`" in konik("answer", "run", code=1).stderr


def test_a_failed_notification_is_retried_and_logged(caplog):
    @task
    def mail(form: Assignment) -> None:
        raise ConnectionError

    @workflow
    def notifying() -> None:
        ask(Rating, group="credit", notify=mail)

    cluster = Cluster(notifying, retries=True)
    cluster.start(notifying)
    cluster.skip(timedelta(hours=1))
    assert [each.levelname for each in caplog.records if each.name.endswith(".attempts")] == ["WARNING"] * 3 + ["ERROR"]
    assert len(cluster.forms()) == 1


def test_a_grant_says_what_else_it_needs(cluster):
    notes = konik("role", "grant", "reviewer", "--group", "risk").stderr
    assert "groups_claim" in notes and "`konik administrator NAME`" in notes
    konik("administrator", "boss")
    with cluster.called_by("boss"):
        assert not konik("role", "grant", "reviewer", "--user", "ada").stderr
