"""Recognises requests that a page of another site makes a browser send.

A browser adds its client certificate to such requests, and they reach ports that only listen on the loopback interface.
"""

import re
from collections.abc import Mapping
from ipaddress import ip_address
from urllib.parse import urlsplit

DEFAULT_PORTS = {"http": ":80", "https": ":443"}


def is_cross_origin(headers: Mapping[str, str]) -> bool:
    """Whether a browser sent the request for a page of another origin. Proxies may have rewritten `Host`.

    Browsers send `Sec-Fetch-Site` over HTTPS and to localhost, and pages cannot set it. Otherwise the origin must be
    the host that the browser called. A page of another origin cannot forge the forwarding headers either: that needs
    a CORS preflight, which is never granted.
    """
    if (site := headers.get("sec-fetch-site")) is not None:
        return site not in ("none", "same-origin")
    if (origin := headers.get("origin")) is None:
        return False
    scheme, _, authority = origin.lower().partition("://")
    hosts = [
        headers.get("host", ""),
        *headers.get("x-forwarded-host", "").split(","),
        *re.findall(r'\bhost="?([^";,]+)', headers.get("forwarded", ""), re.IGNORECASE),
    ]
    called = {host.strip().lower().removesuffix(DEFAULT_PORTS.get(scheme, "")) for host in hosts}
    return not authority or authority not in called


def is_address(host: str) -> bool:
    """Whether a `Host` header is an IP address or localhost. Any other name could be a case of DNS rebinding."""
    try:
        name = urlsplit(f"//{host}").hostname or ""
        return name == "localhost" or bool(ip_address(name))
    except ValueError:
        return False
