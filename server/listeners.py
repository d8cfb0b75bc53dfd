"""A node's API server: its listeners, each with gRPC or HTTP and its own way to authenticate callers."""

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from functools import partial

import structlog
from starlette.applications import Starlette
from starlette.routing import BaseRoute, Route

from konik.cluster.config import FILE_BYTES_MAX, Config, ListenerConfig
from konik.cluster.config.address import Address
from konik.cluster.gateway.router import Router
from konik.cluster.operations.administration import Administration
from konik.cluster.operations.health.presence import announce_callers
from konik.cluster.replica.reserve import reserve_bytes
from konik.objectstore.buckets import local_path
from konik.objectstore.errors import SettingError
from konik.objectstore.mounts import MountedDirectory
from konik.server.auth import visitors
from konik.server.auth.callers import Identify, Listener, as_anonymous, by_certificate
from konik.server.auth.certificate_uses import Authorities, CertificateUses
from konik.server.auth.certificates import KEY_ADVICE, Certificates, key_problem
from konik.server.auth.token_gate import TokenInterceptor
from konik.server.grpc.admin import AdminService
from konik.server.grpc.announcements import announcement
from konik.server.grpc.exports import NodeExports
from konik.server.grpc.methods import RPCS
from konik.server.grpc.pulses import PulseHandler
from konik.server.grpc.server import Handlers, Port, handlers
from konik.server.grpc.unary import Unary
from konik.server.http import console, nodes
from konik.server.http.capacity import PortCapacity
from konik.server.http.connect import Connect, Follow
from konik.server.http.event_source import EventSources
from konik.server.http.origins import Origins
from konik.server.http.plain.dispatch import PlainRoutes
from konik.server.http.plain.file_store import FileStore
from konik.server.http.plain.spool import UploadSpool
from konik.server.http.plain.store_requests import StoreRequests
from konik.server.http.plain.transfers import Transfers
from konik.server.http.public.port import PublicPort
from konik.server.http.server import CALLERS_MAX, Http
from konik.server.runtime import RESERVED_DESCRIPTORS, client_budget
from konik.statemachine.registry import MethodKind
lazy from konik.server.auth.tokens import Tokens
lazy from konik.server.http.login import Login

CLIENTS = "clients"

log = structlog.get_logger()


def followed(serving: Router, admin: AdminService, listener: Listener) -> Mapping[str, Follow]:
    """Returns the methods that support live updates: every query, the status and the health."""
    queries = [rpc for rpc in RPCS.values() if rpc.kind is MethodKind.QUERY]
    return {rpc.path: Unary(rpc, serving, listener).follow for rpc in queries} | admin.follows


