"""Pauses a limit whose canaries have overrides. It runs under a release: `paused_limits.py ADDRESS`.

Prints how many runs of a canary the release allows.
"""

import sys

from konik.sdk import Limit, SyncClient, workflow

CANARIES = "abcdefgh"
"""Enough keys for both partitions."""
regions = Limit("regions", concurrent=3)


@workflow
def roll_out(region: str) -> str:
    with regions(region):
        return region


if __name__ == "__main__":
    with SyncClient(sys.argv[1]) as client:
        client.deploy(roll_out)
        client.set_limit(regions, concurrent=0)
        for key in CANARIES:
            client.set_limit(regions, key, concurrent=2)
        print(*{client.limit(regions, key).concurrent for key in CANARIES})
