"""A run moves to another `pauses` of a handler only if that cannot have changed its past."""

import pytest

from konik.sdk import interrupt, sleep
from tests.workflows.retracing.library import DAY, HOUR, deploy, findings, made, moved, note, paid, started


def delivery(pauses):
    def flow() -> None:
        address = "home"

        @interrupt(moved, pauses=pauses)
        def change(to: str) -> None:
            nonlocal address
            if to == "abroad":
                sleep(HOUR)
            elif to == "depot":
                note(to)
            address = to

        paid.wait("key")
        note(address)

    return flow


@pytest.mark.parametrize("pauses, address", [(True, "abroad"), (False, "office")])
def test_a_run_whose_handler_has_taken_no_step_gets_the_new_kind(pauses, address):
    cluster, run = started(delivery(not pauses))
    cluster.interrupt(run, moved, "office")
    deploy(cluster, delivery(pauses))
    assert run.migrate().moved
    cluster.interrupt(run, moved, "abroad")
    cluster.send(paid, "key", 1)
    cluster.skip(DAY)
    assert made(cluster) == [f"note {address}"]


@pytest.mark.parametrize("address, stays", [("abroad", True), ("depot", False)])
def test_a_run_stays_while_its_handler_is_at_a_step(address, stays):
    cluster, run = started(delivery(True))
    cluster.interrupt(run, moved, address)
    deploy(cluster, delivery(False))
    assert (
        findings(run.migrate()) == ["it has handled moved, for which the new code has another kind of handler"] * stays
    )
