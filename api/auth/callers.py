"""Reads a call's tenant, principal, request id and options from its metadata."""

from typing import NamedTuple

from konik.api.auth.listener import Listener
from konik.api.responses import RpcContext
from konik.statemachine.entry import ClientId
from konik.statemachine.rejection import invalid
from konik.statemachine.security.access import DEFAULT_TENANT

TENANT = "tenantid"
REQUEST_ID = "konik-request-id"
REQUEST_TIME = "konik-request-time"
READ = "konik-read"
ORDER = "konik-order"
TIME = "konik-time"
LEADER = "konik-leader"
TIMING = "server-timing"

REQUEST_ID_LENGTH_MAX = 128


class Caller(NamedTuple):
    """The origin of a call. The listener has authenticated the principal; the other fields come from the metadata."""

    tenant: str
    principal: str
    client_id: ClientId | None
    stale: bool
    last_first: bool


async def caller(context: RpcContext, listener: Listener) -> Caller:
    """Authenticates a call and reads its metadata. If a key is repeated, its last value counts.

    Raises Rejection: UNAUTHENTICATED without valid credentials, and INVALID_ARGUMENT for an invalid header.
    """
    principal = await listener.identify(context)
    metadata = context.invocation_metadata() or ()
    given = {key.lower(): value for key, value in metadata if isinstance(value, str)}
    tenant = given.get(TENANT, DEFAULT_TENANT).strip()
    stale, last_first = _is_set(given, READ, "stale"), _is_set(given, ORDER, "last-first")
    return Caller(tenant, principal, _client_id(given), stale, last_first)


def _is_set(given: dict[str, str], header: str, option: str) -> bool:
    """Returns whether the header has this value. Other values select the default: released clients may send them."""
    return given.get(header, "").strip().lower() == option


def _client_id(given: dict[str, str]) -> ClientId | None:
    text, created = given.get(REQUEST_ID), given.get(REQUEST_TIME)
    if text is None:
        return None
    if not text or len(text) > REQUEST_ID_LENGTH_MAX:
        raise invalid(f"{REQUEST_ID} must have 1 to {REQUEST_ID_LENGTH_MAX} characters")
    if created is None or not created.isdecimal() or len(created) > 15:
        raise invalid(f"{REQUEST_ID} needs {REQUEST_TIME}: milliseconds of cluster time, as {TIME} of an answer says")
    return ClientId(text, int(created))
