"""Encrypts the files of a backup to public keys, with age (X25519 and ChaCha20-Poly1305).

    magic, format, size of the label | label | digest of the preceding bytes | keys' digest, CRC-32 | age file

The age file holds the whole plain file, and the CRC covers the age file. The label is the description of a backup, or
the cut of a segment. It is not encrypted, so that a process without a private key can continue and prune a backup.

The header has the layout of `konik.cluster.recovery.backup_file`, so older releases report an unknown format.
"""

import hashlib
import zlib
from collections.abc import Callable, Generator, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from io import BytesIO
from pathlib import Path
from queue import Queue
from struct import Struct
from typing import Any, BinaryIO, Final, NamedTuple, Protocol

from konik.api.inputs.documents import read_text
from konik.sdk.errors import KonikError, SettingError

_MAGIC: Final = b"KONIKBAK" + (4).to_bytes(4, "big")
_PREFIX: Final = Struct(">12sI")
_SUMS: Final = Struct(">16sI")
DIGEST_BYTES: Final = 16
LABEL_BYTES_MAX: Final = 1 << 20
CHUNK_BYTES: Final = 1 << 20


class Damaged(KonikError):
    """An encrypted file is truncated, or was changed."""

    def __init__(self, name: object) -> None:
        super().__init__(f"{name} is damaged: copy it again from the original, or take another backup")


class MissingKey(KonikError):
    """An encrypted file is intact, and none of the private keys opens it."""


class Writer(Protocol):
    def write(self, data: bytes, /) -> object: ...

    def flush(self) -> object: ...


class _Header(NamedTuple):
    label: bytes
    keys_digest: bytes
    crc: int


# -- keys -----------------------------------------------------------------------------------------------------------


def new_key() -> tuple[str, str]:
    """Returns the content of a new key file, as `age-keygen` writes it, and its public key."""
    key = _age().x25519.Identity.generate()
    return f"# public key: {key.to_public()}\n{key}\n", str(key.to_public())


def public_keys(written: Iterable[str]) -> list[str]:
    """Returns the keys in their normal form. Raises SettingError without quoting a key, which may be a private one."""
    keys = set[str]()
    for number, each in enumerate(written, 1):
        age = _age()
        try:
            keys.add(str(age.x25519.Recipient.from_str(each.strip())))
        except age.RecipientError:
            raise SettingError(
                f"key {number} of --encrypt-to is not a public key; give the line that `konik backups keygen` has "
                "printed, which starts with age1"
            ) from None
    return sorted(keys)


class PrivateKeys:
    """The keys in some files, one on each line. Raises SettingError."""

    def __init__(self, files: Sequence[Path] = ()) -> None:
        if any("AGE-SECRET-KEY-1" in str(file) for file in files):  # The error for a missing file would print it.
            raise SettingError("--key-file takes the path of a file, and not the key itself")
        self._keys = [key for file in files for key in _keys_in(file)]

    def decrypt(self, source: Path, target: Path, progress: Callable[[int, int], None] = lambda _, __: None) -> None:
        """Writes the plain file. Raises Damaged, MissingKey and OSError, after which `target` must not be used."""
        with source.open("rb") as file:
            _checked_header(file)  # age would take damage in its own header for a wrong key.
            if not self._keys:
                raise MissingKey(f"{source.name} is encrypted; name the file of its private key with --key-file")
            age, size = _age(), source.stat().st_size
            with target.open("wb") as plain:
                sink = _Sink(plain, lambda: progress(file.tell(), size))
                try:
                    age.decrypt_io(file, sink, self._keys)
                except age.DecryptError as error:
                    raise MissingKey(
                        f"no given key opens {source.name} ({error}); add the key of that time with another --key-file"
                    ) from None
                except OSError as error:  # age reports a failed authentication without an errno.
                    raise (Damaged(source.name) if error.errno is None else error) from None
                finally:
                    sink.check()


def _keys_in(file: Path) -> list[object]:
    age = _age()
    try:
        lines = map(str.strip, read_text(file.expanduser()).splitlines())
        keys = [age.x25519.Identity.from_str(line) for line in lines if line and not line.startswith("#")]
    except OSError as error:
        raise SettingError(f"--key-file names {file}, which cannot be read: {error.strerror}") from None
    except age.IdentityError, ValueError:
        keys = []
    if not keys:
        raise SettingError(f"{file} is not a file of private keys; name one that `konik backups keygen` has written")
    return keys


def _age() -> Any:
    try:
        import pyrage  # pyright: ignore[reportMissingTypeStubs]
    except ImportError as missing:
        raise SettingError(
            "encrypted backups need the pyrage package. Run pip install '.[server]' in a clone of Konik"
        ) from missing
    return pyrage


