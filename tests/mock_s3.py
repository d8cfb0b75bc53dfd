"""A mock of S3 that can hang, be slow, fail, or have Object Lock. It keeps its objects in memory, and cannot list."""

import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Self
from urllib.parse import parse_qs

from tests.s3_server import s3_variables

LOCATION = "s3://bucket/konik"
STEP_BYTES = 64 << 10


class MockS3(ThreadingHTTPServer):
    """A context manager that serves at `url`."""

    request_queue_size = 128

    def __init__(self, host: str = "127.0.0.1") -> None:
        super().__init__((host, 0), _Handler)
        self.url = f"http://{host}:{self.server_port}"
        self.variables: dict[str, str] = s3_variables(self.url)
        self.objects: dict[str, bytes] = {}
        self.parts: dict[str, dict[int, bytes]] = {}
        self.ranges: list[str] = []
        """The `Range` of each download."""
        self.is_hanging = False
        """Whether it reads new requests and never answers them."""
        self.hung: list[threading.Event] = []
        self.status: int | None = None
        """The status with which it refuses every request."""
        self.step_seconds = 0.0
        """The pause before each STEP_BYTES of a body."""
        self.stalls_at: int | None = None
        """The offset in a download at which it hangs."""
        self.checksums: bool | None = None
        """Whether an upload must have a checksum, as under Object Lock, or must have none."""

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=(0.005,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.drop_hung()
        self.shutdown()
        self.server_close()

    def drop_hung(self) -> None:
        """Closes the connections of the unanswered requests."""
        while self.hung:
            self.hung.pop().set()

    def hang(self) -> None:
        self.hung.append(dropped := threading.Event())
        dropped.wait()


class _Handler(BaseHTTPRequestHandler):
    server: MockS3

    def log_message(self, *_: object) -> None:
        pass

    def handle(self) -> None:
        with suppress(ConnectionError):  # The client has given up.
            super().handle()

    def do_GET(self) -> None:
        size = int(self.headers.get("content-length", 0))
        body = b"".join(self.rfile.read(min(STEP_BYTES, size - start)) for start in self._steps(size))
        path, _, query = self.path.partition("?")
        if self.server.is_hanging:
            self.server.hang()
        elif self.server.status is not None:
            self._answer(self.server.status)
        elif self.command in ("GET", "HEAD"):
            self._download(path)
        elif len(body) == size:
            self._change(path, parse_qs(query, keep_blank_values=True), body)

    do_HEAD = do_PUT = do_POST = do_DELETE = do_GET

    def _download(self, path: str) -> None:
        if (content := self.server.objects.get(path)) is None:
            self._answer(404)
        elif wanted := self.headers.get("range"):
            self.server.ranges.append(wanted)
            first, last = map(int, wanted.removeprefix("bytes=").split("-"))
            self._answer(206, content[first : last + 1], f"bytes {first}-{last}/{len(content)}")
        else:
            self._answer(200, content)

    def _change(self, path: str, query: dict[str, list[str]], body: bytes) -> None:
        store = self.server
        if self.command == "PUT" and store.checksums not in (None, "x-amz-checksum-sha256" in self.headers):
            self._answer(400, b"<Error><Code>InvalidRequest</Code></Error>")
        elif "uploads" in query:
            store.parts[path] = {}
            self._answer(200, b"<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
        elif "partNumber" in query:
            store.parts[path][int(query["partNumber"][0])] = body
            self._answer(200)
        elif "uploadId" in query:
            parts = store.parts.pop(path)
            if self.command == "POST":
                store.objects[path] = b"".join(parts[number] for number in sorted(parts))
            self._answer(200, b"<CompleteMultipartUploadResult><ETag>1</ETag></CompleteMultipartUploadResult>")
        elif self.command == "PUT":
            store.objects[path] = body
            self._answer(200)
        else:
            self._answer(405)

    def _answer(self, status: int, body: bytes = b"", content_range: str = "") -> None:
        self.send_response(status)
        self.send_header("content-length", str(len(body)))
        self.send_header("etag", '"1"')
        self.send_header("last-modified", self.date_time_string())
        if content_range:
            self.send_header("content-range", content_range)
        self.end_headers()
        for start in self._steps(0 if self.command == "HEAD" else len(body)):
            if start == self.server.stalls_at:
                self.server.hang()
                return
            self.wfile.write(body[start : start + STEP_BYTES])

    def _steps(self, size: int) -> Iterator[int]:
        for start in range(0, size, STEP_BYTES):
            time.sleep(self.server.step_seconds)
            yield start
