"""The console's login: the OAuth authorization code flow with PKCE (RFC 7636).

The identity provider redirects the browser back with a code. The node exchanges the code and the browser's verifier for
a token, so that the console sends requests only to the node that serves it. It renews and revokes the login in the same
way, and keeps nothing, so any node can serve the next request.
"""

from typing import Any

from pydantic import BaseModel, TypeAdapter, ValidationError
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from konik.cluster.config import OAuth
from konik.server.auth.provider import Provider, ProviderFailed, RequestRefused
from konik.server.http import bodies
from konik.server.http.calls import HTTP_STATUS, CallRefused

PATH = "/login"
LOGOUT_PATH = "/logout"

CALLBACK_BYTES_MAX = 16 << 10

METADATA = ("issuer", "authorization_response_iss_parameter_supported", "end_session_endpoint")
"""What the console needs of the discovery document, to validate the authorization response (RFC 9207) and log out."""

SESSION_FIELDS = ("refresh_token", "id_token", "expires_in")
"""What the console gets besides the access token, if the provider gives it."""


class Callback(BaseModel):
    """The data that the browser has after the provider's redirect."""

    code: str
    verifier: str
    address: str


class OpenLogin(BaseModel):
    """A login that is to be renewed or ended."""

    refresh_token: str


_GRANT = TypeAdapter[Callback | OpenLogin](Callback | OpenLogin)


class Login:
    """The login endpoints of one listener."""

    def __init__(self, settings: OAuth) -> None:
        assert settings.login_client is not None
        self._settings, self._client, self._provider = settings, settings.login_client, Provider(settings)

    def routes(self) -> list[Route]:
        """Returns the Starlette routes."""
        return [
            Route(PATH, self._start),
            Route(PATH, self._finish, methods=["POST"]),
            Route(LOGOUT_PATH, self._end, methods=["POST"]),
        ]

    async def _start(self, _: Request) -> Response:
        """Tells the console how to build the authorization request."""
        try:
            url = await self._provider.endpoint("authorization_endpoint")
        except ProviderFailed as failure:
            return _refusal(503, str(failure))
        return _answer(
            {
                "url": url,
                "client": self._client,
                "scope": self._settings.login_scope,
                "parameters": self._settings.login_parameters,
                "metadata": {name: value for name, value in self._provider.metadata.items() if name in METADATA},
            }
        )

    async def _finish(self, request: Request) -> Response:
        """Exchanges an authorization code or a refresh token. 401 ends the login, and 503 means to try again."""
        try:
            grant = _GRANT.validate_json(await bodies.read(request, CALLBACK_BYTES_MAX))
        except CallRefused as refused:
            return _unread(refused)
        except ValidationError:
            return _refusal(400, "the request needs the fields code, verifier and address, or refresh_token")
        try:
            if isinstance(grant, OpenLogin):
                answer = await self._provider.refresh(self._client, grant.refresh_token)
            else:
                answer = await self._provider.exchange(self._client, grant.code, grant.verifier, grant.address)
        except ProviderFailed as failure:
            can_retry = isinstance(grant, OpenLogin) and not isinstance(failure, RequestRefused)
            return _refusal(503 if can_retry else 401, str(failure))
        if not isinstance(token := answer.get("access_token"), str):
            return _refusal(401, "the identity provider returned no access token")
        return _answer({"token": token} | {name: answer[name] for name in SESSION_FIELDS if name in answer})

    async def _end(self, request: Request) -> Response:
        """Revokes a refresh token, which can outlive the provider's session. The browser then ends that session."""
        try:
            session = OpenLogin.model_validate_json(await bodies.read(request, CALLBACK_BYTES_MAX))
            await self._provider.revoke(self._client, session.refresh_token)
        except CallRefused as refused:
            return _unread(refused)
        except ValidationError:
            return _refusal(400, "the request needs the field refresh_token")
        except ProviderFailed as failure:
            return _refusal(503, str(failure))
        return _answer({})


def _unread(refused: CallRefused) -> Response:
    return _refusal(refused.status or HTTP_STATUS[refused.code], refused.message)


def _refusal(status: int, message: str) -> Response:
    return _answer({"message": message}, status)


def _answer(content: dict[str, Any], status: int = 200) -> Response:
    return JSONResponse(content, status, {"cache-control": "no-store"})
