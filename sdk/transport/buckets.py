"""The settings and errors of obstore, for backups and for stored values."""

import os

from konik.sdk.errors import SettingError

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


def first_line(error: BaseException) -> str:
    """obstore's message without the debug dump that follows it."""
    return str(error).partition("\n")[0]
