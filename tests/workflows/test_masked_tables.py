"""A masked column hides only itself, and each row keeps its own secret."""

from dataclasses import dataclass, field
from decimal import Decimal
from typing import Annotated

import pytest
from pydantic import BaseModel, Field

from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.sdk import InvalidArgument, Masked, ask, reveal, workflow
from konik.sdk.admin.roles import ROLES
from konik.testing import Cluster
from tests.workflows.json_routes.harness import Gateway


@dataclass
class Payment:
    name: str
    euros: Decimal
    iban: Masked[str]
    pin: Masked[int] = 0


@dataclass
class Batch:
    payments: list[Payment] = field(default_factory=list)


PROPOSED = [Payment(name, Decimal(euros), f"DE-{name}", euros) for name, euros in [("ada", 90), ("bob", 5), ("cy", 5)]]


@workflow
def check(draft: Batch) -> list[str]:
    payments = ask(Batch, group="finance", initial=draft).payments
    return reveal([f"{payment.name} {payment.euros} {payment.iban}" for payment in payments])


def row(name, euros, iban="*****", pin="*****"):
    return {"name": name, "euros": str(euros), "iban": iban, "pin": pin}


ADA, BOB, CY, NEW = row("ada", 90), row("bob", 5), row("cy", 5), row("dan", 1, "DE-dan", 1)


def opened(payments=PROPOSED):
    kit = Cluster(check)
    for name in ("carl", "dora"):
        request = PutPrincipalRequest(id=name, per_tenant_acls={"default": ROLES["backend"].acls})
        kit.engine.call("PutPrincipal", request)
    run = kit.start(check, Batch(payments))
    return kit, run, kit.forms()[0].id


@pytest.mark.parametrize(
    "rows",
    [
        [ADA, BOB, CY],
        [ADA, CY],
        [NEW, ADA, BOB, CY],
        [row("ada", 5), row("bob", 90), row("cy", 7)],
        [row("ada", 80), row("bob", 5, "DE-bob"), CY],
        [BOB, CY, NEW],
    ],
    ids=["unchanged", "removed", "added", "changed", "secret replaced", "removed and added"],
)
def test_each_row_keeps_its_secret(rows):
    kit, run, id = opened()
    with kit.called_by("carl"):
        assert kit.form(id).values == {"payments": [ADA, BOB, CY]}
        kit.answer({"payments": rows}, "carl", id=id)
        read = str([kit.form(id), kit.answers()])
    assert run.result == [f"{each['name']} {each['euros']} DE-{each['name']}" for each in rows]
    assert "DE-" not in read and kit.answers().forms[0].values["payments"][0]["name"] == rows[0]["name"]


@pytest.mark.parametrize(
    "rows",
    [[row("bob", 6), CY], [row("bob", 6), CY, NEW], [row("cy", 4), row("bob", 4), row("ada", 89)], [CY, ADA]],
    ids=["removed and changed", "replaced and changed", "sorted and changed", "removed and moved"],
)
def test_a_row_that_could_get_another_rows_secret_is_refused(rows):
    kit, _, id = opened()
    with pytest.raises(InvalidArgument, match="save a draft"):
        kit.answer({"payments": rows}, "carl", id=id)
    with pytest.raises(InvalidArgument, match="save a draft"):
        kit.save_form(id, {"payments": rows}, user="carl")


def test_one_of_two_equal_rows_cannot_be_removed():
    kit, run, id = opened([Payment("ada", Decimal(90), iban) for iban in "ab"])
    with pytest.raises(InvalidArgument):
        kit.answer({"payments": [ADA]}, "carl", id=id)
    kit.answer({"payments": [ADA, row("ada", 80)]}, "carl", id=id)
    assert run.result == ["ada 90 a", "ada 80 b"]


def two_accounts():
    return opened([Payment("bob", Decimal(10), "first"), Payment("bob", Decimal(20), "second")])


def test_a_row_that_is_changed_to_equal_another_keeps_its_own_secret():
    kit, run, id = two_accounts()
    kit.answer({"payments": [row("bob", 20), row("bob", 20)]}, "carl", id=id)
    assert run.result == ["bob 20 first", "bob 20 second"]


@pytest.mark.parametrize(("amounts", "added"), [((20, 10), []), ((20, 30), []), ((20, 20), [NEW]), ((20, 10), [NEW])])
def test_rows_that_take_each_others_amounts_need_a_draft_after_each(amounts, added):
    kit, run, id = two_accounts()
    first, second = (row("bob", euros) for euros in amounts)
    with pytest.raises(InvalidArgument, match="save a draft"):
        kit.answer({"payments": [first, second, *added]}, "carl", id=id)
    kit.save_form(id, {"payments": [first, row("bob", 20)]}, user="carl")
    kit.answer({"payments": [first, second]}, "carl", id=id)
    assert run.result == [f"bob {amounts[0]} first", f"bob {amounts[1]} second"]


def test_a_draft_separates_a_removal_from_a_change_also_in_plain_json():
    kit, run, id = opened()
    kit.save_form(id, {"payments": [BOB, CY]}, user="carl")
    response = Gateway(kit.engine).post(f"/v1/forms/batch/{id}", {"payments": [row("bob", 6), CY]})
    assert response.status < 300, response.json
    assert run.result == ["bob 6 DE-bob", "cy 5 DE-cy"]


def test_only_the_sole_author_of_a_table_reads_its_masked_column():
    kit, _, id = opened([])
    with kit.called_by("carl"):
        kit.save_form(id, {"payments": [NEW]})
        assert kit.form(id).values == {"payments": [NEW]}
    with kit.called_by("dora"):
        kit.save_form(id, {"payments": [row("dan", 2)]})
        assert kit.form(id).values == {"payments": [row("dan", 2)]}


@dataclass
class CleanedBatch(Batch):
    def __post_init__(self):
        for payment in self.payments:
            payment.iban = payment.iban.replace("*", "")


def test_a_validator_never_gets_the_asterisks_of_a_row():
    @workflow
    def cleaned(draft: CleanedBatch) -> None:
        ask(CleanedBatch, group="finance", initial=draft)

    kit = Cluster(cleaned)
    run = kit.start(cleaned, CleanedBatch(PROPOSED))
    with pytest.raises(InvalidArgument, match="save a draft"):
        kit.sync_client().answer(run.id, {"payments": [row("bob", 6, pin=1)]}, "carl", id=kit.forms()[0].id)


class Account(BaseModel):
    holder: str
    iban: Masked[Annotated[str, Field(pattern="^DE")]]


class Payee(BaseModel):
    account: Account
    others: dict[str, Account] = {}


def test_a_nested_model_shows_its_other_fields():
    @workflow
    def confirm(payee: Payee) -> Masked[Payee]:
        return ask(Payee, group="finance", initial=payee)

    @workflow
    def ibans(payee: Payee) -> list[str]:
        confirmed = confirm(payee)
        return reveal([confirmed.account.holder, confirmed.account.iban, confirmed.others["old"].iban])

    kit = Cluster(ibans)
    old = {"old": Account(holder="Ada", iban="DE2")}
    run = kit.start(ibans, Payee(account=Account(holder="Ada", iban="DE1"), others=old))
    values = kit.form(kit.forms()[0].id).values
    hidden = {"holder": "Ada", "iban": "*****"}
    assert values == {"account": hidden, "others": {"old": hidden}}
    kit.answer(values | {"account": hidden | {"holder": "Ada Ltd"}}, "carl", id=kit.forms()[0].id)
    assert run.result == ["Ada Ltd", "DE1", "DE2"]
