"""Chooses the proxy for a URL."""

from contextlib import suppress
from ipaddress import ip_address, ip_network
from urllib.request import getproxies, proxy_bypass

import httpx2

from konik.api.inputs.hosts import is_loopback


def proxy_for(url: httpx2.URL) -> httpx2.URL | None:
    """Returns the proxy that `http_proxy`, `https_proxy` and `no_proxy` select. Raises ValueError if it is invalid."""
    proxies = getproxies()
    written = proxies.get(url.scheme)
    if written is None or is_loopback(url.host):  # A proxy cannot reach this machine's loopback address.
        return None
    if proxy_bypass(url.host) or proxy_bypass(url.netloc.decode()):  # `no_proxy` may name the port too.
        return None
    # urllib knows no address ranges, by which a pod's `no_proxy` exempts the Kubernetes API.
    for exempt in proxies.get("no", "").split(","):
        with suppress(ValueError):
            if ip_address(url.host) in ip_network(exempt.strip(), strict=False):
                return None
    with suppress(httpx2.InvalidURL):
        proxy = httpx2.URL(written if "://" in written else f"http://{written}")
        if proxy.scheme in ("http", "https") and proxy.host:
            return proxy
    # The value may hold a password.
    raise ValueError(f"{url.scheme}_proxy is not of the form http://HOST:PORT; correct it, or use no_proxy")
