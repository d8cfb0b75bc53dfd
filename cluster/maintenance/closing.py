"""Closes a new cluster, whose initial state makes `anonymous` an admin, and reports on the admins of a cluster.

The leader puts two ordinary PutPrincipal commands into the first entry that has a time. No caller is served before that
entry, and every version of the state machine can apply it.
"""

from itertools import islice
from typing import Final, cast

from konik.api.pb.credentials_pb2 import ANY_CREDENTIAL, CredentialKind
from konik.api.pb.security_pb2 import ACL_ALL_RESOURCES, ALL_ACTIONS, Principal, PutPrincipalRequest
from konik.cluster.config import Config
from konik.statemachine import version
from konik.statemachine.commands.security import admins
from konik.statemachine.security.access import ANONYMOUS, is_admin
from konik.statemachine.storage.tables import PRINCIPALS, principal_key
from konik.statemachine.storage.transaction import View

ADMINS_MAX: Final = 100
"""How many admins a status reads."""


def founding_problem(config: Config) -> str | None:
    """Returns why a node with these settings must not found a cluster, and what to do. None if it may."""
    if not config.must_be_closed:
        return None
    if config.administrator is None:
        return (
            'every caller would be an admin of the new cluster. Set `administrator = "NAME"` on all nodes, with the '
            "name in your certificate or token, or set `allow_anonymous = true` if the network is trusted"
        )
    if _credential(config) not in config.credentials:
        return (
            f"no listener accepts the {config.administrator_credential} of the administrator {config.administrator}, "
            "so nobody could use the new cluster. Add a listener with `client_ca` or `oauth`, or set "
            "`administrator_credential` to certificate, login or service"
        )
    return None


def closing_requests(config: Config) -> list[PutPrincipalRequest]:
    """Returns the commands that close a new cluster. There are none if it starts open."""
    if config.administrator is None:
        return []
    administrator = PutPrincipalRequest(id=config.administrator, credential=_credential(config))
    administrator.global_acls.acls.add(resources=[ACL_ALL_RESOURCES], allowed_actions=[ALL_ACTIONS])
    return [administrator, PutPrincipalRequest(id=ANONYMOUS, overwrite=True)]


def _credential(config: Config) -> CredentialKind:
    return cast(CredentialKind, CredentialKind.Value(config.administrator_credential.upper()))


def is_open_by_mistake(config: Config, state: View) -> bool:
    return config.must_be_closed and _is_open(state)


def unbound_admins(config: Config, state: View) -> list[str]:
    """Returns the admins whose name a caller with another kind of credential could have."""
    if len(config.credentials) < 2 or not version.BOUND_PRINCIPALS.is_active(state) or _is_open(state):
        return []
    names = list(islice(admins(state.scan), ADMINS_MAX))
    return [name for name in names if _principal(state, name).credential == ANY_CREDENTIAL]


def _is_open(state: View) -> bool:
    return is_admin(_principal(state, ANONYMOUS))


def _principal(state: View, name: str) -> Principal:
    """Returns an empty Principal before the first entry."""
    return PRINCIPALS.parse(state.get(principal_key(name)) or b"")
