"""The functions of `urllib.parse` that build the parts of a URL."""

from collections.abc import Callable, Mapping
from typing import Any

from konik.sdk.compiler.library import operations


def quote(string: Any, safe: Any = "/", encoding: Any = None, errors: Any = None) -> str:
    if isinstance(string, str):
        string = string.encode(encoding or "utf-8", errors or "strict")
    elif encoding is not None:
        raise TypeError("quote() doesn't support 'encoding' for bytes")
    elif errors is not None:
        raise TypeError("quote() doesn't support 'errors' for bytes")
    if not isinstance(string, bytes):
        raise TypeError("quote_from_bytes() expected bytes")
    return operations.percent_encode(string, _ascii(safe))


def _ascii(safe: Any) -> bytes:
    return safe.encode("ascii", "ignore") if isinstance(safe, str) else bytes(safe)


def quote_plus(string: Any, safe: Any = "", encoding: Any = None, errors: Any = None) -> str:
    return quote(string, _ascii(safe) + b" ", encoding, errors).replace(" ", "+")


def urlencode(
    query: Any,
    doseq: Any = False,
    safe: Any = "",
    encoding: Any = None,
    errors: Any = None,
    quote_via: Callable[..., str] = quote_plus,
) -> str:
    fields: list[str] = []
    for key, value in _pairs(query):
        name = _quoted(key, safe, encoding, errors, quote_via)
        for item in _items(value) if doseq else [value]:
            fields.append(name + "=" + _quoted(item, safe, encoding, errors, quote_via))
    return "&".join(fields)


def _pairs(query: Any) -> Any:
    if isinstance(query, Mapping):
        return query.items()  # pyright: ignore
    try:
        if len(query) and not isinstance(query[0], tuple):
            raise TypeError
    except TypeError as error:
        raise TypeError("not a valid non-string sequence or mapping object") from error
    return query


def _items(value: Any) -> Any:
    if isinstance(value, str | bytes):
        return [value]
    try:
        len(value)
    except TypeError:
        return [value]
    return value


def _quoted(value: Any, safe: Any, encoding: Any, errors: Any, quote_via: Callable[..., str]) -> str:
    return quote_via(value, safe) if isinstance(value, bytes) else quote_via(str(value), safe, encoding, errors)
