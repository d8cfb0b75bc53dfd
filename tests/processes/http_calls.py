"""Calls a real node's API over HTTP, as curl and browsers do."""

import http.client
import json
import ssl
from collections.abc import Callable
from typing import Any, NamedTuple

SECONDS_MAX = 20.0
SERVICE = "/littlehorse.LittleHorse/"
JSON = {"Content-Type": "application/json"}


class Answer(NamedTuple):
    status: int
    headers: dict[str, str]
    body: bytes

    @property
    def json(self) -> Any:
        return json.loads(self.body)


def post(
    address: str,
    method: str,
    message: object,
    headers: dict[str, str] | None = None,
    tls: ssl.SSLContext | None = None,
) -> Answer:
    """Calls a method of the service; a `message` that is no dict is sent as it is."""
    body = json.dumps(message).encode() if isinstance(message, dict) else message
    assert isinstance(body, bytes)
    made: http.client.HTTPConnection
    if tls is None:
        made = http.client.HTTPConnection(address, timeout=SECONDS_MAX)
    else:
        made = http.client.HTTPSConnection(address, timeout=SECONDS_MAX, context=tls)
    try:
        made.request("POST", method if method.startswith("/") else SERVICE + method, body, JSON | (headers or {}))
        answer = made.getresponse()
        return Answer(answer.status, {name.lower(): value for name, value in answer.getheaders()}, answer.read())
    finally:
        made.close()


class Events:
    """What follows a call, as a browser hears it. Use it as a context manager."""

    def __init__(self, address: str, method: str, message: dict[str, Any]) -> None:
        self._connection = http.client.HTTPConnection(address, timeout=SECONDS_MAX)
        path = method if method.startswith("/") else SERVICE + method
        self._connection.request("POST", path, json.dumps(message), JSON | {"Accept": "text/event-stream"})
        self._answer = self._connection.getresponse()
        assert self._answer.status == 200, self._answer.read()

    def __enter__(self) -> "Events":
        return self

    def __exit__(self, *_: object) -> None:
        self._connection.close()

    def until(self, expected: Callable[[Any], bool]) -> Any:
        """The next event of which that is so."""
        while line := self._answer.readline():
            if line.startswith(b"data: ") and expected(found := json.loads(line.removeprefix(b"data: "))):
                return found
        raise AssertionError("the events have ended")
