"""Locations for the backups of one cluster: a directory, or a prefix in a bucket of an object store.

A backup is named after the time when it was taken. It appears under that name only when it is complete.

obstore retries a request that gets status 408, 429 or 5xx, or whose connection is missing, broken or stalled. It
does so briefly at first, because it tells the reason only when it gives up, and then for 15 minutes.
"""

import os
import re
import tempfile
import time
from collections.abc import Callable, Generator, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from copy import copy
from datetime import UTC, datetime, timedelta
from functools import cache, partial
from itertools import chain
from math import ceil
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple, Protocol, cast

lazy from obstore import parse_scheme
lazy from obstore.exceptions import GenericError, InvalidPathError
lazy from obstore.store import from_url

from konik.objectstore.buckets import (
    DOWNLOAD_TIMEOUT,
    WITH_CHECKSUMS,
    ChecksumFallback,
    client_options,
    first_line,
    local_path,
)
from konik.sdk.admin import outages
from konik.sdk.admin.backup import OnProgress, atomic_file, no_progress
from konik.sdk.errors import KonikError, SettingError

_NAME = re.compile(r"konik-\d{8}T\d{12}Z\.backup")
CHUNK_BYTES = 64 << 10
RETRIES_MAX = 3
PAGE_SIZE = 1_000

STALL_TIMEOUT = timedelta(seconds=60)
"""A download or listing that receives no byte for this long is retried."""
PART_TIMEOUT = timedelta(hours=1)
"""The limit for uploading one part. obstore cannot tell a slow upload from a stalled one."""
SMALL_FILE_BYTES = 1 << 20
"""A smaller file must be uploaded within STALL_TIMEOUT, so that a dead connection does not hold a segment for long."""

# S3 and Google Cloud Storage accept up to 10,000 parts of at least 5 MiB.
PART_BYTES_MIN = 5 << 20
PARTS_MAX = 10_000
UPLOAD_BUFFER_BYTES = 20 << 20
"""Parts are uploaded concurrently as long as they fit into this much memory."""

ABANDONED_S = 3_600
"""An unfinished file that has not grown for this long belongs to a process that was killed."""


class NotStored(KonikError):
    """A backup could not be stored, found or read."""


class Place(Protocol):
    """A location for backups."""

    def names(self, pattern: re.Pattern[str] = _NAME) -> list[str]:
        """The names of its backups, oldest first. Backups in subdirectories belong to other clusters."""
        ...

    def scan(self, pattern: re.Pattern[str], after: str = "") -> Iterator[str]:
        """Yields the `names` that sort after `after`, in any order, and without holding them in memory."""
        ...

    def within(self, folder: str) -> Place:
        """Returns a subdirectory, which need not exist."""
        ...

    def folders(self) -> list[str]:
        """The sorted names of the subdirectories. A bucket holds the names of its files in memory for this."""
        ...

    def new(
        self, name: str, uploading: OnProgress = no_progress, verifying: OnProgress = no_progress
    ) -> AbstractContextManager[Path]:
        """Yields a path to write a backup to. When the block ends, the file is stored as `name`."""
        ...

    def fetch(self, name: str, to: Path, progress: OnProgress = no_progress, *, replace: bool = False) -> None:
        """Copies a backup into a file, which appears only when it is complete."""

    def first_bytes(self, name: str, count: int) -> bytes:
        """Reads up to `count` bytes from the start of a file."""
        ...

    def remove(self, name: str) -> None:
        """Deletes a backup, if it exists."""

    def scratch(self) -> BinaryIO:
        """Opens a temporary file without a name, of which a killed process leaves nothing."""
        ...

    def put(self, name: str, file: BinaryIO, progress: OnProgress = no_progress) -> None:
        """Stores the whole content of an open file."""

    def local(self, name: str, directory: Path, progress: OnProgress = no_progress) -> Path:
        """Returns a path at which a stored file can be read. If necessary, it is downloaded into `directory`."""
        ...

    def remove_abandoned(self, pattern: re.Pattern[str]) -> None:
        """Deletes what killed processes have left of files with such names."""


