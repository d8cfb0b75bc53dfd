"""The requests to a store of obstore, also from a forked process.

obstore has one set of threads for each process, which a fork does not copy, and a request without them waits for ever.
A child whose parent had those threads therefore makes each request in a new process. That process runs this file,
which imports nothing from Konik so that it starts quickly. Both ways make the same request, with the same result.
"""

import os
import pickle
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, Literal
lazy import subprocess

lazy from obstore.exceptions import BaseError, PermissionDeniedError

Method = Literal["put", "get", "get_part", "head", "list", "delete"]

PART_BYTES: Final = 5 << 20
"""A larger object is uploaded in parts of this size, which is the smallest that S3 accepts."""

_owner = 0
"""The id of the process that has obstore's threads, or 0. It also reveals a fork without hooks, such as uWSGI's."""


def call(store: Any, method: Method, path: str, *data: Any) -> Any:
    """Raises OSError: FileNotFoundError for a missing object, and PermissionError for a denied request."""
    global _owner
    _owner = _owner or os.getpid()
    if _owner != os.getpid() and type(store).__name__ != "MemoryStore":
        return _call_in_new_process(store, method, path, *data)
    try:
        if method == "put":
            # Concurrent parts would each be held in memory, and share a slow link until all of them time out.
            store.put(path, *data, chunk_size=PART_BYTES, max_concurrency=1)
            return None
        if method == "get_part":
            return _part(store, path, *data)
        if method == "head":
            return store.head(path)["last_modified"].timestamp()
        answer = getattr(store, method)(path, *data)
        return bytes(answer.bytes()) if method == "get" else _paths(answer) if method == "list" else None
    except Exception as error:
        raise _as_os_error(error) from None


def _part(store: Any, path: str, start: int, length: int) -> tuple[bytes, int]:
    size = store.head(path)["size"]
    return bytes(store.get_range(path, start=start, end=min(start + length, size))) if start < size else b"", size


def _paths(pages: Any) -> Iterator[str]:
    try:
        yield from (each["path"] for page in pages for each in page)
    except Exception as error:
        raise _as_os_error(error) from None


def _as_os_error(error: Exception) -> Exception:
    if isinstance(error, BaseError):
        return (PermissionError if isinstance(error, PermissionDeniedError) else OSError)(str(error))
    return error


def _call_in_new_process(store: Any, *arguments: object) -> Any:
    try:
        done = subprocess.run(
            [sys.executable, "-P", __file__],
            input=pickle.dumps((store, *arguments)),
            env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)},
            capture_output=True,
            check=True,
        )
        answer = pickle.loads(done.stdout)
    except Exception as error:  # For example, the store's credential provider cannot be pickled.
        raise OSError(
            f"obstore does not work after a fork, and a new process could not make the request ({error}). "
            "Fork before the first use of obstore, or start processes with 'spawn'"
        ) from error
    if isinstance(answer, OSError):
        raise answer
    return answer


def _before_fork() -> None:
    """The application may have used obstore by itself. Linux shows that by the names of the threads."""
    global _owner
    for name in Path("/proc/self/task").glob("*/comm") if "obstore" in sys.modules and not _owner else ():
        with suppress(OSError):
            if name.read_bytes().startswith(b"tokio-"):
                _owner = os.getpid()


def _answer_parent() -> None:
    store, method, *arguments = pickle.load(sys.stdin.buffer)
    try:
        answer = call(store, method, *arguments)
        answer = list(answer) if method == "list" else answer
    except OSError as error:
        answer = error
    pickle.dump(answer, sys.stdout.buffer)


if __name__ == "__main__":
    _answer_parent()
elif hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork)
