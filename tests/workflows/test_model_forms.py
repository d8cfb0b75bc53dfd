"""A form can be a pydantic model with files and serializers."""

import json
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal

import pytest
from pydantic import BaseModel, field_serializer, field_validator

from konik.sdk import File, TaskSignatureError, ask, configure_values, task, workflow
from konik.sdk.language.forms import form_definition
from konik.testing import Cluster
from tests.workflows.json_routes.harness import Gateway
from tests.workflows.uploads import PNG

received = []


@pytest.fixture(autouse=True)
def _store(tmp_path):
    received.clear()
    configure_values(objects=tmp_path)
    yield
    configure_values()


class Expense(BaseModel):
    receipt: File
    amount: Decimal
    others: list[File] = []

    @field_validator("receipt")
    @classmethod
    def is_photo(cls, receipt):
        if not receipt.content.startswith(PNG[:4]):
            raise ValueError("send a photo")
        return receipt

    @field_validator("amount", mode="before")
    @classmethod
    def from_cents(cls, cents):
        return Decimal(cents) / 100

    @field_serializer("amount")
    def in_cents(self, amount):
        return int(amount * 100)


@task
def pay(expense: Expense) -> None:
    received.append(expense)


@workflow
def claim() -> str:
    expense = ask(Expense, group="staff")
    pay(expense)
    return expense.receipt.name


def test_the_sdk_answers_with_files():
    cluster = Cluster(claim, retries=False)
    run = cluster.start(claim)
    expense = Expense(receipt=File.of("a.png", PNG), amount=1999, others=[File.of("b.bin", b"\xff")])
    cluster.answer(expense)
    assert (run.result, received) == ("a.png", [expense])


def test_a_person_uploads_a_file(tmp_path):
    cluster = Cluster(claim, retries=False)
    run = cluster.start(claim)
    http = Gateway(cluster.engine, files=tmp_path)
    form = f"/v1/forms/expense/{cluster.forms()[0].id}"
    assert '"x-file": true' in json.dumps(http.get(form).json)
    file = http.request("POST", f"{form}/files?filename=a.png", PNG, {"content_type": "image/png"}).json
    assert http.post(f"{form}?user=ada", {"receipt": file, "amount": "1999"}).status == 204
    cluster.skip(timedelta(seconds=1))
    assert (run.result, received) == ("a.png", [Expense(receipt=File.of("a.png", PNG), amount=1999)])


@dataclass
class Signature:
    strokes: bytes


def test_plain_bytes_are_still_refused():
    class Signed(BaseModel):
        signature: Signature

    with pytest.raises(TaskSignatureError, match="has bytes, which pydantic reads as text; use a File"):
        form_definition(Signed)
