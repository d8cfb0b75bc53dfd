"""Reads the verified body of a delivery off the event loop.

A parser keeps the GIL while it skips a part, so a thread serves only the bodies that are stored whole. A larger one is
read by a child process, which has a low priority and a limit on its memory.
"""

import asyncio
import os
import re
import resource
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from hashlib import sha256
from typing import IO, Final
from urllib.parse import unquote_to_bytes

from konik.api.pb.webhooks_pb2 import DeliverWebhookRequest, WebhookDef
from konik.api.programs import webhook_bodies

CHILD_BYTES_MAX: Final = 256 << 20
CHILD_SECONDS_MAX: Final = 60
NICENESS: Final = 5

_FORM_FIELD: Final = b"payload="
_FORM_PIECE: Final = re.compile(rb".{1,65536}[^%]*", re.DOTALL)
"""It does not end within an escape. Decoding a whole body at once would take 20 times its size in memory."""

_THREAD: Final = ThreadPoolExecutor(1, "webhook")
_CHILD: Final = ThreadPoolExecutor(1, "webhook-child")
"""Its thread waits for the child, so there is one at a time."""


async def read_whole(webhook: WebhookDef, body: bytes, github_event: str) -> DeliverWebhookRequest | None:
    """Returns a request with `body`, and with `id` if the JSON has it. None means that no route wants the delivery."""
    return await asyncio.get_running_loop().run_in_executor(_THREAD, _whole, webhook, body, github_event)


async def read_excerpt(webhook: WebhookDef, body: IO[bytes], github_event: str) -> DeliverWebhookRequest | None:
    """Like `read_whole`, for a large body and a webhook with its selections."""
    return await asyncio.get_running_loop().run_in_executor(_CHILD, _in_child, webhook, body, github_event)


def _whole(webhook: WebhookDef, body: bytes, github_event: str) -> DeliverWebhookRequest | None:
    body = _json_in(webhook, body)
    if not webhook_bodies.is_wanted(webhook.routes, body, github_event):
        return None
    return DeliverWebhookRequest(id=_id_in(webhook, body), body=body)


def _in_child(webhook: WebhookDef, body: IO[bytes], github_event: str) -> DeliverWebhookRequest | None:
    child = subprocess.run(
        [sys.executable, "-P", "-m", __name__, str(body.fileno()), github_event],
        input=webhook.SerializeToString(),
        stdout=subprocess.PIPE,
        pass_fds=[body.fileno()],
        timeout=CHILD_SECONDS_MAX,
        check=True,
    )
    return DeliverWebhookRequest.FromString(child.stdout) if child.stdout else None


def _json_in(webhook: WebhookDef, body: bytes) -> bytes:
    """GitHub can send a form. The signature covers the field's name, and not the content type."""
    if webhook.signature != "github" or not body.startswith(_FORM_FIELD):
        return body
    pieces = _FORM_PIECE.finditer(body, len(_FORM_FIELD))
    return b"".join(unquote_to_bytes(piece[0].replace(b"+", b" ")) for piece in pieces)


def _id_in(webhook: WebhookDef, body: bytes) -> str:
    """The bodies of the retries of Stripe's event can differ."""
    id = webhook_bodies.string_at(body, "id") if webhook.signature == "stripe" else None
    return "" if id is None else sha256(id.encode()).hexdigest()


def _main(descriptor: str, github_event: str) -> None:
    os.nice(NICENESS)
    if sys.platform == "linux":  # macOS refuses the limit.
        resource.setrlimit(resource.RLIMIT_DATA, (CHILD_BYTES_MAX, CHILD_BYTES_MAX))
    webhook = WebhookDef.FromString(sys.stdin.buffer.read())
    with open(int(descriptor), "rb") as file:
        body = _json_in(webhook, file.read())
    if (request := webhook_bodies.excerpt_of(webhook, body, github_event)) is not None:
        request.id = _id_in(webhook, body)
        sys.stdout.buffer.write(request.SerializeToString())


if __name__ == "__main__":
    _main(*sys.argv[1:])
