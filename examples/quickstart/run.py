"""Runs an order on three nodes, and kills the leader while the order waits for its payment."""

import asyncio
import logging
import os
import signal
from contextlib import suppress

from dev_cluster import dev_cluster, show_leader
from quickstart import order, paid, payment_due

from konik.sdk import Client, Worker


async def main() -> None:
    print("1. Start three nodes. One of them leads, and all of them store every step.")
    async with dev_cluster() as servers, Client(servers) as client, Worker(client, order.tasks):
        leader_pid = await show_leader(servers)

        print("\n2. Deploy the workflow, and start an order.")
        await client.deploy(order)
        run = await client.start(order, "Ada", "saddle", 120)
        euros = await run.event(payment_due)
        print(f"  The order waits for {euros} EUR.")

        print(f"\n3. Kill the leader: kill -9 {leader_pid}")
        os.kill(leader_pid, signal.SIGKILL)

        print("\n4. Pay at once. The call waits until the nodes have elected a leader.")
        await client.send(paid, "Ada", "Visa")
        print(f"  result: {await run.result()}")

        print("\n5. Look at the nodes again. `konik dev` restarts the one that was killed.")
        await show_leader(servers)
    print("\nThe leader was killed, and the workflow completed. Its code is in examples/quickstart/quickstart.py.")


if __name__ == "__main__":
    logging.basicConfig(level=logging.ERROR)  # The worker would warn that it has lost a node.
    with suppress(KeyboardInterrupt):
        asyncio.run(main())
