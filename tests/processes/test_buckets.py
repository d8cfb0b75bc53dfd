"""Backups in a bucket, against a local S3 mock behind a link that can be slow, stall or break."""

import random
import re
import socket
import time
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from threading import Thread

import boto3
import pytest
from moto.server import ThreadedMotoServer

from konik.sdk.admin import backup_locations
from konik.sdk.admin.backup import NotBackedUp
from konik.sdk.admin.backup_locations import NotStored, name_at, part_bytes, place

pytestmark = pytest.mark.slow

NAMES = [name_at(datetime(2026, 1, day, tzinfo=UTC)) for day in range(1, 8)]
CONTENT = random.Random(1).randbytes(1 << 20)


class Link:
    """Forwards TCP connections to a port. `pause_s` follows each 32 KiB, in both directions."""

    def __init__(self, port):
        self._listening, self._to = socket.create_server(("127.0.0.1", 0)), ("127.0.0.1", port)
        self.url = f"http://127.0.0.1:{self._listening.getsockname()[1]}"
        self.pause_s = 0.0
        self.response_bytes_max = None
        """After this many bytes from the store, a connection breaks or, with `stalls`, falls silent."""
        self.stalls = False
        Thread(target=self._accept, daemon=True).start()

    def close(self):
        self._listening.shutdown(socket.SHUT_RDWR)
        self._listening.close()

    def _accept(self):
        with suppress(OSError):
            while True:
                Thread(target=self._serve, args=(self._listening.accept()[0],), daemon=True).start()

    def _serve(self, client):
        with client, socket.create_connection(self._to) as store:
            responses = Thread(target=self._forward, args=(store, client, self.response_bytes_max), daemon=True)
            responses.start()
            self._forward(client, store, None)
            responses.join()

    def _forward(self, source, sink, left):
        with suppress(OSError):
            while left != 0 and (data := source.recv(32 << 10)[:left]):
                sink.sendall(data)
                left = None if left is None else left - len(data)
                time.sleep(self.pause_s * len(data) / (32 << 10))
            if left != 0 or not self.stalls:
                sink.shutdown(socket.SHUT_WR)


@pytest.fixture(scope="module")
def store():
    server = ThreadedMotoServer("127.0.0.1", port=0, verbose=False)
    server.start()
    port = server.get_host_and_port()[1]
    keys = {"aws_access_key_id": "key", "aws_secret_access_key": "secret", "region_name": "us-east-1"}
    s3 = boto3.client("s3", endpoint_url=f"http://127.0.0.1:{port}", **keys)
    s3.create_bucket(Bucket="transfers")
    s3.put_object(Bucket="transfers", Key=f"one/{NAMES[0]}", Body=CONTENT)
    yield s3, port
    server.stop()


@pytest.fixture
def link(store, monkeypatch):
    link = Link(store[1])
    variables = {"ACCESS_KEY_ID": "key", "SECRET_ACCESS_KEY": "secret", "REGION": "us-east-1", "ALLOW_HTTP": "true"}
    for name, value in (variables | {"ENDPOINT_URL": link.url}).items():
        monkeypatch.setenv(f"AWS_{name}", value)
    yield link
    link.close()


def test_a_listing_has_all_pages_and_nothing_from_deeper_or_similar_prefixes(store, link, monkeypatch):
    monkeypatch.setenv("MOTO_S3_DEFAULT_MAX_KEYS", "2")
    own = [f"konik/{name}" for name in NAMES[:5]]
    for key in (*own, f"konik/staging/{NAMES[5]}", f"konik/a/{NAMES[0]}", f"konik-2/{NAMES[6]}", "konik/notes.txt"):
        store[0].put_object(Bucket="transfers", Key=key, Body=b"x")
    assert store[0].list_objects_v2(Bucket="transfers", Prefix="konik/")["IsTruncated"]
    assert place("s3://transfers/konik").names() == place("s3://transfers/konik/").names() == NAMES[:5]
    assert place("s3://transfers/konik/staging").names() == [NAMES[5]]
    assert place("s3://transfers").names() == []


