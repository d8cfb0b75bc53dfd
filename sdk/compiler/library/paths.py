"""The functions of `posixpath` that only compute with the text of a path."""

from os import PathLike
from typing import Any


def fspath(path: Any) -> Any:
    if not isinstance(path, str | bytes | PathLike):
        raise TypeError(f"expected str, bytes or os.PathLike object, not {type(path).__name__}")
    return _text(path)


def join(a: Any, /, *p: Any) -> Any:
    path = fspath(a)
    separator = _separator(path)
    for given in p:
        part = _text(given)
        if not isinstance(part, str | bytes):
            raise TypeError(f"join() argument must be str, bytes, or os.PathLike object, not {type(part).__name__!r}")
        if isinstance(part, bytes) != isinstance(path, bytes):
            raise TypeError("Can't mix strings and bytes in path components")
        if part.startswith(separator) or not path:
            path = part
        elif path.endswith(separator):
            path = path + part
        else:
            path = path + separator + part
    return path


def split(p: Any, /) -> tuple[Any, Any]:
    p = fspath(p)
    separator = _separator(p)
    start = p.rfind(separator) + 1
    head = p[:start]
    return head.rstrip(separator) or head, p[start:]  # The root keeps its slashes.


def dirname(p: Any, /) -> Any:
    return split(p)[0]


def basename(p: Any, /) -> Any:
    return split(p)[1]


def splitext(p: Any, /) -> tuple[Any, Any]:
    p = fspath(p)
    dot = b"." if isinstance(p, bytes) else "."
    if dot not in basename(p).lstrip(dot):  # The leading dots of a name start no extension.
        return p, p[:0]
    start = p.rfind(dot)
    return p[:start], p[start:]


def _text(path: Any) -> Any:
    return str(path) if isinstance(path, PathLike) else path


def _separator(path: Any) -> Any:
    return b"/" if isinstance(path, bytes) else "/"
