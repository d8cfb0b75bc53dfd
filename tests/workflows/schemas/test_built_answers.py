"""What a form's class makes of an answer, and of the proposal that the answer starts from."""

from dataclasses import dataclass
from itertools import batched
from typing import Annotated

import pytest
from pydantic import BaseModel, Field, field_validator

from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import Stored, ask, workflow
from konik.testing import Cluster
from tests.workflows.schemas.validated_types import answer


@dataclass
class Invoice:
    reference: str
    items: int
    total: int = 0

    def __post_init__(self):
        self.reference = f"R-{self.reference}"
        self.total = 5 * self.items


@workflow
def review() -> str:
    invoice = ask(Invoice, user="ada", initial=Invoice("x", 2))
    return f"{invoice.reference} {invoice.total}"


@pytest.mark.parametrize(
    ("values", "result"),
    [
        ({}, "R-x 10"),
        ({"reference": "R-x", "items": 3, "total": 10}, "R-x 15"),
        ({"reference": "y"}, "R-y 10"),
    ],
)
def test_a_class_does_not_change_an_untouched_proposal_twice(values, result):
    cluster = Cluster(review)
    run = cluster.start(review)
    answer(cluster, values)
    assert run.result == result


@dataclass
class Filing:
    scan: Annotated[str, Stored]

    def __post_init__(self):
        raise AssertionError("no worker may open the envelope")


@workflow
def file(filing: Filing) -> None:
    """Only its start matters."""
    pass


def test_no_worker_is_asked_about_json_in_which_the_cluster_cannot_see_the_envelopes():
    cluster = Cluster(file)
    text = f'{{"a": 1, "a": 2, "scan": {{"$stored": "str:default/runs/other/2000000000-{"0" * 64}"}}}}'
    start = RunWfRequest(wf_spec_name="file", variables={"filing": VariableValue(json_obj=text, claim="json")})
    assert cluster.engine.refusal("RunWf", start).fields == {"/filing": "strict JSON, without a repeated key"}


class Account(BaseModel):
    iban: str = Field(max_length=8)

    @field_validator("iban")
    @classmethod
    def in_groups(cls, iban):
        return " ".join(map("".join, batched(iban.replace(" ", ""), 4, strict=False)))


@workflow
def open_account() -> str:
    return ask(Account, user="ada").iban


def test_a_bound_holds_before_a_validator_and_not_after_it():
    cluster = Cluster(open_account)
    run = cluster.start(open_account)
    answer(cluster, {"iban": "DE021234"})
    assert run.result == "DE02 1234"
