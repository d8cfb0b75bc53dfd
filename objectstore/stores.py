"""The places for `Stored` values: a directory, or a prefix in a bucket.

Every method blocks, and fails if its request makes no progress for STALL_SECONDS.
"""

import os
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from io import BytesIO
from pathlib import Path
from typing import IO, Any, Final, Protocol, cast, override

from konik.objectstore import names
from konik.objectstore.bucket_calls import call
from konik.objectstore.bucket_clients import BucketClients, Clients, GivenClient
from konik.objectstore.buckets import ChecksumFallback, first_line, local_path
from konik.objectstore.errors import SettingError, ValueAccessError
from konik.objectstore.watchdog import Progress, Watchdog

STALL_SECONDS: Final = 20.0
STEP_BYTES: Final = 1 << 20
"""How much a directory reads, or writes and syncs, at once."""
CREATIONS_MAX: Final = 3
BUCKET_TIME_STEP_S: Final = 1
"""A bucket rounds the time of a write down to a second."""


class ObjectStore(Protocol):
    """Objects by their paths. Each method raises ValueAccessError if the store fails."""

    def put(self, path: str, data: bytes) -> None:
        """Stores an object durably. It appears only when it is complete."""

    def get(self, path: str) -> bytes | None:
        """Returns None if there is no such object."""

    def put_file(self, path: str, source: IO[bytes]) -> None:
        """Like `put`, without reading the whole file into memory. `source` is at its start."""

    def get_part(self, path: str, start: int, length: int) -> tuple[bytes, int] | None:
        """Returns up to `length` bytes and the object's size, or None if there is no such object."""

    def has(self, path: str) -> bool:
        """Whether the object is known to exist."""
        ...

    def written_s(self, path: str) -> float | None:
        """Returns the latest time at which the object may have been written, or None if there is no such object."""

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
        return Bucket(GivenClient(location), type(location).__name__)
    text = os.fsdecode(cast(os.PathLike[str], location))
    if not text.removeprefix("file://"):
        raise SettingError("the location of stored values is empty. Give a directory or a URL")
    if (path := local_path(text)) is not None:
        return Directory(path.absolute())
    return Bucket(BucketClients(text, STALL_SECONDS), text)


class Directory:
    """A directory that every client and worker can reach. It is created with the first object."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._watchdog = Watchdog(STALL_SECONDS)
        self._has_existed = False

    @override
    def __str__(self) -> str:
        return str(self._root)

    def put(self, path: str, data: bytes) -> None:
        self.put_file(path, BytesIO(data))

    def put_file(self, path: str, source: IO[bytes]) -> None:
        self._request(partial(self._write, path, source))

    def _write(self, path: str, source: IO[bytes], progress: Progress) -> None:
        target = self._root / path
        descriptor, temporary = self._create_beside(target)
        try:
            with open(descriptor, "wb") as file:
                # The disk may also have a node's log, whose syncs would wait for that of a whole file.
                while file.write(source.read(STEP_BYTES)):
                    file.flush()
                    os.fsync(descriptor)
                    progress()
            # The clock that dates the object's name is closer to the cluster's than that of a file server.
            with suppress(OSError):  # Some network file systems refuse it.
                os.utime(temporary, (now_s := names.now(), now_s))
            os.replace(temporary, target)
        except BaseException:
            os.unlink(temporary)
            raise
        for folder in Path(path).parents if os.name == "posix" else ():
            progress()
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
        def read(progress: Progress) -> bytes | None:
            content = BytesIO()
            with suppress(FileNotFoundError), open(self._root / path, "rb", buffering=0) as file:
                while content.write(file.read(STEP_BYTES)):
                    progress()
                return content.getvalue()
            return None

        return self._request(read)

    def get_part(self, path: str, start: int, length: int) -> tuple[bytes, int] | None:
        def read(_: Progress) -> tuple[bytes, int] | None:
            with suppress(FileNotFoundError), open(self._root / path, "rb") as file:
                file.seek(start)
                return file.read(length), os.fstat(file.fileno()).st_size
            return None

        return self._request(read)

    def has(self, path: str) -> bool:
        return self._request(lambda _: (self._root / path).is_file())

    def written_s(self, path: str) -> float | None:
        def read(_: Progress) -> float | None:
            with suppress(FileNotFoundError):
                return (self._root / path).stat().st_mtime
            return None

        return self._request(read)

    def paths(self, folder: str) -> Iterator[str]:
        files, folders = self._request(partial(_entries, self._root / folder))
        yield from (Path(folder, name).as_posix() for name in sorted(files))
        for name in folders:
            yield from self.paths(Path(folder, name).as_posix())

    def remove(self, path: str) -> None:
        def unlink(_: Progress) -> None:
            (self._root / path).unlink(missing_ok=True)
            with suppress(OSError):  # The folder has other objects.
                for folder in Path(path).parents[:-1]:
                    (self._root / folder).rmdir()

        self._request(unlink)

    def _request[T](self, work: Callable[[Progress], T]) -> T:
        """The first write creates the directory. If it vanishes later, a new one would hide under its mount."""

        def in_root(progress: Progress) -> T:
            if self._has_existed and not self._root.is_dir():
                raise FileNotFoundError("it has vanished. Mount it again, or create it")
            result = work(progress)
            self._has_existed = self._has_existed or self._root.is_dir()
            return result

        try:
            return self._watchdog.run(in_root)
        except OSError as error:
            raise ValueAccessError(f"the directory for stored values, {self}, cannot be used: {error}") from error


def _entries(folder: Path, progress: Progress) -> tuple[list[str], list[str]]:
    """Returns the names of a folder's files and of its folders, without links to folders."""
    files, folders = list[str](), list[str]()
    with suppress(FileNotFoundError), os.scandir(folder) as entries:
        for entry in entries:
            if not entry.is_dir():
                files.append(entry.name)
            elif not entry.is_symlink():
                folders.append(entry.name)
            progress()
    return files, folders


def _sync(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


class Bucket:
    """A prefix in a bucket, which obstore reaches."""

    def __init__(self, clients: Clients, name: str) -> None:
        self._clients = clients
        self._store = clients.plain
        self._name = name
        self._checksums = ChecksumFallback(is_possible=clients.has_checksums)

    @override
    def __str__(self) -> str:
        return self._name

    def put(self, path: str, data: bytes) -> None:
        self.put_file(path, BytesIO(data))

    def get(self, path: str) -> bytes | None:
        with self._translating_errors(", or the object is missing"), suppress(FileNotFoundError):
            return cast(bytes, call(self._store, "get", path))
        return None

    def put_file(self, path: str, source: IO[bytes]) -> None:
        def upload(with_checksums: bool) -> None:
            client = self._clients.for_upload(source.seek(0, os.SEEK_END), with_checksums)
            source.seek(0)
            call(client, "put", path, source)

        with self._translating_errors():
            self._checksums.upload(upload)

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

    def written_s(self, path: str) -> float | None:
        with self._translating_errors(), suppress(FileNotFoundError):
            return cast(float, call(self._store, "head", path)) + BUCKET_TIME_STEP_S
        return None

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
            if "TimedOut" in str(error):  # obstore says so only after its first line.
                cause = ". It did not answer in time"
            raise ValueAccessError(f"the object store {self} has failed: {first_line(error)}{cause}") from error
