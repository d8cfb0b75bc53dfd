"""The servers that are compared: a new Konik cluster for each sample, with its identity provider, or a LittleHorse."""

import asyncio
import json
import re
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from enum import StrEnum
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import jwt
import psutil
from cryptography.hazmat.primitives.asymmetric import rsa
from jwt.algorithms import RSAAlgorithm

from konik.api.pb.security_pb2 import Principal
from konik.bench import machine
from konik.bench.cluster import ADMIN, START_MAX_S, ClusterNotWhole, free_ports, start_konik, whole
from konik.sdk.client.async_client import Client
from konik.sdk.client.environment import CERTIFICATES, from_environment
from konik.sdk.errors import KonikError, SettingError

NODES = ("node-1", "node-2", "node-3")
PEER_PORT_OFFSET = 1000
CHECKPOINT_COMMANDS = 5_000
"""A quarter of the default, so that a sample of a few seconds includes the cost of checkpoints."""

ANONYMOUS: Mapping[str, Any] = {"credentials": None, "token": None}

AUDIENCE = "konik"
ALGORITHM, KEY_ID = "RS256", "bench"
TOKEN_LIFETIME_S = 3600


class Security(StrEnum):
    """How callers authenticate. With certificates and with tokens, all connections use TLS."""

    PLAIN = "plain"
    CERTIFICATES = "certificates"
    TOKENS = "tokens"


@dataclass(frozen=True)
class Servers:
    """Running servers. `caller` holds the `credentials` and the `token` of a client that may use them."""

    addresses: Sequence[str]
    pids: Sequence[int]
    caller: Mapping[str, Any]
    python: str = sys.executable
    """The interpreter whose SDK fits them."""

    def memory_mib(self) -> float:
        """The resident memory of the largest process, without mapped files."""
        return max(map(machine.memory_bytes, self.pids)) / 2**20


def running(addresses: str, pids: str) -> Servers | None:
    """Describes servers that run on this machine without authentication, or returns None if both lists are empty.

    Commas or whitespace separate the items. Raises SettingError.
    """
    hosts, numbers = (re.findall(r"[^\s,]+", items) for items in (addresses, pids))
    if not hosts and not numbers:
        return None
    if not hosts or not numbers:
        raise SettingError("give both addresses and process ids: CPU time is read from the processes")
    for number in numbers:
        if not number.isdecimal() or not psutil.pid_exists(int(number)):
            raise SettingError(f"no process with id {number} runs on this machine")
    return Servers(hosts, sorted({int(number) for number in numbers}), ANONYMOUS)


@asynccontextmanager
async def new_cluster(python: str, security: Security, base: Path) -> AsyncIterator[Servers]:
    """Starts three nodes of the Konik that `python` imports, in a temporary directory below `base`.

    Raises ClusterNotWhole with the nodes' output if they do not elect a leader.
    """
    async with AsyncExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="konik-bench-", dir=base))).resolve()
        caller, authentication = ANONYMOUS, {}
        if security is not Security.PLAIN:
            caller = {"credentials": await _issue_certificates(python, directory), "token": None}
            authentication = {"client_ca": str(directory / "clients" / ADMIN.id / "ca.pem")}
        if security is Security.TOKENS:
            provider = await stack.enter_async_context(issuer(ADMIN.id))
            caller = {**caller, "token": provider.token}
            authentication = {"oauth.issuer": provider.url, "oauth.audience": AUDIENCE}

        first = free_ports(len(NODES))
        ports = {node: first + number for number, node in enumerate(NODES)}
        log, pids = directory / "nodes.log", []
        for node in NODES:
            settings = _settings(node, ports, directory, authentication)
            file = directory / f"{node}.toml"
            file.write_text("".join(f"{key} = {json.dumps(value)}\n" for key, value in settings.items()))
            arguments = "server", "--config", str(file), "--bootstrap"
            process = await start_konik((python,), log, *arguments)
            stack.push_async_callback(_kill, process)
            pids.append(process.pid)

        addresses = [f"127.0.0.1:{port}" for port in ports.values()]
        async with Client(addresses, **caller) as client:
            try:
                await whole(client, START_MAX_S)
            except ClusterNotWhole:
                output = log.read_text() or "none. Is the machine overloaded?"
                raise ClusterNotWhole(f"no leader after {START_MAX_S:g} s. The nodes' output: {output}") from None
            if authentication:
                await client.call("PutPrincipal", ADMIN, Principal)
        yield Servers(addresses, pids, caller, python)


