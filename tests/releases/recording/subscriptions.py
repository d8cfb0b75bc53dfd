"""Leaves some runs switched, and all with a pending switch. It runs under a release: `subscriptions.py ADDRESS`."""

import sys
import time

from konik.sdk import Event, SyncClient, workflow

KEYS = [f"run-{number}" for number in range(12)]
RENEWED = KEYS[:4]

renewed = Event("renewed", bool, queue=10)


def costing(price, bonus=0):
    """Its round begins with an assignment, so a run switches only when it gets its event."""

    @workflow
    def subscription(key: str) -> list[int]:
        paid: list[int] = []
        while True:
            paid.append(price)
            if not renewed.wait(key):
                return [*paid, bonus]

    return subscription


if __name__ == "__main__":
    with SyncClient(sys.argv[1]) as client:
        client.deploy(costing(10))
        runs = {key: client.start(costing(10).options(id=key), key) for key in KEYS}
        client.deploy(costing(11), from_now_on=True)
        for key in RENEWED:
            client.send(renewed, key, True)
            while runs[key].variables()["paid"] != [10, 11]:
                time.sleep(0.05)
        client.deploy(costing(12), from_now_on=True)