def place(written: str, on_retry: Callable[[str], None] | None = None) -> Place:
    """Returns the location for a directory's path, or for `s3://BUCKET/PREFIX`, `gs://…` or `az://…`.

    With `on_retry`, which receives the reason, requests outlast an outage. Raises SettingError if it cannot be used.
    """
    return Bucket(written, on_retry) if (path := local_path(written)) is None else Directory(path)


def name_at(taken: datetime) -> str:
    """The name of a backup that is taken at this time. Names sort by time."""
    return f"konik-{taken.astimezone(UTC):%Y%m%dT%H%M%S%fZ}.backup"


def too_many(names: list[str], keep: int) -> list[str]:
    """The names to delete so that only the last `keep` remain."""
    return names[: max(0, len(names) - keep)]


def part_bytes(size: int) -> int:
    """The size of the parts in which a file of `size` bytes is uploaded."""
    return max(PART_BYTES_MIN, ceil(size / PARTS_MAX))


class Directory:
    """A directory. It is created with the first backup."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def names(self, pattern: re.Pattern[str] = _NAME) -> list[str]:
        return sorted(self.scan(pattern))

    def scan(self, pattern: re.Pattern[str], after: str = "") -> Iterator[str]:
        # As with `glob`, a directory that may be written but not read is empty.
        with suppress(FileNotFoundError, NotADirectoryError, PermissionError), os.scandir(self._path) as files:
            yield from (file.name for file in files if file.name > after and pattern.fullmatch(file.name))

    def within(self, folder: str) -> Place:
        return Directory(self._path / folder)

    def folders(self) -> list[str]:
        return sorted(each.name for each in self._path.glob("*") if each.is_dir())

    @contextmanager
    def new(
        self, name: str, uploading: OnProgress = no_progress, verifying: OnProgress = no_progress
    ) -> Generator[Path]:
        self._path.mkdir(mode=0o700, parents=True, exist_ok=True)
        yield self._path / name

    def fetch(self, name: str, to: Path, progress: OnProgress = no_progress, *, replace: bool = False) -> None:
        source = self._path / name
        with source.open("rb") as kept, atomic_file(to, replace=replace) as output:
            output.writelines(_chunks(kept, source.stat().st_size, progress))

    def first_bytes(self, name: str, count: int) -> bytes:
        with (self._path / name).open("rb") as file:
            return file.read(count)

    def remove(self, name: str) -> None:
        (self._path / name).unlink(missing_ok=True)

    def scratch(self) -> BinaryIO:
        self._path.mkdir(mode=0o700, parents=True, exist_ok=True)
        return cast(BinaryIO, tempfile.TemporaryFile(dir=self._path))  # It is a wrapper on Windows.

    def put(self, name: str, file: BinaryIO, progress: OnProgress = no_progress) -> None:
        self._path.mkdir(mode=0o700, parents=True, exist_ok=True)
        with atomic_file(self._path / name, replace=True) as output:
            output.writelines(_chunks(file, _rewind(file), progress))

    def local(self, name: str, directory: Path, progress: OnProgress = no_progress) -> Path:
        return self._path / name

    def remove_abandoned(self, pattern: re.Pattern[str]) -> None:
        for part in map(self._path.joinpath, self.scan(re.compile(r".+\.part"))):
            with suppress(FileNotFoundError):
                if pattern.fullmatch(part.stem) and time.time() - part.stat().st_mtime > ABANDONED_S:
                    part.unlink()


class _Clients(NamedTuple):
    """obstore's stores for one bucket. Its timeouts and retries can be set only for a whole store."""

    plain: Any
    uploads: Any
    """It has no read timeout, which would also run while a request is being sent."""
    with_checksums: Any
    """For uploads to S3 under Object Lock, else None."""


