"""A listener's files, when the object store is sick or the node's disk is nearly full."""

import asyncio
import os
import shutil
import threading
from collections import Counter
from contextlib import contextmanager
from types import SimpleNamespace

import pytest

from konik.objectstore import stores
from konik.objectstore.errors import ValueAccessError
from konik.objectstore.mounts import MountedDirectory
from konik.objectstore.names import Owner
from konik.server.http.plain import file_store, store_requests
from konik.server.http.plain.file_store import CHUNK_BYTES, FileStore
from konik.server.http.plain.responses import Problem
from konik.server.http.plain.spool import SPARE_BYTES, UploadSpool
from konik.server.http.plain.store_requests import StoreRequests
from konik.server.http.plain.transfers import Transfers
from konik.server.telemetry.metrics import REFUSED_UPLOADS, STORE_REQUESTS
from tests.mock_s3 import LOCATION, MockS3
from tests.s3_server import use_s3

pytestmark = pytest.mark.asyncio

OWNER = Owner("default", "runs", ("a",))
RESERVE = 100 * CHUNK_BYTES


@pytest.fixture
def s3(monkeypatch):
    with MockS3() as s3:
        use_s3(s3.url, monkeypatch)
        monkeypatch.setattr(store_requests, "PROBE_SECONDS", 0.005)
        yield s3


@pytest.fixture
def requests():
    return StoreRequests()


@pytest.fixture
def files(s3, requests, tmp_path):
    return FileStore(LOCATION, 1 << 30, UploadSpool(tmp_path, lambda: 0), requests, Transfers())


async def put(files, *chunks, then=None):
    async def body():
        for chunk in chunks:
            yield chunk
        if then is not None:
            await then()

    return (await files.put(OWNER, body()))[0]


async def read(files, path, start, stop):
    return b"".join([chunk async for chunk in await files.read(path, start, stop)])


async def until(holds):
    async with asyncio.timeout(30):
        while not holds():
            await asyncio.sleep(0.005)


@contextmanager
def counted(outcomes):
    before, added = Counter(outcomes.counts), {}
    yield added
    added.update(Counter(outcomes.counts) - before)


async def test_the_store_is_asked_only_for_the_range(s3, files):
    content = os.urandom(2 * CHUNK_BYTES)
    path = await put(files, content)
    start, stop = 500, CHUNK_BYTES + 600
    assert await files.peek(path) == (content[:1024], len(content))
    assert await read(files, path, start, stop) == content[start:stop]
    assert s3.ranges == ["bytes=0-1023", f"bytes=500-{CHUNK_BYTES + 499}", f"bytes={CHUNK_BYTES + 500}-{stop - 1}"]


async def test_an_empty_file_is_read(files):
    path = await put(files)
    assert (await files.peek(path), await read(files, path, 0, 0)) == ((b"", 0), b"")


async def test_unanswered_requests_delay_no_other_file(s3, files):
    old = await put(files, b"old")
    s3.is_hanging = True
    hung = [asyncio.create_task(call) for _ in range(10) for call in (put(files, b"lost"), files.peek(old))]
    await until(lambda: len(s3.hung) == len(hung))
    s3.is_hanging = False
    assert await read(files, await put(files, b"new"), 0, 3) == b"new"
    assert not any(task.done() for task in hung)
    s3.drop_hung()
    await asyncio.gather(*hung)


async def test_a_queue_does_not_wait_out_a_hung_store_once_for_each_request(s3, requests, tmp_path, monkeypatch):
    monkeypatch.setattr(stores, "STALL_SECONDS", 0.1)
    monkeypatch.setattr(file_store, "READS_MAX", 1)
    files = FileStore(LOCATION, 1, UploadSpool(tmp_path, lambda: 0), requests, Transfers())
    s3.is_hanging = True
    problems = await asyncio.gather(*(files.peek("a") for _ in range(5)), return_exceptions=True)
    assert [problem.status for problem in problems] == [503] * 5
    assert len(s3.hung) <= 2