def _settings(
    node: str, ports: Mapping[str, int], directory: Path, authentication: Mapping[str, str]
) -> dict[str, object]:
    """A node's settings, by dotted TOML key."""
    settings: dict[str, object] = {
        "cluster_id": "bench",
        "node": node,
        "data_dir": str(directory / node),
        "checkpoint_commands": CHECKPOINT_COMMANDS,
    }
    for member, port in ports.items():
        settings[f"members.{member}.client"] = f"127.0.0.1:{port}"
        settings[f"members.{member}.peer"] = f"127.0.0.1:{port + PEER_PORT_OFFSET}"
    if authentication:
        files = {
            "tls.ca": "nodes-ca.pem",
            "tls.certificate": "node.pem",
            "tls.key": "node.key",
            "listeners.clients.certificate": "server.pem",
            "listeners.clients.key": "server.key",
        }
        settings |= {key: str(directory / "nodes" / node / name) for key, name in files.items()}
        settings |= {f"listeners.clients.{key}": value for key, value in authentication.items()}
        settings["listeners.clients.listen"] = f"127.0.0.1:{ports[node]}"
    return settings


async def _issue_certificates(python: str, directory: Path) -> Any:
    """Writes certificates for the nodes and one client, and returns the client's channel credentials."""
    log = directory / "certs.log"
    for arguments in (("node", *(f"{node}=127.0.0.1" for node in NODES)), ("client", ADMIN.id)):
        process = await start_konik([python], log, "certs", *arguments, "--directory", str(directory))
        if await process.wait():
            raise KonikError(f"`konik certs` failed: {log.read_text()}")
    return from_environment({CERTIFICATES: str(directory / "clients" / ADMIN.id)})["credentials"]


async def _kill(process: asyncio.subprocess.Process) -> None:
    """The data is discarded, and a graceful stop of the last node would wait seconds for a majority."""
    with suppress(ProcessLookupError, psutil.NoSuchProcess):
        for replica in psutil.Process(process.pid).children():
            with suppress(psutil.NoSuchProcess):
                replica.kill()
        process.kill()
    await process.wait()


@dataclass(frozen=True)
class Issuer:
    url: str
    token: str


@asynccontextmanager
async def issuer(client_id: str) -> AsyncIterator[Issuer]:
    """Serves a discovery document and a new public key, and signs one access token for `client_id`."""
    key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    public = RSAAlgorithm.to_jwk(key.public_key(), as_dict=True) | {"kid": KEY_ID, "alg": ALGORITHM}

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            document = {"keys": [public]} if self.path == "/keys" else {"issuer": url, "jwks_uri": f"{url}/keys"}
            self.send_response_only(HTTPStatus.OK)
            self.end_headers()
            self.wfile.write(json.dumps(document).encode())

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    url = f"http://127.0.0.1:{server.server_port}"
    Thread(target=server.serve_forever, daemon=True).start()
    try:
        now = int(time.time())
        claims = {"iss": url, "aud": AUDIENCE, "sub": client_id, "client_id": client_id}
        claims_with_times = {**claims, "iat": now, "exp": now + TOKEN_LIFETIME_S}
        yield Issuer(
            url, jwt.encode(claims_with_times, jwt.Key.load(key, ALGORITHM), headers={"kid": KEY_ID, "typ": "at+jwt"})
        )
    finally:
        await asyncio.to_thread(server.shutdown)
        server.server_close()
