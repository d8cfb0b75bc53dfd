"""Real nodes before crowds that want nothing but their connections, their memory and their time."""

import asyncio
import resource
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

import grpc
import psutil
import pytest

from tests.polling import eventually
from tests.processes.crowds import GET_WF_RUN, MEGABYTE, memory, works
from tests.processes.http2 import Idler, idlers
from tests.processes.server_processes import SERVER, Cluster, status_of

pytestmark = pytest.mark.slow

MESSAGE_BYTES_MAX = 12 << 20

DESCRIPTORS = 1_024
"""What many systems give a process."""

CROWD = 600
"""More than such a node lets in."""

SILENT = 200
"""More than it keeps of those who say nothing to its other ports."""

CALLERS = 3_000

IDLE = 10_000


class Crowd:
    """Connections that are held by a thread of their own until the end of the test."""

    def __enter__(self) -> "Crowd":
        self._loop, self._all = asyncio.new_event_loop(), list[Idler]()
        self._thread = threading.Thread(target=self._loop.run_forever, name="crowd", daemon=True)
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        asyncio.run_coroutine_threadsafe(self._leave(), self._loop).result()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def comes(self, address: str, number: int) -> list[Idler]:
        """So many connect there, whether they are let in or not."""
        come = asyncio.run_coroutine_threadsafe(idlers(address, number), self._loop).result()
        self._all += come
        return come

    def do(self, act: Callable[[], object]) -> None:
        self._loop.call_soon_threadsafe(act)

    async def _leave(self) -> None:
        for each in self._all:
            each.transport.abort()


@pytest.fixture
def crowd() -> Iterator[Crowd]:
    with Crowd() as crowd:
        yield crowd


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Three nodes that may not have many descriptors."""
    limited = ("prlimit", f"--nofile={DESCRIPTORS}:{DESCRIPTORS}", *SERVER)
    with Cluster(tmp_path_factory.mktemp("cluster"), command=lambda node: limited) as cluster:
        yield cluster.bootstrap()


def test_nodes_find_each_other_and_commit_while_crowds_stand_at_every_port(cluster: Cluster, crowd: Crowd) -> None:
    first, second, third = cluster.leader(), *cluster.followers()
    for node in (first, second):
        inside = crowd.comes(node.client, CROWD)
        eventually(lambda inside=inside: sum(each.is_open for each in inside) >= DESCRIPTORS // 2, "the port is full")
        for port in (cluster.peers[node.name], cluster.http[node.name]):
            crowd.comes(port, SILENT)
        with build_opener(ProxyHandler({})).open(f"http://{cluster.http[node.name]}/healthz") as answer:
            assert answer.status == 200
    third.kill()
    third.start()
    works(third.client, "behind-a-crowd")


def test_a_small_message_that_unpacks_to_a_huge_one_is_not_unpacked(cluster: Cluster) -> None:
    node = cluster.followers()[0]
    before = memory(node.pid)
    with grpc.insecure_channel(node.client, options=[("grpc.max_send_message_length", -1)]) as channel:
        call = channel.unary_unary(GET_WF_RUN)
        with pytest.raises(grpc.RpcError) as refused:
            call(bytes(100 * MEGABYTE), compression=grpc.Compression.Gzip, timeout=60)
        assert refused.value.code() is grpc.StatusCode.UNIMPLEMENTED
    assert memory(node.pid) - before < 20 * MEGABYTE


def test_messages_that_never_end_take_no_more_than_was_sent_of_them(cluster: Cluster, crowd: Crowd) -> None:
    node = cluster.followers()[0]
    before = memory(node.pid)
    (slow,) = crowd.comes(node.client, 1)
    for _ in range(500):
        crowd.do(lambda: slow.begin(GET_WF_RUN, MESSAGE_BYTES_MAX, b"x"))
    works(node.client, "beside-slow-calls")
    assert memory(node.pid) - before < 50 * MEGABYTE


@pytest.mark.alone
def test_thousands_who_search_without_pause_leave_time_for_others_and_the_leader_in_office(cluster: Cluster) -> None:
    leader, nodes = cluster.leader(), [node.client for node in cluster.nodes]
    works(leader.client, "before-the-flood")
    command = (sys.executable, "-m", "konik.bench.flood", "searches", str(CALLERS), "default", "nothing", *nodes)
    with subprocess.Popen(command, stdout=subprocess.PIPE) as flood:
        try:
            assert flood.stdout is not None and flood.stdout.readline(), "all of them have had an answer"
            for node in cluster.nodes * 10:
                assert status_of(node.client, 30), f"{node.name} answers during the flood"
            assert flood.poll() is None
        finally:
            flood.kill()
    assert cluster.leader() is leader


def test_ten_thousand_idle_connections_do_not_keep_others_from_working(tmp_path: Path, crowd: Crowd) -> None:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < IDLE + DESCRIPTORS:
        pytest.skip(f"this machine gives a process {hard} descriptors")
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    begins_low = ("prlimit", f"--nofile={DESCRIPTORS}:{hard}", *SERVER)
    with Cluster(tmp_path, command=lambda node: begins_low) as cluster:
        node = cluster.bootstrap().leader()
        before = psutil.Process(node.pid).memory_info().rss
        idle = crowd.comes(node.client, IDLE)
        eventually(lambda: all(each.is_open for each in idle), "all of them are let in")
        works(node.client, "among-ten-thousand")
        each = (psutil.Process(node.pid).memory_info().rss - before) // IDLE
        print(f"{each} bytes for each idle connection")
        assert all(each.is_open for each in idle)
        assert cluster.leader() is node
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
