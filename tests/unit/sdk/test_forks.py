"""Clients work on both sides of a real fork, and several of them share a process quietly."""

import asyncio
import errno
import gc
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import pytest

from konik.sdk import Client, KonikError, SyncClient
from konik.sdk.errors import ClientClosed
from konik.sdk.transport import native_threads, poller_stack
from konik.sdk.transport.pool import FORKED_WHILE_IN_USE, FORKED_WITHOUT_HOOKS
from tests.unit.sdk.threaded_node import Node
from tests.unit.sdk.threaded_node import node as node


def run(scenario: str, node: Node) -> subprocess.CompletedProcess[str]:
    program = Path(__file__).with_name("forking.py")
    command = [sys.executable, "-uP", "-W", "ignore::DeprecationWarning", program, scenario, node.address]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0 and "Traceback" not in done.stderr, done.stderr
    return done


@pytest.mark.slow
def test_clients_that_were_used_before_a_fork_work_in_the_child_and_in_the_parent(node: Node) -> None:
    done = run("used_before", node)
    assert done.stdout.splitlines() == ["unused", "before before", "child child", "grandchild", "after after"]
    assert done.stderr == ""


@pytest.mark.parametrize(
    "scenario", ["children_after_another_library", pytest.param("children_without_grpc", marks=pytest.mark.slow)]
)
def test_children_that_never_use_grpc_survive_a_fork_during_a_call(node: Node, scenario: str) -> None:
    assert run(scenario, node).stdout == "{0}\n"


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="it counts threads in /proc")
def test_a_workers_child_has_no_thread_that_could_use_its_parents_connections(node: Node) -> None:
    done = run("as_a_worker", node)
    assert (done.stdout.splitlines()[-1], done.stderr) == ("1 None", "")


@pytest.mark.slow
def test_a_child_can_use_a_client_and_the_channel_of_another_library(node: Node) -> None:
    assert run("beside_another_library", node).stdout == "child\n"


@pytest.mark.slow
def test_with_grpcs_fork_support_a_workers_child_can_use_another_library(node: Node, monkeypatch) -> None:
    monkeypatch.setenv("GRPC_ENABLE_FORK_SUPPORT", "1")
    assert run("as_a_worker_beside_another_library", node).stdout == "0\n"


@pytest.mark.slow
def test_no_child_hangs_if_grpcio_has_renamed_its_threads(node: Node) -> None:
    assert run("with_renamed_threads", node).stdout.splitlines() == ["child", FORKED_WHILE_IN_USE, "held"]


@pytest.mark.parametrize("missing", ["threading", "socket", "PollerCompletionQueue"])
def test_under_gevent_a_grpcio_with_other_internals_is_refused(monkeypatch, missing: str) -> None:
    assert native_threads.knows_poller()
    names = {name: each for name, each in vars(native_threads._CORE).items() if name != missing}
    monkeypatch.setattr(native_threads, "_CORE", SimpleNamespace(**names))
    monkeypatch.setattr(native_threads, "_is_under_gevent", lambda: True)
    with pytest.raises(KonikError, match="cannot be used under gevent; install grpcio"):
        native_threads.prepare_grpc()


@pytest.mark.skipif(not poller_stack.IS_AVAILABLE, reason="only Linux needs the stack")
def test_a_poller_survives_a_garbage_collection_before_it_runs() -> None:
    ran = threading.Semaphore(0)
    for _ in range(50):
        poller_stack.start_thread(ran.release)
        gc.collect(0)
        assert ran.acquire(timeout=60)


@pytest.mark.slow
def test_a_running_event_loop_can_fork_a_process_pool(node: Node) -> None:
    assert run("inside_an_event_loop", node).stdout.split() == ["before", "child", "after"]


@pytest.mark.slow
def test_a_fork_during_a_call_leaves_that_call_alone_and_gives_the_child_an_error(node: Node) -> None:
    assert run("during_a_call", node).stdout.splitlines() == [FORKED_WHILE_IN_USE, "held"]


@pytest.mark.slow
def test_a_hundred_process_pools_use_their_parents_clients(node: Node) -> None:
    assert run("many_times", node).stdout == "done\n"


def test_a_blocking_client_beside_an_async_one_logs_no_errors(node: Node, caplog: pytest.LogCaptureFixture) -> None:
    async def main(blocking: SyncClient) -> None:
        async with Client(node.address) as client:
            for _ in range(100):
                other = asyncio.to_thread(blocking.wait_for, blocking.client.get_wf_run("run"))
                await asyncio.gather(client.get_wf_run("run"), other)

    with SyncClient(node.address) as blocking:
        asyncio.run(main(blocking))
    assert not caplog.records


def test_closing_one_of_two_clients_during_a_call_logs_no_errors(node: Node, caplog: pytest.LogCaptureFixture) -> None:
    with SyncClient(node.address) as staying, ThreadPoolExecutor(1) as thread:
        leaving = SyncClient(node.address)
        held = thread.submit(leaving.wait_for, leaving.client.get_wf_run("held"))
        staying.wait_for(staying.client.get_wf_run("wait-until-held"))
        leaving.close()
        assert isinstance(held.exception(), ClientClosed)
        staying.wait_for(staying.client.get_wf_run("release"))
    assert not caplog.records


@pytest.mark.parametrize(("number", "is_logged"), [(errno.EAGAIN, False), (errno.EBADF, False), (errno.ENOMEM, True)])
def test_a_loop_that_finds_the_pollers_socket_empty_or_closed_logs_no_error(node, caplog, number, is_logged):
    def handle_events():
        raise OSError(number, "from the socket")

    async def main():
        async with Client(node.address) as client:
            await client.get_wf_run("run")
        asyncio.get_running_loop().call_soon(handle_events)
        await asyncio.sleep(0)

    handle_events.__qualname__ = "PollerCompletionQueue._handle_events"
    asyncio.run(main())
    assert bool(caplog.records) == is_logged


@pytest.mark.slow
def test_after_a_fork_without_hooks_a_client_works_or_names_the_remedy(node):
    assert run("without_hooks", node).stdout.splitlines() == ["child", "child", *[FORKED_WITHOUT_HOOKS] * 2, "after"]
