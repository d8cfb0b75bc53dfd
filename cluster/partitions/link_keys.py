"""Gives a node's public listener the key of guests' links. It is an operation, so no RPC reaches it."""

from typing import Final

from konik.cluster.replica.services import Services
from konik.statemachine.entry import Result, ok, refused
from konik.statemachine.meta import guest_links, signatures
from konik.statemachine.rejection import Code

OPERATION: Final = "guest link key"


async def on_read(services: Services, _: bytes) -> Result:
    """Needs no leader, because the key never changes."""
    if not (secret := signatures.secret(services.machine.view)):
        return refused(Code.UNAVAILABLE, "this node is still starting. Try again")
    return ok(guest_links.key_from(secret))
