"""Builds the response that has a file: its name (RFC 6266), its preconditions and its range (RFC 9110)."""

import re
from http import HTTPStatus
from typing import Final
from urllib.parse import quote

from starlette.datastructures import Headers
from starlette.responses import Response, StreamingResponse

from konik.api.inputs import media_types
from konik.objectstore.names import ObjectName
from konik.server.http import calls
from konik.server.http.plain.exchange import HttpExchange
from konik.server.http.plain.responses import Problem
from konik.statemachine.rejection import Code

_NAME_CHARACTERS_MAX: Final = 255
"""Keeps the header below the 4 kB that nginx allows."""
_NEEDS_ENCODING: Final = re.compile(r'[^ -~]|["%/;\\]')
"""Clients disagree on what these mean in a plain `filename`."""
_ONE_RANGE: Final = re.compile(r"bytes=[ \t,]*(?:([0-9]+)-([0-9]*)|-([0-9]+))[ \t,]*", re.IGNORECASE)
_POSITION_DIGITS_MAX: Final = 20


async def response(exchange: HttpExchange, file: ObjectName, name: str) -> Response:
    """The first bytes decide whether a browser shows the file. What its sender has claimed never counts."""
    request = exchange.request
    start, size = await exchange.files.peek(file.path)
    etag = f'"{file.digest.hex()}"'
    headers = {**calls.HEADERS, "etag": etag, "accept-ranges": "bytes"}
    if (required := _tags(request.headers, "if-match")) and required.isdisjoint({"*", etag}):
        raise Problem.of(Code.FAILED_PRECONDITION, f"the file's ETag is {etag}", HTTPStatus.PRECONDITION_FAILED)
    if _tags(request.headers, "if-none-match") & {"*", etag, f"W/{etag}"}:
        return Response(status_code=HTTPStatus.NOT_MODIFIED, headers=headers)

    shown = media_types.shown_type(start)
    headers |= {
        "content-type": shown or media_types.UNKNOWN,
        "content-length": str(size),
        "content-disposition": _disposition("inline" if shown else "attachment", name),
        "content-security-policy": "default-src 'none'; sandbox",
    }
    if request.method == "HEAD":  # Only GET has ranges.
        return Response(headers=headers)
    if request.headers.get("if-range", etag) != etag or (part := _requested(request.headers, size)) is None:
        return StreamingResponse(await exchange.files.read(file.path, 0, size), headers=headers)
    if not part:
        message = f"the range has none of the file's {size} bytes"
        status = HTTPStatus.RANGE_NOT_SATISFIABLE
        raise Problem.of(Code.INVALID_ARGUMENT, message, status, **{"content-range": f"bytes */{size}"})
    headers |= {"content-length": str(len(part)), "content-range": f"bytes {part[0]}-{part[-1]}/{size}"}
    chunks = await exchange.files.read(file.path, part.start, part.stop)
    return StreamingResponse(chunks, HTTPStatus.PARTIAL_CONTENT, headers)


def _disposition(kind: str, name: str) -> str:
    """curl reads only the plain `filename`. Browsers prefer the other one."""
    name = name[:_NAME_CHARACTERS_MAX]
    encoded = quote(name, safe="", errors="replace")
    return f"{kind}; filename=\"{_NEEDS_ENCODING.sub('_', name)}\"; filename*=UTF-8''{encoded}"


def _tags(headers: Headers, name: str) -> set[str]:
    return {tag.strip() for line in headers.getlist(name) for tag in line.split(",")}


def _requested(headers: Headers, size: int) -> range | None:
    """Returns the requested bytes that the file has, or None to ignore a header that is not one valid range."""
    if (found := _ONE_RANGE.fullmatch(",".join(headers.getlist("range")))) is None:
        return None
    first, last, suffix = found.groups()
    if suffix:
        length = _position(suffix)
        return None if length and not size else range(max(0, size - length), size)  # No `Content-Range` is empty.
    if not last:
        return range(_position(first), size)
    if _position(last) < _position(first):
        return None
    return range(_position(first), min(_position(last) + 1, size))


def _position(digits: str) -> int:
    """`int` refuses thousands of digits. A number that is cut off is still beyond every file."""
    return int(digits.lstrip("0")[:_POSITION_DIGITS_MAX] or 0)