async def test_a_request_that_has_waited_for_a_failed_one_still_tries_the_store(requests):
    slots, has_started, may_fail = asyncio.Semaphore(1), threading.Event(), threading.Event()

    def lost():
        has_started.set()
        may_fail.wait()
        raise ValueAccessError("no answer")

    first = asyncio.create_task(requests.make(LOCATION, "read", slots, lost, probe=lost))
    await until(has_started.is_set)
    second = asyncio.create_task(requests.make(LOCATION, "read", slots, lambda: b"content", probe=lost))
    await asyncio.sleep(0)
    may_fail.set()
    problem, content = await asyncio.gather(first, second, return_exceptions=True)
    assert (problem.status, content) == (503, b"content")


@pytest.mark.parametrize("operation", ["read", "write"])
async def test_a_failure_is_counted_and_announced_until_a_probe_succeeds(s3, files, requests, operation):
    path, announced = await put(files, b"old"), []

    async def announce(failures):
        announced.append([field.name for field, _ in failures.ListFields()])

    s3.status = 403
    probing = asyncio.create_task(requests.run(announce))
    with counted(STORE_REQUESTS) as counts:
        with pytest.raises(Problem, match="the object store has failed"):
            await (files.peek(path) if operation == "read" else put(files, b"new"))
        await until(lambda: len(announced) > 10)
        assert announced == [[f"{operation}s"]] * len(announced)
        s3.status = None
        await until(lambda: announced[-1] == [])
    probing.cancel()
    assert counts == {(operation, "error"): 1}


async def test_a_missing_file_is_no_failure_of_the_store(files):
    with counted(STORE_REQUESTS) as counts, pytest.raises(Problem, match="not in the object store"):
        await files.peek("default/files/runs/a/missing")
    assert counts == {("read", "success"): 1}


async def test_the_uploads_of_all_listeners_together_leave_the_reserve_and_room_to_be_stored(tmp_path, monkeypatch):
    spool, requests = UploadSpool(tmp_path, lambda: RESERVE), StoreRequests()
    first, second = (FileStore(str(tmp_path / "objects"), 1 << 30, spool, requests, Transfers()) for _ in range(2))

    def disk_usage(_):
        used = sum(os.fstat(upload.file.fileno()).st_size for upload in spool._uploads)
        return SimpleNamespace(free=RESERVE + SPARE_BYTES + 6 * CHUNK_BYTES - used)

    async def while_in_flight():
        second.admit(CHUNK_BYTES)
        with pytest.raises(Problem, match="too little disk space"):
            second.admit(CHUNK_BYTES + 1)
        with pytest.raises(Problem, match="too little disk space") as refusal:
            await put(second, bytes(CHUNK_BYTES), b"1")
        assert refusal.value.is_transient

    monkeypatch.setattr(shutil, "disk_usage", disk_usage)
    with counted(REFUSED_UPLOADS) as counts:
        await put(first, bytes(2 * CHUNK_BYTES), then=while_in_flight)
    assert counts == {("disk",): 2}
    second.admit(3 * CHUNK_BYTES)


async def test_a_missing_mount_is_announced_from_the_start_until_it_returns(requests, tmp_path, monkeypatch):
    monkeypatch.setattr(store_requests, "PROBE_SECONDS", 0.005)
    root, announced = tmp_path / "objects", []
    MountedDirectory(root, tmp_path).put("old", b"")
    root.rename(tmp_path / "away")
    directory = MountedDirectory(root, tmp_path)
    requests.watch(str(root), directory)
    files = FileStore(str(root), 100, UploadSpool(tmp_path, lambda: 0), requests, Transfers(), directory)

    async def announce(failures):
        announced.append(failures.writes)

    probing = asyncio.create_task(requests.run(announce))
    await until(lambda: any(announced))
    with pytest.raises(Problem) as refusal:
        await put(files, b"new")
    assert (refusal.value.status, root.exists()) == (503, False)

    (tmp_path / "away").rename(root)
    await until(lambda: not announced[-1])
    assert await read(files, await put(files, b"new"), 0, 3) == b"new"
    probing.cancel()
