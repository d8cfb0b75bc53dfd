"""A request to a store that hangs fails, and a transfer that is slow but steady does not."""

import os
import threading
import time
from io import BytesIO

import pytest

from konik.objectstore import stores, watchdog
from konik.objectstore.stores import object_store
from konik.sdk import ValueAccessError, configure_values
from konik.testing import Cluster
from tests.mock_s3 import LOCATION, STEP_BYTES, MockS3
from tests.s3_server import use_s3
from tests.workflows.envelopes.clinic import echo

MIB = 1 << 20
REQUESTS = {
    "put": lambda store: store.put("a/new", b"content"),
    "get": lambda store: store.get("a/old"),
    "get_part": lambda store: store.get_part("a/old", 1, 2),
    "has": lambda store: store.has("a/old"),
    "paths": lambda store: list(store.paths("a")),
    "remove": lambda store: store.remove("a/old"),
}


@pytest.fixture
def s3(monkeypatch):
    with MockS3() as s3:
        use_s3(s3.url, monkeypatch)
        yield s3


@pytest.fixture
def opened(monkeypatch):
    def opened(location, stall_s):
        monkeypatch.setattr(stores, "STALL_SECONDS", stall_s)
        return object_store(location)

    return opened


@pytest.fixture
def unmount(monkeypatch, tmp_path):
    """Returns a function that makes the calls in `tmp_path` hang, and returns the event that ends that."""
    is_back = threading.Event()

    def hanging(call):
        def hang(path, *arguments, **options):
            if str(path).startswith(str(tmp_path)):
                is_back.wait()
            return call(path, *arguments, **options)

        return hang

    def unmount():
        for name in ("open", "stat", "scandir", "unlink"):
            monkeypatch.setattr(os, name, hanging(getattr(os, name)))
        monkeypatch.setattr(os.path, "isfile", hanging(os.path.isfile))
        monkeypatch.setattr(stores, "open", hanging(open), raising=False)
        return is_back

    yield unmount
    is_back.set()


@pytest.mark.parametrize("request_name", REQUESTS)
def test_a_request_that_a_bucket_does_not_answer_fails_and_is_not_repeated(s3, opened, request_name):
    s3.is_hanging = True
    with pytest.raises(ValueAccessError, match="has failed: .* did not answer in time"):
        REQUESTS[request_name](opened(LOCATION, 0.1))
    assert len(s3.hung) <= 1


def test_a_download_that_stalls_fails(s3, opened):
    s3.objects["/bucket/konik/a"] = bytes(MIB)
    s3.stalls_at = STEP_BYTES
    with pytest.raises(ValueAccessError, match="has failed"):
        opened(LOCATION, 0.1).get("a")


@pytest.mark.slow
def test_a_stored_value_in_a_bucket_that_hangs_fails_its_start(s3, monkeypatch):
    monkeypatch.setattr(stores, "STALL_SECONDS", 0.1)
    s3.is_hanging = True
    configure_values(objects=LOCATION)
    try:
        with pytest.raises(ValueAccessError, match="has failed"):
            Cluster(echo).start(echo, b"scan")
    finally:
        configure_values()


@pytest.mark.slow
def test_a_slow_and_steady_transfer_to_and_from_a_bucket_outlasts_the_limit(s3, opened):
    store, content = opened(LOCATION, 1.0), os.urandom(6 * MIB)
    s3.step_seconds = 0.015  # The first part takes 1.2 s.
    store.put("a", content)
    assert store.get("a") == content


@pytest.mark.parametrize("request_name", REQUESTS)
def test_a_request_to_a_directory_that_hangs_fails(tmp_path, opened, unmount, request_name):
    store = opened(tmp_path, 0.05)
    unmount()
    with pytest.raises(ValueAccessError, match="no progress for 0.05 s"):
        REQUESTS[request_name](store)


def test_hung_threads_are_bounded_and_end_without_a_trace_when_the_directory_is_back(
    tmp_path, opened, unmount, monkeypatch
):
    monkeypatch.setattr(watchdog, "ABANDONED_MAX", 2)
    store, before = opened(tmp_path, 0.05), set(threading.enumerate())
    is_back = unmount()
    for reason in ("no progress", "no progress", "2 earlier requests still hang"):
        with pytest.raises(ValueAccessError, match=reason):
            store.put("a/new", b"content")
    is_back.set()
    for thread in set(threading.enumerate()) - before:
        assert thread.daemon
        thread.join()
    monkeypatch.setattr(store._watchdog, "_stall_s", 60)
    assert list(store.paths("a")) == []


@pytest.mark.slow
def test_a_slow_and_steady_write_to_a_directory_outlasts_the_limit(tmp_path, opened):
    class Slow(BytesIO):
        def read(self, size):
            time.sleep(0.1)
            return super().read(10)

    opened(tmp_path, 1.0).put_file("a", Slow(bytes(120)))
    assert (tmp_path / "a").read_bytes() == bytes(120)


@pytest.mark.parametrize("size", [5, pytest.param(6 * MIB, marks=pytest.mark.slow)])
@pytest.mark.parametrize("has_object_lock", [True, False])
def test_an_upload_has_a_checksum_exactly_if_the_bucket_requires_one(s3, has_object_lock, size):
    s3.checksums = has_object_lock
    store, content = object_store(LOCATION), os.urandom(size)
    store.put_file("file", BytesIO(content))
    store.put("value", content)
    assert store.get("file") == store.get("value") == content


def test_a_store_in_memory_keeps_objects_of_any_size():
    store = object_store("memory:///")
    store.put("a", bytes(2 * MIB))
    assert store.get("a") == bytes(2 * MIB)


def test_the_time_of_an_object_is_never_before_its_write(tmp_path):
    for store in (object_store(tmp_path), object_store("memory:///")):
        before_s = time.time() - 0.001
        store.put("a", b"")
        assert store.written_s("a") >= before_s
        assert store.written_s("b") is None


@pytest.mark.parametrize("request_name", REQUESTS)
def test_a_directory_that_has_vanished_is_not_created_again(tmp_path, request_name):
    store = object_store(tmp_path / "objects")
    store.put("a/old", b"content")
    (tmp_path / "objects").rename(tmp_path / "away")
    with pytest.raises(ValueAccessError, match="it has vanished"):
        REQUESTS[request_name](store)
    (tmp_path / "away").rename(tmp_path / "objects")
    assert store.get("a/old") == b"content"
    REQUESTS[request_name](store)