# -- reading without a key ------------------------------------------------------------------------------------------


def is_encrypted(path: Path) -> bool:
    with path.open("rb") as file:
        return has_encrypted_start(file.read(len(_MAGIC)))


def has_encrypted_start(start: bytes) -> bool:
    return start.startswith(_MAGIC)


def is_encrypted_to(start: bytes, recipients: Sequence[str]) -> bool:
    """Whether the file with these first bytes was written for exactly these public keys, of which there may be none."""
    header = _header(BytesIO(start))
    return not recipients if header is None else header.keys_digest == _keys_digest(recipients)


def label_of(path: Path) -> bytes:
    """Checks a whole encrypted file, and returns its label. Raises Damaged."""
    with path.open("rb") as file:
        return _checked_header(file).label


def _header(file: BinaryIO) -> _Header | None:
    prefix = file.read(_PREFIX.size)
    if len(prefix) < _PREFIX.size or not prefix.startswith(_MAGIC):
        return None
    label = file.read(min(_PREFIX.unpack(prefix)[1], LABEL_BYTES_MAX))
    digest, sums = file.read(DIGEST_BYTES), file.read(_SUMS.size)
    return (
        _Header(label, *_SUMS.unpack(sums)) if digest == _digest(prefix + label) and len(sums) == _SUMS.size else None
    )


def _checked_header(file: BinaryIO) -> _Header:
    """Leaves the file at the start of the age file."""
    header, start, crc = _header(file), file.tell(), 0
    while chunk := file.read(CHUNK_BYTES):
        crc = zlib.crc32(chunk, crc)
    if header is None or header.crc != crc:
        raise Damaged(Path(file.name).name)
    file.seek(start)
    return header


def _digest(covered: bytes) -> bytes:
    return hashlib.blake2b(covered, digest_size=DIGEST_BYTES).digest()


def _keys_digest(recipients: Sequence[str]) -> bytes:
    return _digest(" ".join(public_keys(recipients)).encode())


# -- writing --------------------------------------------------------------------------------------------------------


@contextmanager
def encrypting(file: BinaryIO, label: bytes, recipients: Sequence[str]) -> Generator[Writer]:
    """Yields a writer for the plain bytes, which reach no disk. Without recipients it is the file itself."""
    if not recipients:
        yield file
        return
    covered = _PREFIX.pack(_MAGIC, len(label)) + label
    file.write(covered + _digest(covered))
    sums_at = file.tell()
    file.write(bytes(_SUMS.size))
    sink = _Sink(file)
    pipe = _Pipe(sink.check)
    with ThreadPoolExecutor(1) as thread:  # pyrage only pulls its input, in one call.
        encrypted = thread.submit(_encrypt, pipe, sink, recipients)
        try:
            yield pipe
        finally:
            pipe.close()
    sink.check()
    encrypted.result()
    end = file.tell()
    file.seek(sums_at)
    file.write(_SUMS.pack(_keys_digest(recipients), sink.crc))
    file.seek(end)


def _encrypt(pipe: _Pipe, sink: _Sink, recipients: Sequence[str]) -> None:
    try:
        age = _age()
        age.encrypt_io(pipe, sink, [age.x25519.Recipient.from_str(each) for each in recipients])
    finally:
        while pipe.read(CHUNK_BYTES):  # After a failure, the writer would wait for ever.
            pass


class _Pipe:
    """Hands bytes to another thread, one chunk at a time. `check` raises if that thread has failed."""

    def __init__(self, check: Callable[[], None]) -> None:
        self._check = check
        self._chunks = Queue[bytes](1)
        self._incoming = iter(self._chunks.get, b"")
        self._current = BytesIO()

    def write(self, data: bytes, /) -> None:
        self._check()
        if data:
            self._chunks.put(data)

    def flush(self) -> None:
        pass

    def close(self) -> None:
        self._chunks.put(b"")

    def read(self, count: int) -> bytes:
        if data := self._current.read(count):
            return data
        self._current = BytesIO(next(self._incoming, b""))
        return self._current.read(count)


class _Sink:
    """Writes age's output. It remembers a failure, because pyrage ignores that of its last write."""

    def __init__(self, file: BinaryIO, on_written: Callable[[], None] = lambda: None) -> None:
        self._file, self._on_written = file, on_written
        self._failure: BaseException | None = None
        self.crc = 0

    def write(self, data: bytes) -> int:
        try:
            self._file.write(data)
            self.crc = zlib.crc32(data, self.crc)
            self._on_written()
        except BaseException as failure:
            self._failure = failure
            raise
        return len(data)

    def flush(self) -> None:
        pass

    def check(self) -> None:
        if self._failure is not None:
            raise self._failure
