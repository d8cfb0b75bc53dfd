"""An application and a relay that kill themselves at a given point: `python -m … LIBRARY DATABASE ROLE ARGUMENT…`."""

import asyncio
import os
import signal
import sys

from konik.sdk import Client
from konik.sdk.outbox import relay
from tests.integrations.outbox.applications import application
from tests.integrations.outbox.flows import ORDER, added, bill

app = application(sys.argv[1], sys.argv[2])


def die() -> None:
    os.kill(os.getpid(), signal.SIGKILL)


def sign_up(fatal: str) -> None:
    """Writes a ledger entry, a start and an event that are all named after the point of its death."""

    def passes(point: str) -> None:
        if point == fatal:
            die()

    with app.transaction() as transaction:
        transaction.sql(f"INSERT INTO ledger VALUES ('{fatal}')")
        with transaction.savepoint():
            transaction.start(bill.options(id=f"{sys.argv[1]}-{fatal}"), ORDER)
            passes("in-savepoint")
        transaction.send(added, f"{sys.argv[1]}-{fatal}", 1)
        passes("before-commit")
    passes("after-commit")


def relay_until(server: str, fatal: str) -> None:
    """Claims last only milliseconds, so that relays often send the same row at once."""
    relay.CLAIM_S = 0.005
    client, store = Client(server), app.outbox._store
    write, call = store.write, client._call_once

    async def dying_write(changes):
        is_claim = "attempts" in (changes[0].values or ())
        if (fatal, is_claim) in (("before-claim", True), ("before-delete", False)):
            die()
        written = await write(changes)
        if (fatal, is_claim) in (("after-claim", True), ("after-delete", False)):
            die()
        return written

    async def dying_call(*arguments):
        answer = await call(*arguments)
        if fatal == "within-batch":
            die()
        return answer

    store.write, client._call_once = dying_write, dying_call
    print("relaying", flush=True)
    asyncio.run(app.outbox.relay(client, poll_s=0.02))


globals()[sys.argv[3]](*sys.argv[4:])
