"""obstore's clients for one bucket. Its timeouts can be set only for a whole client, so there are several.

A response fails when no byte arrives for the stall time. obstore does not show how much of a request it has sent, so an
upload gets that time once more for each MiB of a part.
"""

from datetime import timedelta
from functools import cache
from typing import Any, Final, Protocol, cast

lazy from obstore.store import from_url

from konik.objectstore.bucket_calls import PART_BYTES
from konik.objectstore.buckets import DOWNLOAD_TIMEOUT, WITH_CHECKSUMS, client_options, first_line
from konik.objectstore.errors import SettingError

RETRIES_MAX: Final = 3
_MIB: Final = 1 << 20


class Clients(Protocol):
    """The stores of obstore through which a bucket is reached."""

    plain: Any
    """For every request but an upload."""
    has_checksums: bool
    """Whether `for_upload` can add checksums."""

    def for_upload(self, size: int, with_checksums: bool) -> Any: ...


class GivenClient:
    """A store that the user has made. It keeps its own timeouts and checksums."""

    has_checksums = False

    def __init__(self, store: Any) -> None:
        self.plain = store

    def for_upload(self, size: int, with_checksums: bool) -> Any:
        return self.plain


class BucketClients:
    """The clients for a URL. Those for uploads are made at their first use."""

    def __init__(self, url: str, stall_s: float) -> None:
        """Raises SettingError."""
        try:
            from obstore import exceptions, parse_scheme
        except ImportError as missing:
            raise SettingError(f"{url} needs the obstore package. Install Konik with the extra `objects`") from missing
        self._url = url
        self._stall = timedelta(seconds=stall_s)
        self._client = cache(self._connect)
        try:
            self._provider = parse_scheme(url)
            self._options = client_options(url, self._provider) | {"timeout": DOWNLOAD_TIMEOUT}
            self.plain = self._client(self._stall, False)
        except (ValueError, exceptions.BaseError) as error:
            raise SettingError(f"{url} is not a valid location for stored values: {first_line(error)}") from error
        self.has_checksums = self._provider == "s3"

    def for_upload(self, size: int, with_checksums: bool) -> Any:
        if self._provider == "memory":  # Each client would have objects of its own.
            return self.plain
        return self._client(self._stall * (1 + round(min(size, PART_BYTES) / _MIB)), with_checksums)

    def _connect(self, limit: timedelta, with_checksums: bool) -> Any:
        """The read timeout also runs while a request is sent. A request that has used it up is not retried."""
        return cast(Any, from_url)(
            self._url,
            config=WITH_CHECKSUMS if with_checksums else None,
            client_options=self._options | {"read_timeout": limit},
            retry_config={"max_retries": RETRIES_MAX, "retry_timeout": limit},
        )
