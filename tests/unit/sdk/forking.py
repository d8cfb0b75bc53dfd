"""The programs of `test_forks.py`. Each runs in a process of its own: `python forking.py SCENARIO ADDRESS`."""

import asyncio
import multiprocessing
import os
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress

from konik.sdk import Client, KonikError, NotFound, SyncClient

blocking, client = SyncClient(sys.argv[2], timeout_s=20), Client(sys.argv[2], timeout_s=20)
FORK = multiprocessing.get_context("fork")


def ask_blocking(id: str) -> str:
    return blocking.wait_for(blocking.client.get_wf_run(id)).id.id


def ask_in_a_new_loop(id: str) -> str:
    return asyncio.run(client.get_wf_run(id)).id.id


def in_a_child(function: Callable[[], object]) -> None:
    """The child exits through the interpreter's normal shutdown, as a web server's does."""
    if (child := os.fork()) == 0:
        function()
        sys.exit()
    assert os.waitpid(child, 0)[1] == 0


def used_before() -> None:
    def child() -> None:
        print(ask_blocking("child"), ask_in_a_new_loop("child"))
        in_a_child(lambda: print(ask_blocking("grandchild")))
        blocking.close()

    in_a_child(lambda: print(ask_blocking("unused")))
    with suppress(NotFound):
        ask_blocking("missing")
    print(ask_blocking("before"), ask_in_a_new_loop("before"))
    in_a_child(child)
    print(ask_blocking("after"), ask_in_a_new_loop("after"))


def inside_an_event_loop() -> None:
    async def main() -> None:
        print((await client.get_wf_run("before")).id.id)
        with ProcessPoolExecutor(2, FORK) as pool:
            print(await asyncio.get_running_loop().run_in_executor(pool, ask_in_a_new_loop, "child"))
        print((await client.get_wf_run("after")).id.id)

    asyncio.run(main())


def during_a_call() -> None:
    def child() -> None:
        try:
            ask_blocking("child")
        except KonikError as error:
            print(error)
        blocking.close()

    waiting = threading.Thread(target=lambda: print(ask_blocking("held")))
    waiting.start()
    ask_blocking("wait-until-held")
    in_a_child(child)
    ask_blocking("release")
    waiting.join()


def many_times() -> None:
    for _ in range(100):
        assert ask_in_a_new_loop("parent") == ask_in_a_new_loop("parent") == ask_blocking("parent")
        with FORK.Pool(2) as pool:
            assert pool.map(ask_blocking, "abcd") == pool.map(ask_in_a_new_loop, "abcd") == list("abcd")
    print("done")


globals()[sys.argv[1]]()
