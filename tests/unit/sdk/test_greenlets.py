"""Clients in a process that gevent or eventlet has patched, and calls that must not wait for ever."""

import asyncio
import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from pathlib import Path
from socket import create_server

import pytest

from konik.sdk import KonikError, SyncClient
from tests.unit.sdk.threaded_node import node as node

EXPECTED = {
    "concurrent": "wait-until-held False None release held",
    "blocking_work": "unclosed closed",
    "closing": "None",
    "dropping": "1 before child after",
    "forking": "before child after",
    "forking_during_a_call": "forked release held",
    "asynchronous": "async",
}

APPLICATION = """
import os
from konik.api.pb.ids_pb2 import WfRunId
from konik.sdk import SyncClient

client = SyncClient(os.environ["NODE"])

def ask(id):
    return client.wait_for(client.client.get_wf_run(WfRunId(id=id))).id.id

ask("imported")

def app(request, respond):
    respond("200 OK", [])
    return [ask(request["PATH_INFO"][1:]).encode()]
"""


def run(scenario, node, patching):
    program = Path(__file__).with_name("greenlets.py")
    command = [sys.executable, "-uP", "-W", "ignore", program, scenario, node.address, patching]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0 and "Traceback" not in done.stderr, done.stderr
    return " ".join(done.stdout.split())


@pytest.mark.slow
def test_under_gevent_a_call_returns_and_other_greenlets_run_meanwhile(node):
    assert run("concurrent", node, "early") == EXPECTED["concurrent"]


@pytest.mark.slow
@pytest.mark.sampled(3)
@pytest.mark.parametrize("patching", ["early", "late", "sockets"])
@pytest.mark.parametrize("scenario", EXPECTED)
def test_clients_work_however_gevent_has_patched(node, scenario, patching):
    assert run(scenario, node, patching) == EXPECTED[scenario]


@pytest.mark.slow
def test_a_client_that_is_dropped_unclosed_leaves_no_thread(node):
    assert run("dropping", node, "none") == EXPECTED["dropping"]


@pytest.mark.slow
def test_under_eventlet_a_call_raises_and_its_advice_works(node):
    assert run("under_eventlet", node, "none") == "eventlet eventlet"
    assert run("under_eventlet_with_threads", node, "none") == "answered"


@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--preload"]])
def test_one_gevent_worker_of_gunicorn_serves_a_request_while_another_waits(node, tmp_path, options):
    def get(path):
        connection = HTTPConnection(*listener.getsockname(), timeout=60)
        connection.request("GET", f"/{path}")
        return connection.getresponse().read().decode()

    (tmp_path / "web.py").write_text(APPLICATION)
    with create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as browsers:
        command = [sys.executable, "-m", "gunicorn", "-k", "gevent", "-b", f"fd://{listener.fileno()}", *options]
        variables = os.environ | {"NODE": node.address, "HOME": str(tmp_path), "XDG_RUNTIME_DIR": str(tmp_path)}
        server = subprocess.Popen(
            [*command, "web:app"], cwd=tmp_path, env=variables, pass_fds=[listener.fileno()], stderr=subprocess.PIPE
        )
        try:
            held = browsers.submit(get, "held")
            assert [get("wait-until-held"), get("release"), held.result()] == ["wait-until-held", "release", "held"]
        finally:
            server.terminate()
            log = server.communicate(timeout=60)[1].decode()
    assert "Traceback" not in log and "SIGKILL" not in log, log


def test_a_call_from_the_clients_own_thread_raises_instead_of_waiting_for_itself():
    async def as_a_callback_would(call):
        call()

    with SyncClient() as client:
        for call in (lambda: client.wait_for(asyncio.sleep(0)), client.close):
            with pytest.raises(KonikError, match="from one of its own callbacks"):
                client.wait_for(as_a_callback_would(call))


def test_a_call_is_cancelled_when_its_caller_is_interrupted():
    is_cancelled = threading.Event()

    async def endless():
        try:
            while True:
                await asyncio.sleep(0.05)
                signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
        finally:
            is_cancelled.set()

    def interrupt(*_):
        signal.signal(signal.SIGUSR1, signal.SIG_IGN)
        raise InterruptedError

    previous = signal.signal(signal.SIGUSR1, interrupt)
    with SyncClient() as client:
        with pytest.raises(InterruptedError):
            client.wait_for(endless())
        assert is_cancelled.wait(30)
    signal.signal(signal.SIGUSR1, previous)
