"""Authenticates a confidential OAuth client at its identity provider."""

from collections.abc import Generator
from http import HTTPStatus
from typing import override
from urllib.parse import quote_plus

import httpx2

from konik.httpclient.responses import json_object


class ClientSecret(httpx2.Auth):
    """HTTP Basic authentication in the spelling that the provider accepts.

    RFC 6749 requires form-encoded credentials, but some providers do not decode them. The spelling that worked last is
    tried first.
    """

    requires_response_body = True

    def __init__(self, client_id: str, secret: str) -> None:
        self.client_id = client_id
        self.secret = secret
        self._is_encoded = True

    @override
    def auth_flow(self, request: httpx2.Request) -> Generator[httpx2.Request, httpx2.Response]:
        plain = self.client_id, self.secret
        encoded = quote_plus(self.client_id), quote_plus(self.secret)
        for credentials in dict.fromkeys((encoded, plain) if self._is_encoded else (plain, encoded)):
            response = yield next(httpx2.BasicAuth(*credentials).auth_flow(request))
            if response.is_success:
                self._is_encoded = credentials == encoded
            if not rejects_client(response):
                return


def rejects_client(response: httpx2.Response) -> bool:
    """Whether the provider has rejected the client's id or secret. RFC 6749 also allows status 400 for that."""
    if response.status_code == HTTPStatus.BAD_REQUEST:
        return (json_object(response) or {}).get("error") == "invalid_client"
    return response.status_code in (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN)
