"""The settings and errors of obstore, for backups and for stored values."""

import logging
import os
import re
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path

from konik.objectstore.errors import SettingError

log = logging.getLogger(__name__)

DOWNLOAD_TIMEOUT = timedelta(days=365)
"""obstore's timeout covers the whole body of a response and cannot be turned off."""
WITH_CHECKSUMS = {"checksum_algorithm": "SHA256"}
"""The configuration of an S3 store whose uploads have checksums."""

_VARIABLE_PREFIXES = {"s3": "AWS", "gcs": "GOOGLE", "azure": "AZURE"}
_ENDPOINT_VARIABLES = {
    "s3": ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"),
    "gcs": ("GOOGLE_BASE_URL",),
    "azure": ("AZURE_STORAGE_ENDPOINT", "AZURE_ENDPOINT"),
}
_CLIENT_OPTIONS = (
    "allow_http",
    "allow_invalid_certificates",
    "connect_timeout",
    "default_content_type",
    "http1_only",
    "http2_only",
    "http2_keep_alive_interval",
    "http2_keep_alive_timeout",
    "http2_keep_alive_while_idle",
    "pool_idle_timeout",
    "pool_max_idle_per_host",
    "proxy_ca_certificate",
    "proxy_excludes",
    "proxy_url",
    "randomize_addresses",
    "user_agent",
)

_SCHEMES = "s3a?|gc?s|az|azure|adl|abfss?|https?|file"
_URL = re.compile(r"[a-z][a-z0-9+.-]*://[^/\\\s]", re.IGNORECASE)
_LIKE_A_URL = re.compile(
    rf"""[\s"']*(?:(?:{_SCHEMES})(?:\s*[:;]|//|\\\\)|[a-z][a-z0-9+.-]+:[/\\]|arn:)|.*://""", re.IGNORECASE | re.DOTALL
)
"""A scheme has at least two letters, unlike a drive of Windows."""


def looks_like_url(text: str) -> bool:
    return _LIKE_A_URL.match(text) is not None


def local_path(location: str) -> Path | None:
    """Returns the path that a location names, or None for the URL of a bucket.

    Raises SettingError for a mistyped URL. As a relative path, it would put data where no other machine finds it.
    """
    if location.startswith(("file:///", "file://.", "file://~")):
        return Path(location.removeprefix("file://")).expanduser()
    # Any other `file:` URL has a host or lacks a slash. It falls through to the error for a mistyped URL.
    if location.startswith("memory://") or (_URL.match(location) and not location.lower().startswith("file:")):
        return None
    if looks_like_url(location):
        raise SettingError(
            f"{location!r} looks like a mistyped URL. Write s3://BUCKET/PREFIX, gs://…, az://… or file:///PATH, as a "
            "string and not as a Path. For a directory of this name, give its absolute path"
        )
    return Path(location).expanduser()


def client_options(url: str, provider: str) -> dict[str, object]:
    """The HTTP options from variables such as AWS_ALLOW_HTTP. obstore ignores them all once it is given one option.

    Raises SettingError for an address that obstore would refuse at the first request, with only "builder error".
    """
    if url.lower().startswith("http://"):
        raise SettingError(
            "an http:// address is not a location; write s3://BUCKET/PREFIX, and put the server's address in "
            "AWS_ENDPOINT_URL, with AWS_ALLOW_HTTP=true"
        )
    prefix = _VARIABLE_PREFIXES.get(provider)
    if provider == "s3" and os.environ.get("AWS_PROFILE") and not os.environ.get("AWS_ACCESS_KEY_ID"):
        log.warning("AWS_PROFILE is ignored; set its keys with `eval $(aws configure export-credentials --format env)`")
    if name := next(filter(os.environ.get, _ENDPOINT_VARIABLES.get(provider, ())), None):
        _check_endpoint(name, f"{prefix}_ALLOW_HTTP")
    return {option: value for option in _CLIENT_OPTIONS if (value := os.environ.get(f"{prefix}_{option.upper()}"))}


def _check_endpoint(name: str, permission: str) -> None:
    """The messages leave out the address, which may hold a password."""
    scheme = os.environ[name].lower().partition("://")[0]
    if scheme not in ("http", "https"):
        raise SettingError(f"{name} is not a URL; start it with https://, or with http:// and set {permission}=true")
    if scheme == "http" and os.environ.get(permission, "").lower() not in ("1", "true", "on", "yes", "y"):
        raise SettingError(
            f"{name} starts with http://, which is not encrypted; use https://, or set {permission}=true"
        )


class ChecksumFallback:
    """S3 refuses an upload under Object Lock without a checksum. Not every store accepts one, so it is tried second."""

    def __init__(self, *, is_possible: bool) -> None:
        self._is_possible = is_possible
        self._is_needed = False

    def upload(self, attempt: Callable[[bool], None]) -> None:
        """Calls `attempt` once or twice, with whether it must send checksums."""
        if not self._is_needed:
            try:
                attempt(False)
                return
            except Exception as error:
                if not self._is_possible or "status code: 400" not in str(error):
                    raise
        attempt(True)
        self._is_needed = True


def first_line(error: BaseException) -> str:
    """obstore's message without the debug dump that follows it, and without the password of an endpoint."""
    return re.sub(r"://[^\s/:]*:[^\s/]*@", "://", str(error).partition("\n")[0])