def _connect(url: str, options: dict[str, object], retry_config: dict[str, object]) -> _Clients:
    connect: Any = partial(cast(Any, from_url), url, retry_config=retry_config)
    uploads = options | {"timeout": PART_TIMEOUT}
    return _Clients(
        connect(client_options=options | {"timeout": DOWNLOAD_TIMEOUT, "read_timeout": STALL_TIMEOUT}),
        connect(client_options=uploads),
        connect(client_options=uploads, config=WITH_CHECKSUMS) if parse_scheme(url) == "s3" else None,
    )


class Bucket:
    """A prefix in a bucket. The provider's usual variables say how to reach it, such as AWS_ENDPOINT_URL for S3.

    Every method raises NotStored if the store refuses the request or does not answer.
    """

    def __init__(self, url: str, on_retry: Callable[[str], None] | None = None) -> None:
        try:
            from obstore import exceptions, parse_scheme
        except ImportError as missing:
            raise SettingError(
                f"{url} needs the obstore package. Run pip install '.[server]' in a clone of Konik"
            ) from missing
        self._url, self._errors = url.rstrip("/"), (exceptions.BaseError, FileNotFoundError)
        self._folder = ""
        """The path below the stores' prefix. Unless it is empty, it ends with a slash."""
        self._on_retry = on_retry
        try:
            options = client_options(url, parse_scheme(url))
            self._brief = _connect(url, options, {"max_retries": RETRIES_MAX})
            self._patient = cache(partial(_connect, url, options, outages.retry_config()))
        except (ValueError, exceptions.BaseError) as error:
            raise SettingError(f"{url} is not a valid backup location: {first_line(error)}") from error
        self._checksums = ChecksumFallback(is_possible=self._brief.with_checksums is not None)

    def names(self, pattern: re.Pattern[str] = _NAME) -> list[str]:
        return sorted(self.scan(pattern))

    def scan(self, pattern: re.Pattern[str], after: str = "") -> Iterator[str]:
        if self._on_retry is not None:  # A listing can be repeated but not resumed, because not every store sorts it.
            yield from self._request(lambda clients: list(filter(pattern.fullmatch, self._listing(clients, after))))
            return
        with self._translating_errors():
            yield from filter(pattern.fullmatch, self._listing(self._brief, after))

    def within(self, folder: str) -> Place:
        inner = copy(self)  # It shares the connections and the credentials.
        inner._url, inner._folder = f"{self._url}/{folder}", f"{self._folder}{folder}/"
        return inner

    def folders(self) -> list[str]:
        found = self._request(lambda clients: clients.plain.list_with_delimiter(self._folder or None))
        return sorted(each.rpartition("/")[2] for each in found["common_prefixes"])

    @contextmanager
    def new(
        self, name: str, uploading: OnProgress = no_progress, verifying: OnProgress = no_progress
    ) -> Generator[Path]:
        with tempfile.TemporaryDirectory() as directory:
            file = Path(directory) / name
            yield file
            with file.open("rb") as written:
                self._store_verified(name, written, uploading, verifying)

    def fetch(self, name: str, to: Path, progress: OnProgress = no_progress, *, replace: bool = False) -> None:
        with atomic_file(to, replace=replace) as output:
            output.writelines(self._download(name, progress))

    def first_bytes(self, name: str, count: int) -> bytes:
        return bytes(self._request(lambda clients: clients.plain.get_range(self._folder + name, start=0, end=count)))

    def remove(self, name: str) -> None:
        def delete(clients: _Clients) -> None:
            with suppress(FileNotFoundError):
                clients.plain.delete(self._folder + name)

        self._request(delete)

    def scratch(self) -> BinaryIO:
        return cast(BinaryIO, tempfile.TemporaryFile())

    def put(self, name: str, file: BinaryIO, progress: OnProgress = no_progress) -> None:
        self._store_verified(name, file, progress, progress)

    def local(self, name: str, directory: Path, progress: OnProgress = no_progress) -> Path:
        with (directory / name).open("wb") as file:
            file.writelines(self._download(name, progress))
        return directory / name

    def remove_abandoned(self, pattern: re.Pattern[str]) -> None:
        """obstore cannot list unfinished uploads. They are left to the bucket's lifecycle rules."""

    def _listing(self, clients: _Clients, after: str) -> Iterator[str]:
        """obstore streams only a listing that includes subdirectories, and fails at a key such as `a//b` in them."""

        def own(objects: Any) -> list[str]:
            names = (each["path"].removeprefix(self._folder) for each in objects)
            return [name for name in names if name > after and "/" not in name]

        folder, last = self._folder or None, after
        offset = self._folder + after if after else None
        try:
            for page in clients.plain.list(folder, offset=offset, chunk_size=PAGE_SIZE):
                yield from (names := own(page))
                last = max([last, *names])
        except InvalidPathError:
            yield from (name for name in own(clients.plain.list_with_delimiter(folder)["objects"]) if name > last)

    def _store_verified(self, name: str, file: BinaryIO, uploading: OnProgress, verifying: OnProgress) -> None:
        """Uploads the file, reads it back and compares the two."""
        self._request(lambda clients: self._upload(clients, name, file, uploading))
        file.seek(0)
        if any(chunk != file.read(len(chunk)) for chunk in self._download(name, verifying)) or file.read(1):
            self.remove(name)
            raise NotStored(f"{self._url}/{name} differed from what was uploaded, and was deleted; try again")

    def _upload(self, clients: _Clients, name: str, source: BinaryIO, progress: OnProgress) -> None:
        def attempt(with_checksums: bool) -> None:
            store = clients.plain if _rewind(source) < SMALL_FILE_BYTES else clients.uploads
            self._put(clients.with_checksums if with_checksums else store, name, source, progress)

        self._checksums.upload(attempt)

    def _put(self, store: Any, name: str, source: BinaryIO, progress: OnProgress) -> None:
        size = _rewind(source)
        part = part_bytes(size)
        store.put(
            self._folder + name,
            _chunks(source, size, progress),
            use_multipart=size > part,
            chunk_size=part,
            max_concurrency=max(1, UPLOAD_BUFFER_BYTES // part),
        )

    def _download(self, name: str, progress: OnProgress) -> Iterator[bytes]:
        """Yields the object's bytes. Resumes after an error for as long as each request brings more of them.

        obstore retries too, but only within a fixed time after the start of the download.
        """
        found = self._request(lambda clients: clients.plain.head(self._folder + name), partial(progress, 0, 0))
        done, size = 0, found["size"]

        def rest(clients: _Clients) -> Iterator[bytes]:
            answer = clients.plain.get(self._folder + name, options={"range": (done, size), "if_match": found["e_tag"]})
            chunks = map(bytes, answer.stream(min_chunk_size=CHUNK_BYTES))
            if not (first := next(chunks, b"")):
                raise NotStored(f"{self._url}/{name} ends after {done} of {size} bytes")
            return chain([first], chunks)

        while done < size:
            with suppress(*self._errors):
                for chunk in self._request(rest, partial(progress, done, size)):
                    done += len(chunk)
                    progress(done, size)
                    yield chunk

    def _request[T](self, request: Callable[[_Clients], T], on_waiting: Callable[[], None] = lambda: None) -> T:

        def attempt(clients: _Clients) -> T:
            with self._translating_errors():
                return request(clients)

        try:
            return attempt(self._brief)
        except NotStored as failure:
            # A missing object and a denied request have classes of their own.
            if self._on_retry is None or not isinstance(failure.__cause__, GenericError):
                raise
            return outages.outlast(partial(attempt, self._patient()), failure, self._on_retry, on_waiting)

    @contextmanager
    def _translating_errors(self) -> Generator[None]:
        try:
            yield
        except self._errors as error:
            raise NotStored(f"{self._url}: {first_line(error)}") from error


def _rewind(file: BinaryIO) -> int:
    """Seeks to the start of the file, and returns its size."""
    size = file.seek(0, os.SEEK_END)
    file.seek(0)
    return size


def _chunks(file: BinaryIO, size: int, progress: OnProgress) -> Iterator[bytes]:
    while chunk := file.read(CHUNK_BYTES):
        progress(file.tell(), size)
        yield chunk
