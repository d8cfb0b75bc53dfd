"""Runs one order on a cluster. Start `konik dev`, then run this file."""

import asyncio

from orders import Order, buy, payment_given

from konik.sdk import Client, Worker, from_environment


async def main() -> None:
    async with Client(**from_environment()) as client:
        await buy.register(client)
        async with Worker(client, buy.tasks):
            order = Order("o-1", "Ada", 40.5)
            run = await client.start(buy, order)
            await client.send(payment_given, order.id, "visa")
            print(await run.result())


asyncio.run(main())
