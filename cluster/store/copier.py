"""Writes a copy of a commit to a file. A large one is written by a child process with a low priority.

Copying needs the GIL throughout. In the replica's process, it would delay the event loop after each system call.
The child prints one line of JSON for each piece, so it also ends when its parent has died.
"""

import hashlib
import json
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from compression import zstd
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Final, NamedTuple

from konik.cluster.files import advise_cache
from konik.cluster.store.copy_file import SPARE_BYTES, CopyFile
from konik.cluster.store.errors import CorruptState, StoreError
from konik.cluster.store.pacing import Pacer
from konik.cluster.store.page_copy import copy_pages
from konik.cluster.store.pages import MetaPage, PageFile

IN_PROCESS_BYTES_MAX = 4 << 20
"""Copying this much is quicker than starting a process."""

CHECKSUM_BYTES: Final = 16
COMPRESSION_LEVEL: Final = 1
NICENESS: Final = 5
SWITCH_SECONDS: Final = 0.0002
"""How long the child's writing thread waits for the GIL."""


class CopyTarget(NamedTuple):
    """The empty file that receives a copy."""

    descriptor: int
    directory: str
    """A directory on the same disk. It also takes the temporary files."""
    spare_bytes: int = SPARE_BYTES
    is_compressed: bool = False
    needs_digest: bool = True
    """The digest takes a quarter of the CPU time, and is needed only if the file leaves the node."""
    is_paced: bool = False
    """Whether a large copy slows down on a busy machine. Snapshots and backups do not, because they protect data."""


def copy(source: PageFile, target: CopyTarget, progress: Callable[[int], None] = lambda _: None) -> bytes:
    """Writes the copy, and returns the file's BLAKE2b digest if needed. Raises OSError, CorruptState or StoreError.

    `progress` receives how many of `source.copy_bytes` are done. It may raise an exception to stop the copy.
    """
    if source.copy_bytes <= IN_PROCESS_BYTES_MAX:
        return _write(source, target, progress)
    order = json.dumps([source.descriptor, source.commit.pack().hex(), target])
    with subprocess.Popen(
        [sys.executable, "-P", "-m", __name__, order],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        pass_fds=(source.descriptor, target.descriptor),
    ) as child:
        try:
            for line in child.stdout or ():
                match json.loads(line):
                    case ["progress", done]:
                        progress(done)
                    case ["done", digest]:
                        return bytes.fromhex(digest)
                    case ["damaged", message]:
                        raise CorruptState(message)
                    case ["failed", code, message]:
                        raise OSError(code, message)
            raise StoreError(f"the process that copies the state has ended with exit code {child.wait()}")
        finally:
            child.kill()


def _write(source: PageFile, target: CopyTarget, progress: Callable[[int], None]) -> bytes:
    """A second thread waits for the disk. It does not compress, so that a copy takes only one core from the callers."""
    file = CopyFile(target.descriptor, Path(target.directory), target.spare_bytes)
    compressor = zstd.ZstdCompressor(COMPRESSION_LEVEL) if target.is_compressed else None
    digest, done = hashlib.blake2b(digest_size=CHECKSUM_BYTES), 0
    writing: Future[None]

    def store(data: bytes) -> None:
        if target.needs_digest:
            digest.update(data)
        file.write(data)

    def on_piece(piece: bytes) -> None:
        nonlocal writing, done
        data = piece if compressor is None else compressor.compress(piece)
        writing.result()
        writing = writer.submit(store, data)
        progress(done := done + len(piece))

    advise_cache(source.descriptor, "SEQUENTIAL")
    with ThreadPoolExecutor(max_workers=1) as writer:
        writing = writer.submit(store, b"")
        copy_pages(source, Path(target.directory), on_piece)
        writing.result()
    if compressor is not None:
        store(compressor.flush())
    return digest.digest() if target.needs_digest else b""


def _report(*fields: object) -> None:
    try:
        os.write(sys.stdout.fileno(), json.dumps(fields).encode() + b"\n")
    except BrokenPipeError:
        sys.exit(1)


def _main(order: str) -> None:
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # Ctrl-C in the node's terminal needs no traceback.
    os.nice(NICENESS)
    sys.setswitchinterval(SWITCH_SECONDS)
    descriptor, commit, fields = json.loads(order)
    source = PageFile(descriptor, MetaPage.unpack(bytes.fromhex(commit)))
    target, pacer = CopyTarget(*fields), Pacer()

    def on_progress(done: int) -> None:
        _report("progress", done)
        if target.is_paced:
            pacer.pause()

    try:
        _report("done", _write(source, target, on_progress).hex())
    except CorruptState as error:
        _report("damaged", str(error))
    except OSError as error:
        _report("failed", error.errno, error.strerror)


if __name__ == "__main__":
    _main(sys.argv[1])
