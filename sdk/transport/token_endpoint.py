"""Requests access tokens from an identity provider's token endpoint, with Authlib."""

from http import HTTPStatus
from typing import Any, Final

import grpc
import httpx2
from authlib.oauth2 import OAuth2Client, OAuth2Error

from konik.httpclient.client_secrets import ClientSecret
from konik.httpclient.proxies import proxy_for
from konik.httpclient.responses import error_text, failure_text, retry_after_s
from konik.sdk.errors import TokenError

TIMEOUT_S: Final = 10.0

DEFAULT_LIFETIME_S: Final = 60.0
"""The assumed lifetime of a token that comes without `expires_in`."""

RETRY_AFTER_S_MAX: Final = 60.0

TRANSIENT_STATUSES: Final = (HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_EARLY, HTTPStatus.TOO_MANY_REQUESTS)


class TokenEndpoint:
    """The client credentials grant for one client. Calls block, and must not overlap."""

    def __init__(self, url: str, client_id: str, client_secret: str, scope: str | None, audience: str | None) -> None:
        self._url = url
        self._secret = ClientSecret(client_id, client_secret)
        self._parameters = {name: value for name, value in (("scope", scope), ("audience", audience)) if value}
        self.retry_after_s = 0.0
        """How long the last response asked the client to wait."""

    def fetch(self) -> tuple[str, float]:
        """Returns a new token and its lifetime in seconds.

        Raises:
            TokenError: UNAUTHENTICATED if the request is refused, UNAVAILABLE if a retry may succeed.
        """
        self.retry_after_s = 0.0
        try:
            with self._session() as session:
                client: Any = OAuth2Client(session)
                client.register_compliance_hook("access_token_response", self._on_response)
                token = client.fetch_token(
                    self._url, grant_type="client_credentials", auth=self._secret, **self._parameters
                )
            return str(token["access_token"]), float(token.get("expires_in") or DEFAULT_LIFETIME_S)
        except OAuth2Error as error:  # Some providers report errors with status 200.
            raise self._no_token(str(error), grpc.StatusCode.UNAUTHENTICATED) from None
        except httpx2.RequestError as error:
            message = f"{self._url} cannot be asked for a token: {failure_text(error)}"
        except httpx2.HTTPError, AttributeError, KeyError, TypeError, ValueError:
            message = f"{self._url} does not answer with a token; is it the URL of the provider's token endpoint?"
        raise TokenError(message, grpc.StatusCode.UNAVAILABLE)

    def _session(self) -> httpx2.Client:
        try:
            proxy = proxy_for(httpx2.URL(self._url))
            tls = httpx2.create_ssl_context()
        except (httpx2.InvalidURL, OSError, ValueError) as error:
            raise TokenError(f"{self._url} cannot be asked for a token: {error}", grpc.StatusCode.UNAVAILABLE) from None
        return httpx2.Client(proxy=proxy, verify=tls, trust_env=False, timeout=TIMEOUT_S, follow_redirects=True)

    def _on_response(self, response: httpx2.Response) -> httpx2.Response:
        """Raises for an error response. Authlib's exceptions lack the status, which decides about a retry."""
        if not response.is_error:
            return response
        reason = f"{response.status_code} {error_text(response)}"
        if response.is_server_error or response.status_code in TRANSIENT_STATUSES:
            self.retry_after_s = retry_after_s(response.headers.get("Retry-After"), RETRY_AFTER_S_MAX) or 0.0
            raise self._no_token(reason, grpc.StatusCode.UNAVAILABLE)
        raise self._no_token(reason, grpc.StatusCode.UNAUTHENTICATED)

    def _no_token(self, reason: str, code: grpc.StatusCode) -> TokenError:
        return TokenError(f"{self._url} gives {self._secret.client_id} no token: {reason}", code)
