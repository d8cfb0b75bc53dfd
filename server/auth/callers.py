"""Identifies the caller: its principal from the listener, and its tenant, request id and options from the metadata."""

from collections.abc import Awaitable, Callable, Iterable
from functools import lru_cache
from ssl import DER_cert_to_PEM_cert, SSLObject
from typing import Any, NamedTuple

from cryptography import x509

from konik.cluster.config.address import Address
from konik.server.responses import RpcContext
from konik.statemachine.entry import ClientId
from konik.statemachine.limits import GROUP_CHARACTERS_MAX, PRINCIPAL_ID_CHARACTERS_MAX
from konik.statemachine.rejection import Code, Rejection, invalid
from konik.statemachine.security.access import ANONYMOUS, DEFAULT_TENANT
from konik.statemachine.security.identity import group_name

Identify = Callable[[RpcContext], Awaitable[str]]
"""Returns the caller's packed `CallerIdentity`, or raises UNAUTHENTICATED."""

COMMON_NAME, SUBJECT, PEM = "x509_common_name", "x509_subject", "x509_pem_cert"

ZERO = rb"\00"
"""A NUL byte as a subject escapes it. gRPC truncates the common name there, to a name that the CA never signed."""

TENANT = "tenantid"
REQUEST_ID = "konik-request-id"
REQUEST_TIME = "konik-request-time"
READ = "konik-read"
ORDER = "konik-order"
TIME = "konik-time"
LEADER = "konik-leader"
PARTITIONS = "konik-partitions"
RUN_ID = "konik-run-id"
RANDOM_RUN_IDS = "konik-random-run-ids"
TIMING = "server-timing"

REQUEST_ID_LENGTH_MAX = 128


async def as_anonymous(context: RpcContext) -> str:
    """Identifies every caller as `anonymous`, on a listener without authentication."""
    del context
    return ANONYMOUS


async def by_certificate(context: RpcContext, on_use: Callable[[str, bytes], None] = lambda *_: None) -> str:
    """Names the principal after the client's certificate, which the TLS layer has verified.

    The name is the most significant common name. Without one it is the first DNS name among the subject alternative
    names, or else the first email address. A URI does not count, because a principal's name cannot contain slashes.
    `on_use` gets the principal and its certificate as PEM.
    """
    shown = context.auth_context()
    if any(ZERO in subject for subject in shown.get(SUBJECT, ())):
        raise Rejection(Code.UNAUTHENTICATED, "Invalid certificate: there is a zero in its subject")
    try:
        name = next((name.decode() for name in shown.get(COMMON_NAME, ()) if name), None)
        name = name or next((_alternative_name(pem) for pem in shown.get(PEM, ())), None)
    except ValueError:
        raise Rejection(Code.UNAUTHENTICATED, "Invalid certificate") from None
    if not name:
        raise Rejection(
            Code.UNAUTHENTICATED,
            "Invalid certificate: it names no principal. Issue one with a common name (CN), or with a DNS name or an "
            "email address as a subject alternative name",
        )
    principal = validated_name(name)
    for pem in shown.get(PEM, ()):
        on_use(principal, pem)
    return principal


@lru_cache(maxsize=1024)
def _alternative_name(pem: bytes) -> str | None:
    """Parses the certificate, because gRPC's own list of the names cuts each one off at a zero byte."""
    extensions = x509.load_pem_x509_certificate(pem).extensions
    try:
        names = extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return None
    kinds = (x509.DNSName, x509.RFC822Name)
    return next((name for kind in kinds for name in names.get_values_for_type(kind)), None)


def auth_context_of(connection: SSLObject | None) -> dict[str, list[bytes]]:
    """Describes the client's certificate on an HTTP connection in the form of gRPC's `auth_context`."""
    if connection is None or (der := connection.getpeercert(binary_form=True)) is None:
        return {}
    subject: Any = (connection.getpeercert() or {}).get("subject", ())
    names = [value.encode() for part in subject for key, value in part if key == "commonName"]
    return {COMMON_NAME: names, PEM: [DER_cert_to_PEM_cert(der).encode()]}


def validated_name(name: str) -> str:
    """Returns the name if it is short and printable, and raises UNAUTHENTICATED otherwise.

    The name is sent with each command, stored, and shown on terminals.
    """
    if len(name) > PRINCIPAL_ID_CHARACTERS_MAX or not name.isprintable():
        raise Rejection(
            Code.UNAUTHENTICATED,
            f"Invalid name {name[:40]!a}: a principal's has {PRINCIPAL_ID_CHARACTERS_MAX} printable characters at most",
        )
    return name


def usable_groups(names: Iterable[str]) -> tuple[str, ...]:
    """Normalises the names. A group only adds permissions, so it is safe to drop one that is long or unprintable."""
    groups = set(map(group_name, names))
    return tuple(sorted(each for each in groups if 0 < len(each) <= GROUP_CHARACTERS_MAX and each.isprintable()))


class Listener(NamedTuple):
    """One port of this node for clients."""

    identify: Identify = as_anonymous
    address: Address | None = None
    """The listener's address, or None if it is the listener that the member list names."""
    leader_rank: int = 0
    """See `Config.leader_rank`."""

    def address_of(self, member: str) -> str | None:
        """Returns the address of this listener on another member: that member's host, with this listener's port.

        Returns None for a loopback listener, whose clients cannot reach other nodes.
        """
        if self.address is None:
            return member
        return None if self.address.is_loopback else str(Address.parse(member)._replace(port=self.address.port))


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
    given = headers_of(context)
    stale, last_first = _is_set(given, READ, "stale"), _is_set(given, ORDER, "last-first")
    return Caller(_tenant(given), principal, _client_id(given), stale, last_first)


def tenant_of(context: RpcContext) -> str:
    """Returns the tenant that a call names, without authenticating it."""
    return _tenant(headers_of(context))


def headers_of(context: RpcContext) -> dict[str, str]:
    return {key.lower(): value for key, value in context.invocation_metadata() or () if isinstance(value, str)}


def _tenant(given: dict[str, str]) -> str:
    return given.get(TENANT, DEFAULT_TENANT).strip()


def _is_set(given: dict[str, str], header: str, option: str) -> bool:
    """Returns whether the header has this value. Other values select the default: released clients may send them."""
    return given.get(header, "").strip().lower() == option


def _client_id(given: dict[str, str]) -> ClientId | None:
    text, created = given.get(REQUEST_ID), given.get(REQUEST_TIME)
    if text is None:
        return None
    if not text or len(text) > REQUEST_ID_LENGTH_MAX:
        raise invalid(f"{REQUEST_ID} must have 1 to {REQUEST_ID_LENGTH_MAX} characters")
    # Fifteen digits of milliseconds last for thirty thousand years, and always fit a 64-bit field.
    if created is None or not created.isdecimal() or len(created) > 15:
        raise invalid(f"{REQUEST_ID} needs {REQUEST_TIME}: milliseconds of cluster time, as {TIME} of an answer says")
    return ClientId(text, int(created))
