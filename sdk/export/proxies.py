"""Finds the proxy for a URL. aiohttp's `trust_env` would also send a login from ~/.netrc to the URL's host."""

import netrc
import os
from contextlib import suppress
from urllib.request import getproxies, proxy_bypass

from yarl import URL

from konik.sdk.errors import SettingError


def proxy_for(url: URL) -> URL | None:
    """Returns the proxy that `http_proxy`, `https_proxy` and `no_proxy` select, with its login. Raises SettingError."""
    written = getproxies().get(url.scheme)
    # `no_proxy` can name a host alone, or with its port.
    if written is None or proxy_bypass(url.host or "") or proxy_bypass(f"{url.host_subcomponent}:{url.port}"):
        return None
    with suppress(ValueError):
        proxy = URL(written if "://" in written else f"http://{written}")
        if proxy.scheme in ("http", "https") and proxy.host:
            return _with_login(proxy) if proxy.user is None else proxy
    # The value may hold a password.
    raise SettingError(f"{url.scheme}_proxy is not of the form http://HOST:PORT; correct it, or use no_proxy")


def _with_login(proxy: URL) -> URL:
    """Adds the login of a netrc entry that names the proxy. The `default` entry was not written for it."""
    with suppress(OSError, ValueError, KeyError, netrc.NetrcParseError):
        user, account, password = netrc.netrc(os.environ.get("NETRC")).hosts[proxy.host or ""]
        return proxy.with_user(user or account).with_password(password)
    return proxy
