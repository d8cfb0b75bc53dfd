"""The expiry times of the certificates that a node presents or trusts."""

from collections.abc import Iterator
from pathlib import Path

from konik.api.inputs.pem import certificates_in
from konik.cluster.config import Config
from konik.cluster.replica.metrics import Labelled


class Expiry:
    """Reads the configured certificate files, and reads them again when they change."""

    def __init__(self, config: Config) -> None:
        self._files = tuple(dict.fromkeys(_files(config)))
        self._cache: dict[Path, tuple[tuple[int, int], float]] = {}
        """For each file, its inode and modification time, and the earliest expiry of its certificates."""

    def figures(self) -> dict[str, Labelled]:
        """As `ReplicaMetrics.labelled`."""
        expiries: dict[tuple[str, ...], float] = {(file,): at for file, at in self.by_file().items()}
        return {"certificate_expires_timestamp_seconds": Labelled(("file",), expiries)}

    def by_file(self) -> dict[str, float]:
        """Returns each file's earliest expiry in Unix seconds. An unreadable file is left out; the log says why."""
        expiries = {}
        for file in self._files:
            try:
                expiries[str(file)] = self._expiry(file)
            except OSError:
                self._cache.pop(file, None)
        return expiries

    def _expiry(self, file: Path) -> float:
        found = file.stat()
        seen = found.st_ino, found.st_mtime_ns
        if file not in self._cache or self._cache[file][0] != seen:
            certificates = certificates_in(file)
            self._cache[file] = seen, min(each.not_valid_after_utc.timestamp() for each in certificates)
        return self._cache[file][1]


def _files(config: Config) -> Iterator[Path]:
    if config.tls is not None:
        yield config.tls.certificate
        yield config.tls.ca
    for listener in config.tls_listeners.values():
        yield listener.certificate
        if listener.client_ca is not None:
            yield listener.client_ca
        if listener.oauth is not None and listener.oauth.ca is not None:
            yield listener.oauth.ca
