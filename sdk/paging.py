"""Reads all pages of a search or a list."""

from collections.abc import AsyncIterator
from typing import TYPE_CHECKING, Any, TypeVar

from google.protobuf.message import Message

if TYPE_CHECKING:
    from konik.sdk.transport.interfaces import ApiClient

Page = TypeVar("Page", bound=Message)


async def pages(client: "ApiClient", method: str, request: Any, page_type: type[Page]) -> AsyncIterator[Page]:
    """Yields each page. It starts at the first one, and overwrites `request.bookmark`."""
    request.ClearField("bookmark")
    while True:
        page: Any = await client.call(method, request, page_type)
        yield page
        if not page.HasField("bookmark"):
            return
        request.bookmark = page.bookmark


async def every_page(client: "ApiClient", method: str, request: Any, page_type: type[Any]) -> list[Any]:
    """Returns the results of all `pages`."""
    return [result async for page in pages(client, method, request, page_type) for result in page.results]
