"""A wait does not claim that no event has come if one can have expired while its run was elsewhere."""

from datetime import timedelta

import pytest

from konik.sdk import Event, sleep, workflow
from konik.testing import Cluster

HOUR = timedelta(hours=1)


@pytest.mark.parametrize(
    "options, can_expire",
    [({"expires": HOUR}, True), ({"expires": HOUR, "queue": 3}, True), ({"expires": 3 * HOUR}, False), ({}, False)],
)
def test_a_timeout_names_the_expiry_if_the_run_came_late_enough(options, can_expire):
    signed = Event("signed", str, **options)

    @workflow
    def flow() -> str:
        sleep(2 * HOUR)
        try:
            return signed.wait("contract", timeout=5 * HOUR)
        except TimeoutError as error:
            return str(error)

    cluster = Cluster(flow)
    run = cluster.start(flow)
    if can_expire:
        cluster.send(signed, "contract", "Ada")
    cluster.skip(8 * HOUR)
    assert run.result == "signed did not arrive in time" + ", or expired before the run reached this wait" * can_expire
