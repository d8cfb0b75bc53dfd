"""What a client asks of S3, against a mock on loopback that cannot list."""

import os
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from konik.sdk import ValueAccessError, configure_values
from konik.testing import Cluster
from tests.workflows.envelopes.clinic import echo


class WithoutListing(BaseHTTPRequestHandler):
    """Without s3:ListBucket, S3 answers 403 for a missing key."""

    def do_HEAD(self):
        data = self.server.objects.get(self.path)
        self.answer(403 if data is None else 200, len(data or b""))

    def do_GET(self):
        self.do_HEAD()
        self.wfile.write(self.server.objects.get(self.path, b""))

    def do_PUT(self):
        data = self.rfile.read(int(self.headers["content-length"]))
        if self.server.may_write:
            self.server.objects[self.path] = data
        self.answer(200 if self.server.may_write else 403, 0)

    def answer(self, status, length):
        self.send_response(status)
        self.send_header("content-length", str(length))
        self.send_header("etag", '"1"')
        self.send_header("last-modified", "Fri, 01 Jan 2027 00:00:00 GMT")
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture
def s3(monkeypatch):
    with ThreadingHTTPServer(("127.0.0.1", 0), WithoutListing) as server:
        server.objects, server.may_write = {}, True
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        for name in [name for name in os.environ if name.startswith("AWS_")]:
            monkeypatch.delenv(name)
        settings = {"ENDPOINT_URL": f"http://127.0.0.1:{server.server_port}", "ALLOW_HTTP": "true"}
        for name, value in (settings | {"ACCESS_KEY_ID": "a", "SECRET_ACCESS_KEY": "b", "REGION": "local"}).items():
            monkeypatch.setenv(f"AWS_{name}", value)
        configure_values(objects="s3://bucket/prefix")
        yield server
        configure_values()
        server.shutdown()


def test_the_permissions_to_get_and_to_put_suffice(s3):
    cluster = Cluster(echo)
    run = cluster.start(echo, b"scan")
    assert run.result == b"scan"

    s3.objects.clear()
    with pytest.raises(ValueAccessError, match="A permission is lacking, or the object is missing"):
        _ = run.result
    s3.may_write = False
    with pytest.raises(ValueAccessError, match="403.*A permission is lacking$"):
        cluster.start(echo, b"scan")


FORKS = """
import os, signal, sys
from obstore.store import S3Store
from konik.sdk import ValueAccessError
from konik.objectstore.stores import object_store

own = S3Store("bucket", prefix="prefix")
store = object_store("s3://bucket/prefix" if sys.argv[1] == "Konik" else own)
(store if sys.argv[1] == "Konik" else own).put("before", b"1")
if (child := os.fork()) == 0:
    signal.alarm(60)
    store.put("after", b"2")
    print(store.get("before"), store.has("after"), store.has("missing"), flush=True)
    try:
        store.get("missing")
    except ValueAccessError as error:
        print(error, flush=True)
    os._exit(0)
assert os.waitpid(child, 0)[1] == 0
print(store.get("after"))
"""


@pytest.mark.slow
@pytest.mark.parametrize("first_user", ["Konik", "the application"])
def test_a_store_that_was_used_before_a_fork_works_in_both_processes(s3, first_user):
    done = subprocess.run([sys.executable, "-c", FORKS, first_user], capture_output=True, text=True, timeout=120)

    assert done.returncode == 0, done.stderr
    in_child, refusal, in_parent = done.stdout.splitlines()
    assert (in_child, in_parent) == ("b'1' True False", "b'2'")
    assert "403" in refusal
