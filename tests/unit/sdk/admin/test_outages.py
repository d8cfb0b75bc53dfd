"""The real obstore against a stand-in for S3 that fails on request. Pauses take no time."""

import io
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from itertools import cycle, repeat

import pytest

from konik.sdk.admin import backup_locations, outages
from konik.sdk.admin.backup_locations import NotStored, place
from tests.s3_server import use_s3

HANG_UP, HALF = "hang up", "half"
CONTENT = bytes(range(256)) * 1024


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        sent, fault = self.rfile.read(int(self.headers.get("Content-Length", 0))), next(self.server.faults, None)
        if fault == HANG_UP:
            return
        status, body, start = 200, self.server.content, 0
        if isinstance(fault, int):
            status, body = fault, b""
        elif self.command == "PUT":
            self.server.content, body = sent, b""
        elif "list-type" in self.path:
            body = b"<ListBucketResult></ListBucketResult>"
        elif "Range" in self.headers:
            status, start = 206, int(self.headers["Range"].removeprefix("bytes=").partition("-")[0])
        self.send_response(status)
        self.send_header("Content-Length", str(len(body) - start))
        self.send_header("Content-Range", f"bytes {start}-{len(body) - 1}/{len(body)}")
        self.send_header("ETag", '"1"')
        self.send_header("Last-Modified", self.date_time_string())
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body[start : len(body) // 2 if fault == HALF else None])

    do_HEAD = do_PUT = do_GET


@pytest.fixture
def store(monkeypatch):
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.content, server.pauses, server.notes = CONTENT, [], []
        use_s3(f"http://127.0.0.1:{server.server_port}", monkeypatch)
        monkeypatch.setattr(backup_locations, "RETRIES_MAX", 0)
        monkeypatch.setattr(outages, "sleep", server.pauses.append)
        server.bucket = place("s3://backups/konik", server.notes.append)
        threading.Thread(target=server.serve_forever, args=(0.005,)).start()
        yield server
        server.shutdown()


def test_every_request_outlasts_an_outage(store):
    store.faults, store.content = cycle([503, HANG_UP, 429, 500, None]), b""
    assert store.bucket.names() == store.bucket.folders() == []
    store.bucket.put("file", io.BytesIO(CONTENT))
    assert store.content == CONTENT and "503" in store.notes[0]
    assert sum(store.pauses) == 5 * (1 + 2 + 4 + 8)


def test_a_download_continues_after_an_outage(store, tmp_path):
    store.faults = iter([None, HALF, HALF, HANG_UP, 502])
    assert store.bucket.local("file", tmp_path).read_bytes() == CONTENT


def test_a_refusal_fails_at_once(store, tmp_path):
    bucket = store.bucket
    for status in (301, 400, 401, 403, 404, 507):
        store.faults = repeat(status)
        for request in (bucket.names, lambda: bucket.put("a", io.BytesIO(b"x")), lambda: bucket.local("a", tmp_path)):
            with pytest.raises(NotStored):
                request()
    assert store.pauses == store.notes == []


@pytest.mark.slow
def test_the_retries_end_and_do_so_sooner_for_a_store_that_never_answered(store):
    for fault, limit_s in ((HANG_UP, outages.UNREACHED_S_MAX), (503, outages.OUTAGE_S_MAX)):
        store.faults, store.pauses[:] = repeat(fault), []
        with pytest.raises(NotStored):
            store.bucket.names()
        assert limit_s <= sum(store.pauses) < limit_s + outages.PAUSE_S_MAX


def test_the_progress_callback_can_end_the_wait(store, tmp_path):
    def stop(done, total):
        raise NotStored("stopped")

    store.faults = repeat(503)
    with pytest.raises(NotStored, match="stopped"):
        store.bucket.local("file", tmp_path, stop)
