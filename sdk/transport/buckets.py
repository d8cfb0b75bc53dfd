"""The settings and errors of obstore, for backups and for stored values."""

import os

_VARIABLE_PREFIXES = {"s3": "AWS", "gcs": "GOOGLE", "azure": "AZURE"}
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


def client_options(provider: str) -> dict[str, object]:
    """The HTTP options from variables such as AWS_ALLOW_HTTP. obstore ignores them all once it is given one option."""
    prefix = _VARIABLE_PREFIXES.get(provider)
    return {option: value for option in _CLIENT_OPTIONS if (value := os.environ.get(f"{prefix}_{option.upper()}"))}


def first_line(error: BaseException) -> str:
    """obstore's message without the debug dump that follows it."""
    return str(error).partition("\n")[0]
