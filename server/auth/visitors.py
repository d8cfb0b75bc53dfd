"""Lets a caller of `konik dev` choose a user and groups, to try forms without an identity provider.

Nothing is verified. No setting, flag or variable turns this on: only the code with which `konik dev` starts its nodes.
"""

from typing import Final
from urllib.parse import unquote

from starlette.responses import JSONResponse
from starlette.routing import Route

from konik.server.auth.callers import headers_of, usable_groups, validated_name
from konik.server.responses import RpcContext
from konik.statemachine.security.access import ANONYMOUS
from konik.statemachine.security.identity import CallerIdentity

USER: Final = "konik-user"
GROUPS: Final = "konik-groups"
"""Names are percent-encoded, and groups are separated by commas."""

LOGIN: Final = Route("/login", JSONResponse({"visitors": True}, headers={"cache-control": "no-store"}), methods=["GET"])
"""Tells the console to offer the choice."""

are_allowed = False


async def identify(context: RpcContext) -> str:
    """Returns the packed identity that the headers name, or `anonymous`."""
    given = headers_of(context)
    if not (name := unquote(given.get(USER, "")).strip()):
        return ANONYMOUS
    groups = usable_groups(unquote(each).strip() for each in given.get(GROUPS, "").split(","))
    return CallerIdentity(validated_name(name), groups, is_login=True, is_visitor=True).pack()
