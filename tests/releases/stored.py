"""Unpacks the recorded data of a release, and serves it with a node in this process."""

import asyncio
import json
import lzma
import subprocess
import tarfile
import threading
import time
from contextlib import AsyncExitStack, closing, contextmanager
from functools import cache
from pathlib import Path
from unittest.mock import patch

from konik.cluster.clock import SystemClock
from konik.cluster.config import load
from konik.cluster.format0.directory import migrate_directory
from konik.cluster.gateway.router import Router
from konik.cluster.links.partitions import ClusterPartitions
from konik.cluster.operations import replica as operations
from konik.cluster.partitions.local import LocalPartition
from konik.cluster.replica.replica import Replica
from konik.cluster.streams.buffer import Buffer
from konik.server.listeners import Server
from konik.statemachine.version import KNOWN
from tests.polling import eventually
from tests.processes.server_processes import Cluster
from tests.releases.api import METHODS, SECONDS_MAX, Api
from tests.releases.applications import launcher
from tests.releases.history import FORMAT_0, FORMAT_1, release
from tests.releases.recording.questions import stored_part

HERE = Path(__file__).parent


def recorded(commit, name):
    return lzma.decompress((HERE / commit / name).read_bytes())


def expected(commit, source):
    """Returns the `answers` and `outcomes` of the release for "backup" or "directory"."""
    return json.loads(recorded(commit, "answers.json.xz"))[source]


def unpack_directory(commit, data_dir, name="data.tar.xz"):
    with tarfile.open(HERE / commit / name) as archive:
        archive.extractall(data_dir, filter="data")


def unpack_files(commit, directory):
    """Returns a new copy of the applications' own files."""
    unpack_directory(commit, directory / "files", "files.tar.xz")
    return directory / "files"


def unpack_backup(commit, directory):
    (directory / "backup").write_bytes(recorded(commit, "backup.xz"))
    return directory / "backup"


def single_node(directory, **settings):
    """Returns the configuration of the node that made the recordings, with free ports and quick elections."""
    quick = {"min_election_timeout_s": 0.05, "max_election_timeout_s": 0.1, "heartbeat_s": 0.01}
    return load(launcher.provide_secrets(Cluster(directory, size=1, **quick, **settings)).nodes[0].configuration)


@contextmanager
def serving(config, wall):
    """Starts the node as `konik server` does, with a wall clock that starts at `wall`. Yields a client."""
    migrate_directory(config)
    errors, running, offset = [], AsyncExitStack(), wall - time.time()

    async def start():
        node = Replica(config, fatal=errors.append)
        running.push_async_callback(node.close)
        await node.start()
        operations.register(local := LocalPartition(node))
        Buffer().serve(local)
        server = Server(Router(ClusterPartitions(config, local)), config)
        await server.start()
        running.push_async_callback(server.stop, 0)
        return node

    with patch.object(SystemClock, "wall", staticmethod(lambda: time.time() + offset)), _loop_in_thread() as run:
        try:
            node = run(start())
            with closing(Api(str(config.me.client))) as api:
                yield api
            assert (errors, node.services.machine.internal_errors) == ([], 0)
        finally:
            run(running.aclose())


def wait_for_newest_version(api):
    eventually(lambda: api.call("GetMachineVersion")["active"] == KNOWN, "the version rises")


@contextmanager
def _loop_in_thread():
    with closing(asyncio.new_event_loop()) as loop:
        thread = threading.Thread(target=loop.run_forever)
        thread.start()
        try:
            yield lambda coroutine: asyncio.run_coroutine_threadsafe(coroutine, loop).result(SECONDS_MAX)
        finally:
            loop.call_soon_threadsafe(loop.stop)
            thread.join()


@cache
def _released_fields(commit):
    """The field names of each message of a release, by the message's full name."""
    commit = FORMAT_1 if commit == FORMAT_0 else commit  # The data is migrated to that format.
    return json.loads(subprocess.check_output([release(commit).python, "-P", HERE / "recording" / "fields.py"]))


def _without_new_fields(commit, method, answer):
    """Returns the answer as a client of that release reads it, which ignores the fields that were added since."""

    def known(kind, content):
        if isinstance(content, list):
            return [known(kind, item) for item in content]
        if kind is None or not isinstance(content, dict):
            return content
        if kind.GetOptions().map_entry:
            return {key: known(kind.fields_by_name["value"].message_type, item) for key, item in content.items()}
        names = _released_fields(commit).get(kind.full_name, content)
        return {name: known(kind.fields_by_name[name].message_type, content[name]) for name in content if name in names}

    return known(METHODS[method][1].output_type, answer)


def _as_far_as(recorded, api, method, request):
    """Reads a list up to the end of the recorded page. A busy node ends a page early, also during a recording."""

    def whole(found):
        while "bookmark" in found:
            page = api.call(method, request | {"bookmark": found["bookmark"]})
            found = page | {"results": found.get("results", []) + page.get("results", [])}
        return stored_part(method, found)

    found = whole(api.ask(method, request))
    if "bookmark" not in recorded:
        return found
    end, count = {"bookmark": recorded["bookmark"]}, len(recorded["results"])
    assert whole(end)["results"] == found["results"][count:], f"the recorded bookmark of {method} leads elsewhere"
    return found | end | {"results": found["results"][:count]}


def assert_same_answers(api, commit, answers):
    """Asks the recorded questions. The address that workers are sent to depends on the test's ports."""
    for method, request, answer in answers:
        found = _without_new_fields(commit, method, _as_far_as(answer, api, method, request))
        if method == "GetLimitKey" and "rate" not in answer["settings"]:
            for each in (found, answer):  # The review after a restore renews this time, which only a rate uses.
                each["key"].pop("spent_at_ms", None)
        if method == "ListSubscriptions" and found.get("founding") != answer.get("founding"):
            # The release has answered before the restore, and this cluster must be its successor.
            succession = found["founding"].get("predecessor"), found["restores"]
            assert succession == (answer["founding"]["id"], answer["restores"] + 1), succession
            found |= {"founding": answer["founding"], "restores": answer["restores"]}
        if method == "GetTaskWorkerGroup" and "NOT_FOUND" not in (found, answer):
            for group in (found, answer):
                for worker in group.get("task_workers", {}).values():
                    worker["hosts"] = len(worker["hosts"])
        assert found == answer, f"{method} {request}\nrecorded: {answer}\nnow:      {found}"
