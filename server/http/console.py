"""Serves the console, a web page that calls the API on the same port.

Its source is in `console/`. The built files are in `server/assets/`, so installing Konik needs no JavaScript tools.
"""

from importlib.resources import files

from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from konik.server.http.resources import Resource

KINDS = {
    "index.html": "text/html",
    "console.js": "text/javascript",
    "console.css": "text/css",
    "inter-latin-wght-normal.woff2": "font/woff2",
    "jetbrains-mono-latin-wght-normal.woff2": "font/woff2",
}

HEADERS = {
    # The page loads nothing from other origins, sends nothing to them, and cannot run stored user data as a script.
    "content-security-policy": "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
    "font-src 'self'; img-src data: blob:; frame-src blob:; object-src blob:; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    "x-content-type-options": "nosniff",
    "referrer-policy": "no-referrer",
}


def routes() -> list[Route]:
    """Returns the routes of the console's files."""
    folder = files("konik.server") / "assets"
    return [_file(name, Resource((folder / name).read_bytes(), kind)) for name, kind in KINDS.items()]


def _file(name: str, resource: Resource) -> Route:
    async def show(request: Request) -> Response:
        return await resource.response(request, HEADERS)

    return Route("/" if name == "index.html" else f"/{name}", show)
