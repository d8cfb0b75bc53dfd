"""The real obstore against a stand-in for S3 that fails on request."""

import io
import signal
import subprocess
import sys
import threading
from datetime import timedelta
from functools import partial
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
        server.content, server.notes = CONTENT, []
        use_s3(f"http://127.0.0.1:{server.server_port}", monkeypatch)
        monkeypatch.setattr(backup_locations, "RETRIES_MAX", 0)
        monkeypatch.setattr(outages, "TICK_S", 0.01)
        monkeypatch.setattr(outages, "ROUND", timedelta(seconds=2))
        backoff = {"init_backoff": timedelta(milliseconds=10), "max_backoff": timedelta(milliseconds=20)}
        monkeypatch.setattr(outages, "retry_config", partial(dict, outages.retry_config(), backoff=backoff))
        server.bucket = place("s3://backups/konik", server.notes.append)
        threading.Thread(target=server.serve_forever, args=(0.005,)).start()
        yield server
        server.shutdown()


def test_every_request_outlasts_an_outage(store):
    store.faults, store.content = cycle([503, HANG_UP, 429, 500, None]), b""
    assert store.bucket.names() == store.bucket.folders() == []
    store.bucket.put("file", io.BytesIO(CONTENT))
    assert store.content == CONTENT and "503" in store.notes[0]


def test_a_download_continues_after_an_outage(store, tmp_path):
    store.faults = iter([None, HALF, HALF, HANG_UP, 502])
    assert store.bucket.local("file", tmp_path).read_bytes() == CONTENT


@pytest.mark.parametrize("status", [301, 400, 401, 403, 404])
def test_a_refusal_is_not_waited_out(store, tmp_path, status):
    bucket = store.bucket
    for request in (bucket.names, lambda: bucket.put("a", io.BytesIO(b"x")), lambda: bucket.local("a", tmp_path)):
        store.faults = iter([status] * 2 * (1 + outages.ROUNDS))  # An upload is also tried with checksums.
        with pytest.raises(NotStored):
            request()


@pytest.mark.slow
def test_the_retries_end_and_each_round_gives_the_reason(store):
    store.faults = repeat(503)
    with pytest.raises(NotStored, match="503"):
        store.bucket.names()
    assert [note.rpartition("(")[2] for note in store.notes] == [f"retrying for up to {left} s)" for left in (6, 4, 2)]
    assert all("503" in note for note in store.notes)


@pytest.mark.slow
def test_ctrl_c_ends_the_wait(store):
    store.faults = repeat(503)
    program = "from konik.sdk.admin.backup_locations import place; place('s3://backups/konik', print).names()"
    with subprocess.Popen([sys.executable, "-u", "-c", program], stdout=subprocess.PIPE, text=True) as process:
        try:
            assert "retrying for up to 900 s" in process.stdout.readline()
            process.send_signal(signal.SIGINT)
            assert process.wait(30) == -signal.SIGINT
        finally:
            process.kill()


def test_the_progress_callback_can_end_the_wait(store, tmp_path):
    def stop(done, total):
        raise NotStored("stopped")

    store.faults = repeat(503)
    with pytest.raises(NotStored, match="stopped"):
        store.bucket.local("file", tmp_path, stop)