class Server:
    """All client listeners of one node, and the API routes of its HTTP port."""

    def __init__(self, router: Router, config: Config) -> None:
        """Raises OSError if a certificate or key cannot be used."""
        self._serving, self._administration = router, Administration(router.partitions, config)
        self.store_requests = StoreRequests()
        self._transfers = Transfers()
        self._spool = UploadSpool(config.data_dir, partial(reserve_bytes, config))
        self._data_dir = config.data_dir
        self._exports = NodeExports(router, config.data_dir, partial(reserve_bytes, config))
        self.health = self._administration.health
        announced, pulses = partial(announcement, router.partitions), PulseHandler(router.partitions)
        self._grpc_port = partial(Port, announcement=announced, pulses=pulses)
        self.certificate_uses = CertificateUses(partial(announce_callers, router.partitions, config.node))
        plain = config.plain_listener
        # The API routes of the HTTP port authenticate nobody, so they must give no more than plaintext gRPC does.
        has_local_api = config.http is not None and config.http.is_loopback and plain is not None
        local_share = _local_share() if has_local_api else 0
        self.local_connections_max = CALLERS_MAX + local_share
        ports = len(config.listeners) + (plain is not None) + (config.public is not None)
        self._connections_max = (client_budget() - local_share) // ports
        self._ports: list[Port | Http] = []
        unverified = visitors.identify if visitors.are_allowed else as_anonymous
        if plain is not None:
            served = self._handlers(Listener(unverified, _own_address(config, plain), config.leader_rank))
            self._ports.append(self._grpc_port(plain, None, served, self._connections_max))
        for settings in config.listeners.values():
            listener = Listener(
                _identify(settings, self.certificate_uses), _own_address(config, settings.listen), config.leader_rank
            )
            self._ports.append(self._port(settings, listener))
        if (public := config.public) is not None:
            files = self._files(config.public_files, public.file_bytes_max)
            tls = None if public.tls is None else Certificates(public.tls).context()
            self._ports.append(PublicPort(router, public, files, tls, self._connections_max))
        self.local_routes: list[BaseRoute] = []
        """The console and API routes of the HTTP port. Empty unless local callers also have plaintext gRPC."""
        if has_local_api:
            assert plain is not None
            files = self._files(config.http_files, FILE_BYTES_MAX)
            capacity = PortCapacity(self.local_connections_max, router.http_waits)
            listener = Listener(unverified, _own_address(config, plain))
            origins = Origins(is_local_only=True)
            api = self._api(listener, origins, files, capacity)
            heartbeat = nodes.route(router.partitions, unverified, origins, partial(nodes.local_console, config))
            self.local_routes += [visitors.LOGIN] if visitors.are_allowed else []
            self.local_routes += [*console.routes(), heartbeat, EventSources(router, capacity.readers_max).route, *api]

    def _files(self, location: str | None, bytes_max: int) -> FileStore:
        directory = None
        with suppress(SettingError):  # A mistyped URL is reported with the first file.
            if location is not None and (root := local_path(location)) is not None:
                directory = MountedDirectory(root.absolute(), self._data_dir)
                self.store_requests.watch(location, directory)
        return FileStore(location, bytes_max, self._spool, self.store_requests, self._transfers, directory)

    def _handlers(self, listener: Listener) -> Handlers:
        return handlers(self._serving, self._admin(listener), listener) | self._exports.handlers(listener)

    def _admin(self, listener: Listener) -> AdminService:
        return AdminService(self._administration, self._serving, listener)

    def _api(self, listener: Listener, origins: Origins, files: FileStore, capacity: PortCapacity) -> list[BaseRoute]:
        follows = followed(self._serving, self._admin(listener), listener)
        connect = Connect(self._handlers(listener), follows, listener.identify, origins, capacity)
        return origins.shared([PlainRoutes(self._serving, listener, origins, files, capacity), connect.route])

    def _port(self, settings: ListenerConfig, listener: Listener) -> Port | Http:
        certificates = Certificates(settings)
        if (problem := key_problem(settings)) is not None:
            log.error("some clients cannot connect", listen=str(settings.listen), reason=f"{problem}; {KEY_ADVICE}")
        if settings.protocol == "grpc":
            served = self._handlers(listener)
            interceptors = [] if settings.oauth is None else [TokenInterceptor(listener.identify)]
            credentials = certificates.credentials()
            return self._grpc_port(settings.listen, credentials, served, self._connections_max, interceptors)
        tls = certificates.context()
        capacity = PortCapacity(self._connections_max, self._serving.http_waits, has_tls=tls is not None)
        sources = EventSources(self._serving, capacity.readers_max)
        files = self._files(settings.files, settings.file_bytes_max)
        origins = Origins(settings.allowed_origins)
        api = self._api(listener, origins, files, capacity)
        console_of = partial(nodes.remote_console, listener)
        heartbeat = nodes.route(self._serving.partitions, listener.identify, origins, console_of)
        application = Starlette(routes=[*console.routes(), heartbeat, *_login(settings), sources.route, *api])
        return Http(settings.listen, application, CLIENTS, tls, self._connections_max)

    async def start(self) -> None:
        """Opens the ports for clients.

        Raises:
            OSError: an address cannot be used.
        """
        for port in self._ports:
            port.address.require_free(CLIENTS)
        for port in self._ports:
            await port.start()

    async def stop(self, grace_s: float) -> None:
        """Stops accepting calls, and gives running ones `grace_s` to finish. Uploads and downloads get longer."""
        transferred = asyncio.create_task(self._transfers.finish())

        async def stop_port(port: Port | Http) -> None:
            if isinstance(port, Http):
                await transferred
            await port.stop(grace_s)

        await asyncio.gather(transferred, *map(stop_port, self._ports))


def _local_share() -> int:
    """Returns the connections that the HTTP port gets for its API routes. With few descriptors, listeners keep all."""
    return max(0, client_budget() - RESERVED_DESCRIPTORS) // 4


def _identify(settings: ListenerConfig, uses: CertificateUses) -> Identify:
    """Chooses how a listener authenticates. With OAuth the token names the principal, even with mutual TLS."""
    if settings.oauth is not None:
        return Tokens(settings.oauth).identify
    if settings.client_ca is None:
        return as_anonymous
    return partial(by_certificate, on_use=partial(uses.on_use, authorities=Authorities(settings.client_ca)))


def _login(settings: ListenerConfig) -> list[Route]:
    if settings.oauth is None or settings.oauth.login_client is None:
        return []

    return Login(settings.oauth).routes()


def _own_address(config: Config, address: Address) -> Address | None:
    """Returns a listener's address, or None if clients reach it at the member's client address.

    That holds for the listener with the member's port, and for a node's only listener, even behind a proxy.
    """
    listeners = len(config.listeners) + (config.plain_listener is not None)
    return None if listeners == 1 or address.port == (config.client_target_port or config.me.client.port) else address
