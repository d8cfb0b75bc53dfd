"""The console as it stands in a node: built from what is there, and nothing comes from elsewhere."""

import hashlib
import runpy
from pathlib import Path

import pytest
from starlette.requests import Request
from starlette.responses import Response

from konik.server.http import console

ROOT = Path(__file__).parents[4]


def test_it_is_built_from_its_sources() -> None:
    files = (path for path in (ROOT / "console" / "src").rglob("*") if path.is_file())
    sources = [*sorted(files, key=str), ROOT / "console" / "package-lock.json"]
    digest = hashlib.sha256(b"".join(file.read_bytes() for file in sources)).hexdigest()
    built = (ROOT / "server" / "assets" / "console.js").read_text()
    assert built.startswith(f"/* {digest} */"), "`make console` builds it anew"


def test_its_types_are_those_of_the_api() -> None:
    written = runpy.run_path(str(ROOT / "scripts" / "console_contract.py"))
    assert written["FILE"].read_text() == written["contract"](), "`make console` writes them anew"


@pytest.mark.asyncio
async def test_a_browser_may_load_nothing_from_elsewhere() -> None:
    pages = {route.path: await route.endpoint(Request({"type": "http", "headers": []})) for route in console.routes()}
    fonts = {f"/{font.name}" for font in (ROOT / "server" / "assets").glob("*.woff2")}
    assert pages.keys() == {"/", "/console.js", "/console.css", *fonts}
    for page in pages.values():
        assert isinstance(page, Response)
        policy = page.headers["content-security-policy"]
        assert policy.startswith("default-src 'none'") and "unsafe" not in policy and "http" not in policy
