"""Standalone tasks with a real node and a real worker."""

import asyncio

from konik.sdk import Client, Limit, Worker, from_environment, task


@task(name="shout")
def declared(text: str) -> str: ...


@task(name="shout", queue="loud", limit=Limit("voices", concurrent=2))
async def shout(text: str, marks: int = 1) -> str:
    return text.upper() + "!" * marks


def test_a_job_waits_for_the_first_worker_whose_options_a_declaration_then_gets(shared_cluster):
    async def main():
        async with Client(**from_environment()) as client:
            early = await client.start(shout, "early", marks=2)
            async with Worker(client, [shout]):
                runs = [early, *await client.start_many(declared, [("a",), ("b",)])]
                return [await each.result(timeout=60) for each in runs]

    assert asyncio.run(main()) == ["EARLY!!", "A!", "B!"]
