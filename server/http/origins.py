"""Recognises requests that a page of another site makes a browser send.

A browser adds its client certificate to such requests, and they reach ports that only listen on the loopback interface.
"""

import re
from collections.abc import Mapping
from ipaddress import ip_address
from typing import Final, NamedTuple
from urllib.parse import urlsplit

from starlette.middleware.cors import CORSMiddleware
from starlette.routing import BaseRoute, Mount, Router

DEFAULT_PORTS = {"http": ":80", "https": ":443"}


class Origins(NamedTuple):
    """The pages that may call the API of one port, besides its own."""

    allowed: tuple[str, ...] = ()
    is_local_only: bool = False
    """The port trusts every local caller. It refuses host names, so that no page reaches it through DNS rebinding."""

    def refusal(self, headers: Mapping[str, str]) -> str | None:
        if is_cross_origin(headers) and headers.get("origin") not in self.allowed:
            return "pages of other sites may not call this API"
        if self.is_local_only and not is_address(headers.get("host", "")):
            return "call this port by its address, or as localhost"
        return None

    def shared(self, routes: list[BaseRoute]) -> list[BaseRoute]:
        """Adds CORS to the routes. The result matches every path, so it must come last."""
        if not self.allowed:
            return routes
        application = CORSMiddleware(
            Router(routes),
            allow_origins=self.allowed,
            allow_methods=("GET", "POST"),
            allow_headers=("*",),
            allow_credentials=True,  # A client certificate counts as one.
            expose_headers=("location", "retry-after", "content-disposition", "content-range", "accept-ranges", "etag"),
        )
        return [Mount("", application)]


SAME_ORIGIN: Final = Origins()


def is_cross_origin(headers: Mapping[str, str]) -> bool:
    """Whether a browser sent the request for a page of another origin. Proxies may have rewritten `Host`.

    Browsers send `Sec-Fetch-Site` over HTTPS and to localhost, and pages cannot set it. Otherwise the origin must be
    the host that the browser called. A page of another origin cannot forge the forwarding headers either: that needs
    a CORS preflight, which is granted only to an allowed origin.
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
