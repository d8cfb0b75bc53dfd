"""The metrics of backlogs on three real nodes, through a split, until the runbooks have ended each backlog."""

import json
from collections import Counter
from datetime import timedelta

import pytest
from prometheus_client.parser import text_string_to_metric_families

from konik.sdk import Limit, SyncClient, sleep, workflow
from tests.operations.machines import Machines, blocks
from tests.operations.runbooks import PATIENT, addresses, configure, page
from tests.polling import eventually

pytestmark = pytest.mark.slow

SERVER = "--server konik-1.example.org:2023"
RUNS = 12
imports = Limit("imports", concurrent=2)


@workflow
def imports_rows(customer: str) -> None:
    with imports(customer):
        sleep(timedelta(hours=1))


@workflow(hold_failures=timedelta(hours=1))
def divides(by: int) -> int:
    return 1 // by


def until_sums(machines, metric, label, expected):
    """Each node holds every partition, so each must report the whole sum."""

    def sums(name):
        text, found = page(machines, name, "/metrics")[1], Counter()
        assert "customer-" not in text
        for family in text_string_to_metric_families(text):
            for sample in family.samples if family.name == f"konik_{metric}" else ():
                found[sample.labels[label]] += sample.value
        return dict(found)

    for name in machines.nodes:
        eventually(
            lambda name=name: sums(name) == expected, f"{metric} is {expected}", 60, lambda name=name: str(sums(name))
        )


def follow_for_incident(machines, *commands):
    incident = json.loads(machines.type(f"konik incidents list -o json {SERVER}"))
    return machines.follow("".join(commands).replace("3f9a1c", incident["id"]))


def test_backlogs_are_measured_through_a_split_and_ended_by_their_runbooks(tmp_path):
    with Machines(tmp_path) as machines:
        configure(machines, lambda text: PATIENT + text)
        machines.start()
        machines.type(f"konik subscription set warehouse --kind wf_run --max-bytes 2KiB {SERVER}")
        with SyncClient(addresses(machines)) as client:
            client.deploy(imports_rows, divides)
            for number in range(RUNS):
                client.start(divides, 0)
                client.start(imports_rows, f"customer-{number % 4}")
            [subscription] = client.subscriptions()

        def check(partitions):
            until_sums(machines, "subscription_gap", "subscription", {"warehouse": partitions})
            until_sums(machines, "changes_waiting", "subscription", {"warehouse": subscription.waiting})
            until_sums(machines, "incident_runs", "state", {"held": RUNS})
            until_sums(machines, "limit_waiters", "limit", {"imports": RUNS - 4 * 2})

        check(1)
        machines.type(f"konik partition split 0 --yes {SERVER}")
        check(2)

        assert "customer-" in machines.follow("".join(blocks("limit-backlog")))
        until_sums(machines, "limit_waiters", "limit", {})
        machines.follow("".join(blocks("subscription-backlog")))
        until_sums(machines, "subscription_gap", "subscription", {})
        look, rescue = blocks("incidents")
        follow_for_incident(machines, look, f"konik incidents set 3f9a1c by=1 --yes {SERVER}\n", rescue)
        until_sums(machines, "incident_runs", "state", {})

        with SyncClient(addresses(machines)) as client:
            client.start(divides, 0)
        until_sums(machines, "incident_runs", "state", {"held": 1})
        follow_for_incident(machines, *blocks("held-runs"))
        until_sums(machines, "incident_runs", "state", {"failed": 1})
