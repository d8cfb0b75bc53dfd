"""An operator sets variables of a run."""

from decimal import Decimal
from typing import Annotated

import pytest

from konik.api.pb.repairs_pb2 import RepairResult, RepairWfRunRequest
from konik.sdk import KonikError, Var, sleep, wait_until
from konik.statemachine.entry import Accepted, Command
from konik.statemachine.security import audit
from konik.testing.engine import Refused
from tests.workflows.retracing.library import DAY, HOUR, charge, deploy, findings, keys, made, note, paid, started


def test_a_retry_after_an_assignment_is_a_new_call_only_with_other_arguments():
    def flow(cents: int, memo: str) -> int:
        return charge(cents * 2) + paid.wait("key")

    cluster, run = started(flow, -1, "", hold_failures=DAY)
    run.set(memo="again")
    run.rescue()
    assert (len(keys), len(set(keys))) == (2, 1)
    run.set(cents=4)
    run.rescue()
    assert len(set(keys)) == 2
    deploy(cluster, flow, hold_failures=HOUR)
    assert findings(run.migrate()) == []
    cluster.send(paid, "key", 1)
    assert run.result == 9


def test_an_assignment_keeps_the_type_and_the_timer_and_ends_a_condition():
    def flow() -> str:
        price = Decimal(5)
        sleep(2 * HOUR)
        wait_until(lambda: price > 8)
        return str(price / 2)

    cluster, run = started(flow)
    cluster.skip(HOUR)
    run.set(price=Decimal("7.50"))
    with pytest.raises(KonikError, match="price"):
        run.set(price="cheap")
    with pytest.raises(KonikError, match="has no variable prize"):
        run.set(prize=1)
    cluster.skip(HOUR)
    run.set(price=Decimal("9.50"))
    assert run.status == "COMPLETED"
    assert run.result == "4.75"


def test_a_value_that_needs_a_type_is_refused_for_a_variable_without_one():
    def flow() -> None:
        coupon = None
        voucher: Decimal | None = None
        sleep(DAY)
        note(f"{coupon} {voucher!r}")

    cluster, run = started(flow)
    with pytest.raises(KonikError, match="annotate coupon"):
        run.set(coupon=Decimal(2))
    run.set(coupon="two", voucher=Decimal(2))
    cluster.skip(DAY)
    assert made(cluster) == ["note two Decimal('2')"]


def test_the_audit_record_has_the_names_and_not_the_values():
    request = RepairWfRunRequest(wf_run_id={"id": "a"}, action={"assign": {"variables": {"card": {"str": "4242"}}}})
    command = Command("RepairWfRun", "default", "ada", None, None, request.SerializeToString())
    accepted = Accepted(command=command, answer=RepairResult().SerializeToString(), entry=1, transaction=1, time_ms=1)
    kept = audit.record(accepted).request
    assert b"card" in kept and b"4242" not in kept


def test_the_cluster_refuses_the_mask_as_the_value_of_a_masked_variable():
    def flow(card: Annotated[str, Var(masked=True)], title: str) -> str:
        paid.wait("key")
        return title + card[:2]

    def assign(name):
        action = {"assign": {"variables": {name: {"str": "*****"}}}}
        cluster.engine.call("RepairWfRun", RepairWfRunRequest(wf_run_id=run.id, action=action), RepairResult)

    cluster, run = started(flow, "4242", "")
    with pytest.raises(Refused, match="is the mask"):
        assign("card")
    assign("title")
    cluster.send(paid, "key", 0)
    assert run.result == "*****42"