def test_a_subdirectory_is_a_location_of_its_own(store, link, tmp_path):
    for top in map(place, ("s3://transfers/nested", str(tmp_path / "nested"))):
        inner = top.within("a").within("b")
        assert top.within("a").folders() == inner.names() == []
        for name in NAMES[:3]:
            with inner.new(name) as file:
                file.write_bytes(b"xy")
        inner.remove(NAMES[2])
        assert list(inner.scan(re.compile(".*"), NAMES[0])) == [NAMES[1]] and inner.first_bytes(NAMES[0], 1) == b"x"
        assert top.within("a").folders() == ["b"] and top.names() == []


def test_a_key_that_obstore_refuses_does_not_matter_in_a_subdirectory(store, link, monkeypatch):
    monkeypatch.setenv("MOTO_S3_DEFAULT_MAX_KEYS", "2")
    monkeypatch.setattr(backup_locations, "PAGE_SIZE", 2)
    for key in (*NAMES[:3], "other/a//b"):
        store[0].put_object(Bucket="transfers", Key=f"odd/{key}", Body=b"x")
    assert place("s3://transfers/odd").names() == NAMES[:3]


def test_transfers_may_take_longer_than_any_timeout_and_report_progress(link, monkeypatch, tmp_path):
    monkeypatch.setenv("AWS_TIMEOUT", "100ms")  # stands in for obstore's default of 30 s
    monkeypatch.setattr(backup_locations, "STALL_TIMEOUT", timedelta(seconds=0.4))
    link.pause_s = 0.02
    bucket, uploaded, verified = place("s3://transfers/slow"), [], []
    with bucket.new(NAMES[0], lambda *each: uploaded.append(each), lambda *each: verified.append(each)) as file:
        file.write_bytes(CONTENT)
    for progress in (uploaded, verified):
        assert len(progress) > 2 and progress == sorted(progress) and progress[-1] == (len(CONTENT), len(CONTENT))


def test_a_large_backup_is_uploaded_in_parts(store, link):
    content = CONTENT * 11
    with place("s3://transfers/large").new(NAMES[0]) as file:
        file.write_bytes(content)
    stored = store[0].get_object(Bucket="transfers", Key=f"large/{NAMES[0]}")
    assert stored["ETag"].endswith('-3"') and stored["Body"].read() == content


@pytest.mark.parametrize("size", [1, 50 << 30, 4 << 40])
def test_the_parts_of_any_size_are_within_the_limits_of_s3(size):
    assert 5 << 20 <= part_bytes(size) <= 5 << 30 and part_bytes(size) * 10_000 >= size


@pytest.mark.parametrize("stalls", [False, True], ids=["breaks", "stalls"])
def test_a_download_resumes_however_often_its_connection_fails(link, monkeypatch, tmp_path, stalls):
    monkeypatch.setattr(backup_locations, "RETRIES_MAX", 0)
    monkeypatch.setattr(backup_locations, "STALL_TIMEOUT", timedelta(seconds=0.5))
    link.response_bytes_max, link.stalls = 600_000 if stalls else 200_000, stalls
    place("s3://transfers/one").fetch(NAMES[0], tmp_path / "file")
    assert (tmp_path / "file").read_bytes() == CONTENT


def test_a_download_that_fails_leaves_no_file(link, monkeypatch, tmp_path):
    monkeypatch.setattr(backup_locations, "RETRIES_MAX", 0)
    link.response_bytes_max = 200_000

    def break_for_good(done, total):
        link.response_bytes_max = 0

    with pytest.raises(NotStored):
        place("s3://transfers/one").fetch(NAMES[0], tmp_path / "file", break_for_good)
    assert list(tmp_path.iterdir()) == []


def test_a_fetched_file_is_private_and_replaces_another_only_on_request(link, tmp_path):
    (tmp_path / NAMES[0]).write_bytes(CONTENT)
    for source in (place("s3://transfers/one"), place(str(tmp_path)), place(tmp_path.as_uri())):
        file = tmp_path / "file"
        file.write_bytes(b"precious")
        with pytest.raises(NotBackedUp, match="--force"):
            source.fetch(NAMES[0], file)
        source.fetch(NAMES[0], file, replace=True)
        assert file.read_bytes() == CONTENT and file.stat().st_mode & 0o777 == 0o600
