"""These tests need no server, and skip the days of waiting."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from pathlib import Path

import pytest
from claims import Documents, Settlement, TooLate, Vote, confirmation, settle, withdraw
from samples import CLAIMS, photo

from konik.sdk import InvalidArgument, PermissionDenied, configure_values
from konik.testing import Cluster


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    configure_values(objects=tmp_path)
    yield Cluster(settle, now=datetime(2027, 1, 8, 9, tzinfo=UTC))  # A Friday.
    configure_values()


def assess(cluster: Cluster, decision: str = "propose payment", **first_item: str) -> None:
    (form,) = cluster.forms()
    values = cluster.form(form.id).values
    values["items"][0] |= first_item
    cluster.answer(values | {"decision": decision}, "carol", id=form.id)


def vote(cluster: Cluster, user: str, is_approved: bool = True) -> None:
    cluster.answer(Vote(is_approved), user)


def upload(cluster: Cluster, mails: pytest.CaptureFixture[str]) -> None:
    cluster.answer(Documents([photo("wall.png", 20)]), link=mails.readouterr().out.split()[-1])


def test_the_corrected_amount_is_paid_after_two_approvals(cluster: Cluster, capsys: pytest.CaptureFixture[str]) -> None:
    run = cluster.start(settle, CLAIMS[0])
    assess(cluster, "ask for documents", granted="1500.00")
    upload(cluster, capsys)
    assess(cluster)
    vote(cluster, "rita")
    vote(cluster, "colin", is_approved=False)
    vote(cluster, "dana")
    with pytest.raises(TooLate):
        cluster.request(run, withdraw)
    cluster.deliver(confirmation, {"type": "transfer.booked", "data": {"reference": run.id.id, "booking": "B-7"}})
    assert run.result == Settlement(Decimal("3866.90"), ["rita", "dana"], "B-7")


def test_the_assessment_is_due_in_two_working_days(cluster: Cluster) -> None:
    cluster.start(settle, CLAIMS[0])
    assert [f"{form.due:%A}" for form in cluster.forms()] == ["Tuesday"]


def test_the_approvers_see_the_documents_of_the_claimant(cluster: Cluster, capsys: pytest.CaptureFixture[str]) -> None:
    cluster.start(settle, CLAIMS[0])
    assess(cluster, "ask for documents")
    upload(cluster, capsys)
    assess(cluster)
    (row,) = cluster.inbox().forms
    names = [file["name"] for file in cluster.form(row.id).shown["claim"]["documents"]]
    assert names == [*(file.name for file in CLAIMS[0].documents), "wall.png"]


def test_an_adjuster_cannot_change_what_was_claimed(cluster: Cluster) -> None:
    cluster.start(settle, CLAIMS[0])
    with pytest.raises(InvalidArgument) as refused:
        assess(cluster, claimed="1.00", granted="-1")
    assert set(refused.value.fields) == {"/items/0/claimed", "/items/0/granted"}


def test_nobody_has_two_parts_in_one_claim(cluster: Cluster) -> None:
    with cluster.called_by("sam"):
        cluster.start(settle, CLAIMS[0])
    assess(cluster)
    vote(cluster, "rita")
    for user in ("sam", "carol", "rita"):
        with pytest.raises(PermissionDenied):
            vote(cluster, user)


def test_a_withdrawal_closes_the_vote(cluster: Cluster) -> None:
    run = cluster.start(settle, CLAIMS[0])
    assess(cluster)
    cluster.skip(timedelta(days=3))
    cluster.request(run, withdraw)
    assert (run.failure, cluster.forms()) == ("withdrawn", [])


def test_support_finds_a_claim_and_never_sees_its_account(cluster: Cluster) -> None:
    run = cluster.start(settle, CLAIMS[0])
    assert [each.field for each in cluster.find("okafor").runs] == ["claim.claimant"]
    assert run.variables["claim"]["iban"] == "*****"
