"""Reads responses, and describes failed requests for logs and error messages."""

from contextlib import suppress
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from typing import Any, Final, cast

import httpx2

ERROR_CHARACTERS_MAX: Final = 500


def failure_text(error: httpx2.RequestError) -> str:
    """Says why a request got no response. It quotes no URL or header, because they may hold secrets."""
    if isinstance(error, httpx2.ProxyError):
        return f"the proxy has answered {error}"
    if isinstance(error, httpx2.TimeoutException):
        return "timed out"
    cause: BaseException | None = error
    while cause is not None:  # The socket's or TLS's own error is several layers deep.
        if isinstance(cause, OSError) and cause.errno:
            return str(cause)
        cause = cause.exceptions[0] if isinstance(cause, ExceptionGroup) else cause.__cause__ or cause.__context__
    return type(error).__name__


def error_text(response: httpx2.Response) -> str:
    """Returns the explanation in an OAuth error response (RFC 6749, section 5.2), or else its body, as one line."""
    fields = json_object(response) or {}
    text = ": ".join(str(fields[name]) for name in ("error", "error_description") if name in fields)
    return " ".join((text or response.text or response.reason_phrase).split())[:ERROR_CHARACTERS_MAX]


def json_object(response: httpx2.Response) -> dict[str, Any] | None:
    """Returns None if the body is not a JSON object."""
    with suppress(ValueError):
        if isinstance(body := response.json(), dict):
            return cast(dict[str, Any], body)
    return None


def retry_after_s(header: str | None, most_s: float) -> float | None:
    """Reads a Retry-After header, which has seconds or a date. None if it is missing or malformed."""
    if header is None:
        return None
    try:
        if header.isdecimal():
            delay_s = float(header)
        else:
            date = parsedate_to_datetime(header)
            delay_s = (date.replace(tzinfo=date.tzinfo or UTC) - datetime.now(UTC)).total_seconds()
    except ValueError, OverflowError:
        return None
    return min(max(delay_s, 0.0), most_s)
