"""TLS credentials that are read again when their files change, so that a renewal needs no restart."""

from pathlib import Path
from time import monotonic

import grpc

from konik.sdk.errors import SettingError
from konik.sdk.logs import logger
from konik.sdk.transport.pem import TlsFiles

log = logger(__name__)

CHECK_EVERY_S = 1.0


class FileCredentials(grpc.ChannelCredentials):
    """A `ChannelPool` follows their renewals. In any other channel they are the credentials that were read first."""

    def __init__(self, ca: str | None, certificate: str | None, key: str | None) -> None:
        """Takes the arguments of `TlsFiles`, and raises its errors."""
        # The process may change its directory. Symlinks stay unresolved, because Kubernetes renews by swapping one.
        self._paths = [each and str(Path(each).expanduser().absolute()) for each in (ca, certificate, key)]
        self._fingerprint, self._checked_at = self._stat(), monotonic()
        self._files = TlsFiles(ca, certificate, key)
        self._warning: str | None = None
        vars(self).update(vars(self._files.credentials))

    def current(self) -> grpc.ChannelCredentials:
        """Returns the same object until the files are renewed. It is not thread-safe."""
        if (now := monotonic()) - self._checked_at >= CHECK_EVERY_S:
            self._checked_at = now
            try:
                self._reload()
            except (OSError, SettingError) as error:
                self._warn(f"cannot reload the certificates, so the previous ones stay in use: {error}")
            else:
                self._warn(self._files.own_problem())
        return self._files.credentials

    def problem(self) -> str | None:
        """Names a certificate in use that is not valid now, or returns None."""
        return self._files.own_problem() or self._files.ca_problem()

    def _reload(self) -> None:
        if (fingerprint := self._stat()) not in (None, self._fingerprint):
            files = TlsFiles(*self._paths)
            if files.contents != self._files.contents:
                files.require_renewal_of(self._files)
                self._files = files
                log.info("reloaded the certificates")
            self._fingerprint = fingerprint

    def _stat(self) -> list[tuple[int, ...]] | None:
        """Returns None if the files cannot be read again: a program may have deleted them, or have passed a pipe."""
        paths = [Path(each) for each in self._paths if each]
        if not all(each.is_file() for each in paths):
            return None
        return [(each.st_ino, each.st_mtime_ns, each.st_ctime_ns, each.st_size) for each in map(Path.stat, paths)]

    def _warn(self, warning: str | None) -> None:
        if warning not in (None, self._warning):
            log.warning("%s", warning)
        self._warning = warning
