"""The places for `Stored` values: a directory, or a prefix in a bucket. Every method blocks."""

import os
from collections.abc import Generator, Iterator
from contextlib import contextmanager, suppress
from datetime import timedelta
from io import BytesIO
from pathlib import Path
from typing import IO, Any, Final, Protocol, cast

from konik.objectstore.bucket_calls import call
from konik.objectstore.buckets import client_options, first_line, local_path
from konik.objectstore.errors import SettingError, ValueAccessError

RETRIES_MAX: Final = 3
REQUEST_TIMEOUT: Final = timedelta(minutes=10)
"""obstore's default of 30 s covers a whole download, which is too short for a large value."""
SYNCED_BYTES: Final = 1 << 20
CREATIONS_MAX: Final = 3


class ObjectStore(Protocol):
    """Objects by their paths. Each method raises ValueAccessError if the store fails."""

    def put(self, path: str, data: bytes) -> None:
        """Stores an object durably. It appears only when it is complete."""

    def get(self, path: str) -> bytes | None:
        """Returns None if there is no such object."""

    def put_file(self, path: str, source: IO[bytes]) -> None:
        """Like `put`, without reading the whole file into memory."""

    def get_part(self, path: str, start: int, length: int) -> tuple[bytes, int] | None:
        """Returns up to `length` bytes and the object's size, or None if there is no such object."""

    def has(self, path: str) -> bool:
        """Whether the object is known to exist."""
        ...

    def paths(self, folder: str) -> Iterator[str]:
        """Yields the paths below a folder, at any depth."""
        ...

    def remove(self, path: str) -> None:
        """Deletes an object, if it exists."""


def object_store(location: Any) -> ObjectStore:
    """Opens a directory's path, a URL such as `s3://BUCKET/PREFIX`, or a store of obstore. Raises SettingError."""
    if not isinstance(location, str | os.PathLike):
        if not type(location).__module__.startswith("obstore"):
            raise SettingError(f"objects= takes a path, a URL or a store of obstore, not {type(location).__name__}")
        return Bucket(location, type(location).__name__)
    text = os.fsdecode(cast(os.PathLike[str], location))
    if not text.removeprefix("file://"):
        raise SettingError("the location of stored values is empty. Give a directory or a URL")
    return Bucket(_connect(text), text) if (path := local_path(text)) is None else Directory(path.absolute())


class Directory:
    """A directory that every client and worker can reach. It is created with the first object."""

    def __init__(self, root: Path) -> None:
        self._root = root

    def __str__(self) -> str:
        return str(self._root)

    def put(self, path: str, data: bytes) -> None:
        self.put_file(path, BytesIO(data))

    def put_file(self, path: str, source: IO[bytes]) -> None:
        target = self._root / path
        with self._translating_errors():
            descriptor, temporary = self._create_beside(target)
            try:
                with open(descriptor, "wb") as file:
                    # The disk may also have a node's log, whose syncs would wait for that of a whole file.
                    while file.write(source.read(SYNCED_BYTES)):
                        file.flush()
                        os.fsync(descriptor)
                os.replace(temporary, target)
            except BaseException:
                os.unlink(temporary)
                raise
            for folder in Path(path).parents if os.name == "posix" else ():
                _sync(self._root / folder)

    def _create_beside(self, target: Path) -> tuple[int, Path]:
        """The file gets the permissions of the umask, because another user's worker may have to read it."""
        temporary, attempt = target.with_name(f"{target.name}.{os.urandom(8).hex()}.tmp"), 1
        while True:
            try:
                target.parent.mkdir(parents=True, exist_ok=True)
                return os.open(temporary, os.O_WRONLY | os.O_CREAT | getattr(os, "O_BINARY", 0), 0o666), temporary
            except FileNotFoundError:  # The collector has just removed the empty folder.
                if (attempt := attempt + 1) > CREATIONS_MAX:
                    raise

    def get(self, path: str) -> bytes | None:
        with self._translating_errors(), suppress(FileNotFoundError):
            return (self._root / path).read_bytes()
        return None

    def get_part(self, path: str, start: int, length: int) -> tuple[bytes, int] | None:
        with self._translating_errors(), suppress(FileNotFoundError), open(self._root / path, "rb") as file:
            file.seek(start)
            return file.read(length), os.fstat(file.fileno()).st_size
        return None

    def has(self, path: str) -> bool:
        with self._translating_errors():
            return (self._root / path).is_file()

    def paths(self, folder: str) -> Iterator[str]:
        def fail(error: OSError) -> None:
            if not isinstance(error, FileNotFoundError):
                raise error

        with self._translating_errors():
            for parent, _, names in os.walk(self._root / folder, onerror=fail):
                yield from (Path(parent, name).relative_to(self._root).as_posix() for name in sorted(names))

    def remove(self, path: str) -> None:
        with self._translating_errors():
            (self._root / path).unlink(missing_ok=True)
        with suppress(OSError):  # The folder has other objects.
            for folder in Path(path).parents[:-1]:
                (self._root / folder).rmdir()

    @contextmanager
    def _translating_errors(self) -> Generator[None]:
        try:
            yield
        except OSError as error:
            raise ValueAccessError(f"the directory for stored values, {self}, cannot be used: {error}") from error


def _sync(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def _connect(url: str) -> Any:
    try:
        from obstore import exceptions, parse_scheme
        from obstore.store import from_url
    except ImportError as missing:
        raise SettingError(f"{url} needs the obstore package. Install Konik with the extra `objects`") from missing
    try:
        options: Any = client_options(url, parse_scheme(url)) | {"timeout": REQUEST_TIMEOUT}
        return from_url(url, client_options=options, retry_config={"max_retries": RETRIES_MAX})
    except (ValueError, exceptions.BaseError) as error:
        raise SettingError(f"{url} is not a valid location for stored values: {first_line(error)}") from error


class Bucket:
    """A store of obstore."""

    def __init__(self, store: Any, name: str) -> None:
        self._store, self._name = store, name

    def __str__(self) -> str:
        return self._name

    def put(self, path: str, data: bytes) -> None:
        with self._translating_errors():
            call(self._store, "put", path, data)

    def get(self, path: str) -> bytes | None:
        with self._translating_errors(", or the object is missing"), suppress(FileNotFoundError):
            return cast(bytes, call(self._store, "get", path))
        return None

    def put_file(self, path: str, source: IO[bytes]) -> None:
        with self._translating_errors():
            call(self._store, "put_file", path, source)

    def get_part(self, path: str, start: int, length: int) -> tuple[bytes, int] | None:
        with self._translating_errors(", or the object is missing"), suppress(FileNotFoundError):
            return cast(tuple[bytes, int], call(self._store, "get_part", path, start, length))
        return None

    def has(self, path: str) -> bool:
        # S3 denies a request for a missing object unless the caller may list the bucket.
        with self._translating_errors(), suppress(FileNotFoundError, PermissionError):
            call(self._store, "head", path)
            return True
        return False

    def paths(self, folder: str) -> Iterator[str]:
        with self._translating_errors():
            yield from call(self._store, "list", folder)

    def remove(self, path: str) -> None:
        with self._translating_errors(), suppress(FileNotFoundError):
            call(self._store, "delete", path)

    @contextmanager
    def _translating_errors(self, other_cause: str = "") -> Generator[None]:
        try:
            yield
        except OSError as error:
            cause = f". A permission is lacking{other_cause}" if isinstance(error, PermissionError) else ""
            raise ValueAccessError(f"the object store {self} has failed: {first_line(error)}{cause}") from error
