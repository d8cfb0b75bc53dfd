"""Runs the agent. Kill it at any time, and start it again."""

import asyncio

from chat import chat

from konik.sdk import Client, Worker, from_environment


async def main() -> None:
    async with Client(**from_environment()) as client:
        await Worker(client, chat.tasks).run()


asyncio.run(main())
