"""Programs for test_greenlets.py. Usage: SCENARIO HOST:PORT early|late|sockets|none, which says how gevent patches."""

import sys

scenario, address, patching = sys.argv[1:]
if patching == "early":
    from gevent import monkey

    monkey.patch_all()

import asyncio  # noqa: E402
import gc  # noqa: E402
import os  # noqa: E402
import time  # noqa: E402
from contextlib import suppress  # noqa: E402

from konik.api.pb.ids_pb2 import WfRunId  # noqa: E402
from konik.sdk import Client, KonikError, NotFound, SyncClient, Unavailable  # noqa: E402
from konik.sdk.transport import native_threads  # noqa: E402

client = SyncClient(address, timeout_s=30)  # As with `gunicorn --preload`, it can be older than the patches.
if patching in ("late", "sockets"):
    from gevent import monkey

    monkey.patch_all(thread=patching == "late")


def ask(id, through=client):
    return through.wait_for(through.client.get_wf_run(WfRunId(id=id))).id.id


def concurrent():
    import gevent

    held = gevent.spawn(ask, "held")
    print(ask("wait-until-held"), held.ready(), asyncio._get_running_loop())
    with suppress(gevent.Timeout), gevent.Timeout(0.01):
        ask("held")
    print(ask("release"), held.get())
    with suppress(NotFound):
        ask("missing")
    sys.setswitchinterval(1e-5)  # Threads then meet at the locks.
    with SyncClient(address) as second:
        calls = [gevent.spawn(ask, str(number), (client, second)[number % 2]) for number in range(CALLS)]
        gevent.joinall(calls, raise_error=True)
        assert [call.value for call in calls] == [str(number) for number in range(CALLS)]


def blocking_work():
    """Tokens and stored values use the loop's executor, whose threads the interpreter waits for at its exit."""
    print(client.wait_for(asyncio.to_thread(str, "unclosed")))
    with SyncClient(address) as second:
        print(second.wait_for(asyncio.to_thread(str, "closed")))


def closing():
    import gevent

    def hold():
        with suppress(Unavailable):
            return ask("held")

    held = gevent.spawn(hold)
    ask("wait-until-held")
    client.close()
    print(held.get())
    open_files = []
    for _ in range(6):
        with SyncClient(address) as other:
            ask("again", other)
        gc.collect()
        open_files.append(len(os.listdir("/dev/fd")))
    assert min(open_files[3:]) <= max(open_files[:2]), open_files


def dropping():
    """As a view that makes a client for each request, and closes none."""

    def threads():
        gc.collect()
        return native_threads.names().count("konik client")

    ask("kept")
    for _ in range(5):
        ask("dropped", SyncClient(address))
    deadline = time.monotonic() + 5
    while threads() > 1 and time.monotonic() < deadline:
        time.sleep(0.01)
    print(threads())
    forking()


def forking():
    print(ask("before"))
    if (child := os.fork()) == 0:
        print(ask("child"))
        os._exit(0)
    os.waitpid(child, 0)
    print(ask("after"))


def forking_during_a_call():
    import gevent

    held = gevent.spawn(ask, "held")
    ask("wait-until-held")
    if (child := os.fork()) == 0:
        try:
            ask("child")
        except KonikError as error:
            print(str(error).split()[3])
        os._exit(0)
    os.waitpid(child, 0)
    print(ask("release"), held.get())


def asynchronous():
    async def main():
        async with Client(address) as own:
            print((await own.get_wf_run(WfRunId(id="async"))).id.id)

    asyncio.run(main())


def under_eventlet():
    import eventlet

    eventlet.monkey_patch()
    for call in (lambda: ask("never"), asynchronous):
        try:
            call()
        except KonikError as error:
            print(str(error).split()[0])


def under_eventlet_with_threads():
    import eventlet

    eventlet.monkey_patch(thread=False)
    print(ask("answered"))
    client.close()


CALLS = int(os.environ.get("CALLS", 200))
globals()[scenario]()
