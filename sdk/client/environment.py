"""Reads a client's settings from the environment variables that LittleHorse's clients use.

`LHC_API_HOST` and `LHC_API_PORT` name a server, and `LHC_TENANT_ID` names the tenant. `LHC_API_PROTOCOL=TLS` enables
TLS. `LHC_CA_CERT` is then the trusted CA, and `LHC_CLIENT_CERT` and `LHC_CLIENT_KEY` are the client certificate and its
key. With `LHC_OAUTH_CLIENT_ID`, `LHC_OAUTH_CLIENT_SECRET` and `LHC_OAUTH_ACCESS_TOKEN_URL`, each call carries a token.

Konik adds these variables:

* `KONIK_SERVERS`: several servers, `host:port,host:port`.
* `KONIK_CERTIFICATES`: the directory that `konik certs client` writes, instead of the protocol and its files.
* `KONIK_TOKEN`: an access token. `KONIK_TOKEN_FILE`: a file that holds one and may be replaced at any time.
* `KONIK_OAUTH_SCOPE` and `KONIK_OAUTH_AUDIENCE`: the scopes and the audience to request with the client's secret.
"""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import TypedDict

import grpc

from konik.sdk.errors import SettingError
from konik.sdk.transport.channels import address_of
from konik.sdk.transport.credentials import FileCredentials
from konik.sdk.transport.tokens import ClientCredentials, Token, TokenFile

SERVERS, CERTIFICATES, TOKEN = "KONIK_SERVERS", "KONIK_CERTIFICATES", "KONIK_TOKEN"
TOKEN_FILE, SCOPE, AUDIENCE = "KONIK_TOKEN_FILE", "KONIK_OAUTH_SCOPE", "KONIK_OAUTH_AUDIENCE"

PROTOCOL, PLAINTEXT, TLS = "LHC_API_PROTOCOL", "PLAINTEXT", "TLS"
CA_CERTIFICATE, CERTIFICATE, KEY = "LHC_CA_CERT", "LHC_CLIENT_CERT", "LHC_CLIENT_KEY"
OAUTH = ("LHC_OAUTH_ACCESS_TOKEN_URL", "LHC_OAUTH_CLIENT_ID", "LHC_OAUTH_CLIENT_SECRET")


class Settings(TypedDict):
    """Keyword arguments for `Client`."""

    servers: str
    tenant: str | None
    credentials: grpc.ChannelCredentials | None
    token: Token | None


def from_environment(variables: Mapping[str, str] = os.environ) -> Settings:
    """Returns a client's settings from environment variables: `Client(**from_environment())`.

    It reads the variables of LittleHorse's clients, such as `LHC_API_HOST` and `LHC_CA_CERT`, and Konik's own, such as
    `KONIK_SERVERS`. Raises SettingError if they conflict, and OSError if a file cannot be read. A client with these
    settings reloads its certificates when their files change.
    """
    given = {name: value.strip() for name, value in variables.items() if value.strip()}  # a file may have left a CR
    if directory := given.get(CERTIFICATES):
        given |= _in_directory(Path(directory).expanduser())
    server = address_of(given.get("LHC_API_HOST", "localhost"), given.get("LHC_API_PORT", "2023"))
    protocol = given.get(PROTOCOL, PLAINTEXT).upper()
    if protocol not in (PLAINTEXT, TLS):
        raise SettingError(f"{PROTOCOL} is {protocol}; it must be {PLAINTEXT} or {TLS}")
    return Settings(
        servers=given.get(SERVERS, server),
        tenant=given.get("LHC_TENANT_ID"),
        credentials=_credentials(given) if protocol == TLS else None,
        token=_token(given, encrypted=protocol == TLS),
    )


def _in_directory(directory: Path) -> dict[str, str]:
    """Returns the variables that are equivalent to a certificate directory."""
    found = {PROTOCOL: TLS, CA_CERTIFICATE: str(directory / "ca.pem")}
    if (certificate := directory / "certificate.pem").exists():
        found |= {CERTIFICATE: str(certificate), KEY: str(directory / "key.pem")}
    return found


def _credentials(given: Mapping[str, str]) -> grpc.ChannelCredentials:
    _require_all(given, (CERTIFICATE, KEY))
    return FileCredentials(given.get(CA_CERTIFICATE), given.get(CERTIFICATE), given.get(KEY))


def _token(given: Mapping[str, str], *, encrypted: bool) -> Token | None:
    found: Token | None = given.get(TOKEN)
    if found is None and TOKEN_FILE in given:
        found = TokenFile(given[TOKEN_FILE])
    if found is None and _require_all(given, OAUTH):
        url, client_id, secret = (given[name] for name in OAUTH)
        found = ClientCredentials(url, client_id, secret, scope=given.get(SCOPE), audience=given.get(AUDIENCE))
    if found is not None and not encrypted:
        raise SettingError(f"a token needs {PROTOCOL}={TLS}: without encryption it can be stolen")
    return found


def _require_all(given: Mapping[str, str], names: tuple[str, ...]) -> bool:
    """Whether all these variables are set. Raises SettingError if only some are."""
    missing = [name for name in names if name not in given]
    if 0 < len(missing) < len(names):
        present = next(name for name in names if name in given)
        raise SettingError(f"{' and '.join(missing)} must be set, too, since {present} is")
    return not missing
