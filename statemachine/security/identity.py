"""What a listener has authenticated: a caller's name, its groups, and its kind of credential.

Calls and commands carry it packed in their `principal`, so links, frames and entries keep their formats. A bare name is
its own packed form. Listeners accept only printable names, so no name can contain a separator.
"""

from typing import Final, NamedTuple

from konik.api.pb.credentials_pb2 import ANY_CREDENTIAL, CERTIFICATE, LOGIN, SERVICE, CredentialKind

ANONYMOUS: Final = "anonymous"

GROUP_PREFIX: Final = "/"
"""Starts the id of the Principal that holds a group's ACLs. No other Principal's id has a slash."""

_SEPARATOR: Final = "\x1f"
_GROUPS, _LOGIN, _VISITOR, _ANY_CASE, _SERVICE = "g", "l", "v", "c", "s"
_GUEST: Final = "u"
_WEBHOOK: Final = "w"


class CallerIdentity(NamedTuple):
    """An authenticated caller."""

    name: str
    groups: tuple[str, ...] | None = None
    """None if the listener has no `groups_claim`. Only then can the caller fall back to `anonymous`."""
    is_login: bool = False
    """Whether the caller has a user's token, and not a service's token or a certificate."""
    is_visitor: bool = False
    """Whether it is a user of `konik dev`, who is a reviewer and a requester without an ACL."""
    ignores_case: bool = False
    """Whether its name in any letter case is this caller."""
    is_service: bool = False
    """Whether the caller has a service's token."""
    is_guest: bool = False
    """Whether the caller has the link to one form."""
    is_webhook: bool = False
    """Whether the request has the signature of one webhook."""

    @property
    def is_public(self) -> bool:
        """Whether the public listener has admitted the caller. It has no Principal, and is never `anonymous`."""
        return self.is_guest or self.is_webhook

    @property
    def credential(self) -> CredentialKind:
        """Only a certificate gives a name without a token."""
        if self.is_login:
            return LOGIN
        if self.is_service:
            return SERVICE
        return ANY_CREDENTIAL if self.name == ANONYMOUS else CERTIFICATE

    def pack(self) -> str:
        flags = _GROUPS * (self.groups is not None) + _LOGIN * self.is_login + _VISITOR * self.is_visitor
        flags += _ANY_CASE * self.ignores_case + _SERVICE * self.is_service
        flags += _GUEST * self.is_guest + _WEBHOOK * self.is_webhook
        return _SEPARATOR.join((self.name, flags, *(self.groups or ()))) if flags else self.name

    def is_in(self, group: str) -> bool:
        return group_name(group) in (self.groups or ())


def is_bare(packed: str) -> bool:
    """Whether a packed identity is only a name, which is all that releases before 0.6.0 can read."""
    return _SEPARATOR not in packed


def unpack(packed: str) -> CallerIdentity:
    if is_bare(packed):
        return CallerIdentity(packed)
    name, flags, *groups = packed.split(_SEPARATOR)
    known = tuple(groups) if _GROUPS in flags else None
    return CallerIdentity(
        name,
        known,
        is_login=_LOGIN in flags,
        is_visitor=_VISITOR in flags,
        ignores_case=_ANY_CASE in flags,
        is_service=_SERVICE in flags,
        is_guest=_GUEST in flags,
        is_webhook=_WEBHOOK in flags,
    )


def name_in(packed: str) -> str:
    return packed.partition(_SEPARATOR)[0]


def group_name(text: str) -> str:
    """Drops one leading slash, because some providers give a group's path."""
    return text.removeprefix(GROUP_PREFIX)


def is_group(principal_id: str) -> bool:
    return principal_id.startswith(GROUP_PREFIX)
