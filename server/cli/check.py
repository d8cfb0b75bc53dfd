"""`konik check`: checks that a machine is ready to run a node. It loads TLS files with the server's own code."""

import asyncio
import ctypes
import os
import platform
import resource
import shutil
import socket
import ssl
import statistics
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from importlib.metadata import PackageNotFoundError, requires, version
from pathlib import Path
from typing import Final, NamedTuple

import lmdb
import psutil
from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID
from packaging.requirements import Requirement

from konik.api.inputs.pem import PemError, certificates_in
from konik.cluster.config import Config, ConfigurationError, ListenerConfig, Tls, resources
from konik.cluster.config.address import Address
from konik.cluster.data_directory import LOG_DIRECTORY
from konik.cluster.journal.identity import DirectoryInUse, DirectoryRefused, NotBootstrapped
from konik.cluster.journal.journal import LmdbJournal
from konik.cluster.journal.records import CorruptLog
from konik.cluster.maintenance.closing import founding_problem
from konik.cluster.partitions import layout
from konik.cluster.peers import removal
from konik.cluster.peers.tls import TlsFiles, certified_names
from konik.server.auth.certificates import KEY_ADVICE, Certificates, key_problem
from konik.server.auth.provider import Provider, ProviderFailed
from konik.statemachine.topology.routing import DEFINITIONS, REPLICAS_DEFAULT

DISK_FREE_BYTES_MIN = 5 << 30
SYNCS, SYNC_BYTES = 200, 4096
SYNC_SECONDS_MAX = 0.01
"""The limit for the median. Every command waits for a sync on a majority of the nodes."""
DESCRIPTORS_MIN = 20_000
CONNECT_SECONDS_MAX = 2.0

IN_MEMORY = ("tmpfs", "ramfs", "overlay")

NETWORK_FILE_SYSTEMS = (
    *("nfs", "nfs4", "cifs", "smb3", "smbfs", "afs", "9p", "ceph", "glusterfs", "lustre"),
    *("fuse.sshfs", "fuse.glusterfs", "fuse.ceph-fuse", "fuse.s3fs", "fuse.gcsfuse", "fuse.rclone", "fuse.juicefs"),
)
"""LMDB needs coherent memory maps and reliable file locks, which remote file systems do not guarantee."""

CERTIFICATES: Final = "certificates"

DAYS_LEFT_MIN: Final = 30

HANDSHAKE_ROUNDS: Final = 3
"""TLS 1.3 needs two round trips at most, and the server then verifies the client."""

RENEW: Final = "issue a new certificate; `konik certs` does this for a CA that it created"


class Finding(NamedTuple):
    """The subject of a check, its result, and what to do about it. There is no advice if the check passed."""

    what: str
    found: str
    advice: str | None = None
    prevents: bool = False
    """Whether the problem means that the node cannot or must not start."""


def findings(config: Config) -> Iterator[Finding]:
    """Runs all checks, and yields each result as soon as it is known."""
    checks: tuple[Callable[[Config], Iterator[Finding]], ...] = (
        _packages,
        _disk,
        _ownership,
        _sync,
        _clock,
        _descriptors,
        _membership,
        _administrator,
        _memory,
        _ports,
        certificate_findings,
        _identity_providers,
        _names,
        _others,
    )
    for check in checks:
        try:
            yield from check(config)
        except ConfigurationError as error:
            yield Finding("settings", str(error), "correct the settings", prevents=True)


def _packages(config: Config) -> Iterator[Finding]:
    """Checks the pinned dependencies. They determine the bytes of the state, so all nodes need the same versions."""
    del config
    for line in requires("konik") or ():
        wanted = Requirement(line)
        if wanted.marker is None or not wanted.marker.evaluate({"extra": "server"}):
            continue
        try:
            found = version(wanted.name)
        except PackageNotFoundError:
            found = "nothing"
        if not wanted.specifier.contains(found if found != "nothing" else "0", prereleases=True):
            advice = "create a separate virtual environment and run pip install '.[server]' in a clone of Konik"
            yield Finding("packages", f"{wanted.name} {found}, not {wanted.specifier}", advice, prevents=True)
            return
    yield Finding("packages", f"konik {version('konik')} and its dependencies")


def _existing(path: Path) -> Path:
    """Returns the directory, or its nearest ancestor that exists."""
    return next(each for each in (path.absolute(), *path.absolute().parents) if os.path.isdir(each))


def _disk(config: Config) -> Iterator[Finding]:
    place = _existing(config.data_dir)
    if not os.access(place, os.W_OK):
        yield Finding("disk", f"{place} cannot be written", "run this as the node's user, or make it the owner", True)
        return
    kind = _file_system(place)
    if kind in IN_MEMORY:
        yield Finding("disk", f"{place} is on {kind}", "put data_dir on a disk: a restart would erase it", True)
    if kind in NETWORK_FILE_SYSTEMS:
        advice = "put data_dir on a local disk or a block volume: a network file system can corrupt the database"
        yield Finding("disk", f"{place} is on {kind}", advice, prevents=True)
    free = shutil.disk_usage(place).free
    few = "a node needs space for twice its state, plus its log" if free < DISK_FREE_BYTES_MIN else None
    yield Finding("disk", f"{free / (1 << 30):.0f} GiB free at {place}", few)


def _file_system(place: Path) -> str:
    """The type of the file system that holds the path. Of two mounts at one point, the later one hides the earlier."""
    above = [mount for mount in psutil.disk_partitions(all=True) if place.resolve().is_relative_to(mount.mountpoint)]
    return max(reversed(above), key=lambda mount: len(mount.mountpoint)).fstype if above else "unknown"


def _ownership(config: Config) -> Iterator[Finding]:
    """The existing data directories must belong to this node, this cluster and their partitions."""
    for number in (DEFINITIONS, *layout.stored_partitions(config)):
        yield from _directory(layout.partition_config(config, number))


def _directory(config: Config) -> Iterator[Finding]:
    path = config.data_dir / LOG_DIRECTORY
    try:
        if not (path / "data.mdb").exists():
            return
        LmdbJournal.open(str(path), config.node, config.cluster_bytes, lambda work: None, lambda error: None).close()
    except DirectoryInUse:
        yield Finding("data", f"{config.data_dir} is in use", "this is expected if the node is running")
    except NotBootstrapped:
        return  # an interrupted first start, which the next one repeats
    except (DirectoryRefused, CorruptLog, OSError, lmdb.Error) as error:
        yield Finding("data", str(error), "check node, cluster_id and data_dir, and run this as the node's user", True)
    else:
        yield Finding("data", f"{config.data_dir} belongs to this node")


def _sync(config: Config) -> Iterator[Finding]:
    place = _existing(config.data_dir)
    if not os.access(place, os.W_OK):
        return
    file, durations = place / f".konik-check-{os.getpid()}", []
    try:
        with open(file, "wb", buffering=0) as written:
            for _ in range(SYNCS):
                started = time.perf_counter()
                written.write(bytes(SYNC_BYTES))
                getattr(os, "fdatasync", os.fsync)(written.fileno())  # macOS has no fdatasync
                durations.append(time.perf_counter() - started)
    finally:
        file.unlink(missing_ok=True)
    median, slowest = statistics.median(durations), max(durations)
    advice = "every command waits for a sync: use a local SSD that is not shared with busy processes"
    found = f"a write is synced within {1000 * median:.1f} ms, at most {1000 * slowest:.0f} ms"
    yield Finding("sync", found, advice if median > SYNC_SECONDS_MAX else None)


class _Timex(ctypes.Structure):
    """A buffer large enough for the `struct timex` of adjtimex(2)."""

    _fields_ = [("modes", ctypes.c_uint), ("rest", ctypes.c_byte * 256)]


TIME_ERROR = 5


def _clock(config: Config) -> Iterator[Finding]:
    del config
    if platform.system() == "Linux":
        state = ctypes.CDLL(None).adjtimex(ctypes.byref(_Timex()))
        advice = "run chrony or systemd-timesyncd: timers follow the leader's clock" if state == TIME_ERROR else None
        yield Finding(
            "clock", "not synchronised by a time service" if advice else "synchronised by a time service", advice
        )


def _descriptors(config: Config) -> Iterator[Finding]:
    del config
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    advice = "raise LimitNOFILE: each client connection needs one" if most < DESCRIPTORS_MIN else None
    yield Finding("open files", f"up to {most}", advice)


def _further_partitions(config: Config) -> Sequence[int]:
    """Returns the partitions other than 0 that this node holds or, before its first start, may get."""
    is_new = not (config.data_dir / LOG_DIRECTORY).exists()
    return range(1, config.partitions) if is_new else layout.stored_partitions(config)


def _membership(config: Config) -> Iterator[Finding]:
    """The setting `replicas` counts only for a new cluster, so it is checked only before the first start."""
    if removal.is_removed(config):
        yield Finding("membership", f"{config.node} was removed from its cluster", removal.advice(config), True)
    nodes, wanted = len(config.members), config.replicas
    if (config.data_dir / LOG_DIRECTORY).exists() or (config.partitions == 1 and wanted == REPLICAS_DEFAULT):
        return
    replicas = nodes if config.partitions == 1 else min(nodes, wanted)
    found = f"{replicas} for each partition on {nodes} nodes, of which {(replicas - 1) // 2} may fail"
    yield Finding("replicas", found, f"add nodes: {wanted} replicas need {wanted} nodes" if nodes < wanted else None)


def _administrator(config: Config) -> Iterator[Finding]:
    """A node without data may also join a cluster, so the problem does not prevent its start."""
    if not (config.data_dir / LOG_DIRECTORY).exists() and (problem := founding_problem(config)) is not None:
        yield Finding("administrator", f"{config.node} can join a cluster, but cannot found one", problem)


def _memory(config: Config) -> Iterator[Finding]:
    replicas = 1 + len(_further_partitions(config))
    if replicas > 1 or config.separate_gateway:
        share = resources.process_share(config.memory_bytes, replicas + 1)
        found = f"{share >> 20} MiB for each of {replicas + 1} processes"
        advice = None if config.replicas_max is None else resources.shortfall(config.memory_bytes, replicas + 1)
        yield Finding("memory", found, advice)


def _ports(config: Config) -> Iterator[Finding]:
    peers = config.peer_listen or config.me.peer
    addresses = [
        ("clients", config.plain_listener),
        *((f"clients ({name})", each.listen) for name, each in config.listeners.items()),
        ("guests and webhooks", None if config.public is None else config.public.listen),
        ("other nodes", peers),
        *((f"partition {number}", layout.peer_address(peers, number)) for number in _further_partitions(config)),
        ("metrics and health", config.http),
    ]
    taken: dict[Address, str] = {}
    for purpose, address in addresses:
        if address is not None:
            rival = next((other for each, other in taken.items() if _overlap(each, address)), None)
            problem = address.trouble if rival is None else f"also configured for {rival}"
            taken[address] = purpose
            advice = "stop the process that uses it, or choose another address; this is expected if the node is running"
            found = f"{address} for {purpose}" + (f": {problem}" if problem else " is free")
            yield Finding("ports", found, advice if problem else None, prevents=bool(problem))


def _overlap(one: Address, other: Address) -> bool:
    """Whether listening on one of the addresses blocks the other."""
    hosts = {"127.0.0.1" if each.host == "localhost" else each.host for each in (one, other)}
    return one.port == other.port and (len(hosts) == 1 or one.is_wildcard or other.is_wildcard)


def _identity_providers(config: Config) -> Iterator[Finding]:
    """A node starts without its provider, so an unreachable provider is only a warning."""
    configured = {name: each.oauth for name, each in config.listeners.items() if each.oauth is not None}
    for name, settings in configured.items():
        try:
            asyncio.run(Provider(settings).check())
        except ProviderFailed as failure:
            advice = f"no token is accepted until this works: check listeners.{name}.oauth, https_proxy and no_proxy"
            yield Finding("tokens", str(failure), advice)
        else:
            yield Finding("tokens", f"{settings.issuer} answers")


def _names(config: Config) -> Iterator[Finding]:
    """Nodes cannot form a cluster unless every peer name resolves. Clients may use another name server."""
    peers = {member.peer.host: name for name, member in sorted(config.members.items())}
    clients = {member.client.host: name for name, member in sorted(config.members.items())}
    for host, name in (clients | peers).items():
        try:
            socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
        except socket.gaierror as error:
            is_peer = host in peers
            setting = f"members.{name}.{'peer' if is_peer else 'client'}"
            advice = f"correct {setting}, or add the name to DNS or /etc/hosts"
            yield Finding("names", f"{host} does not resolve: {error.strerror}", advice, prevents=is_peer)


def _others(config: Config) -> Iterator[Finding]:
    for name, member in sorted(config.members.items()):
        if name == config.node:
            continue
        try:
            socket.create_connection(member.peer, CONNECT_SECONDS_MAX).close()
        except socket.gaierror:
            continue  # reported by _names
        except OSError as error:
            advice = "this is expected if that node is not running yet; otherwise check the firewall"
            yield Finding("other nodes", f"{name} at {member.peer}: {error.strerror or error}", advice)
        else:
            yield Finding("other nodes", f"{name} at {member.peer} answers")


def certificate_findings(config: Config) -> Iterator[Finding]:
    """Checks the files of every listener, and the files for connections between nodes."""
    for table, listener in config.tls_listeners.items():
        try:
            yield from _listener(listener)
        except OSError as error:
            yield Finding(CERTIFICATES, str(error), f"correct the files of {table}", prevents=True)
    if config.tls is not None:
        try:
            yield from _peers(config.tls, config.node)
        except OSError as error:
            yield Finding(CERTIFICATES, str(error), "correct the files of tls", prevents=True)


def _listener(settings: ListenerConfig) -> Iterator[Finding]:
    Certificates(settings)
    if (problem := key_problem(settings)) is not None:
        yield Finding(CERTIFICATES, problem, KEY_ADVICE, prevents=True)
    yield _validity(settings.certificate, is_ca=False)
    if settings.client_ca is not None:
        yield _validity(settings.client_ca, is_ca=True)
    with suppress(PemError, x509.ExtensionNotFound):
        uses = certificates_in(settings.certificate)[0].extensions.get_extension_for_class(x509.ExtendedKeyUsage)
        if ExtendedKeyUsageOID.SERVER_AUTH not in uses.value:
            advice = "issue a certificate with the extended key usage serverAuth"
            yield Finding(CERTIFICATES, f"{settings.certificate} is not a server certificate", advice, prevents=True)


def _peers(settings: Tls, node: str) -> Iterator[Finding]:
    files = TlsFiles(str(settings.certificate), str(settings.key), str(settings.ca))
    client, server = files.client_context(), files.server_context()
    dates = [_validity(settings.certificate, is_ca=False), _validity(settings.ca, is_ca=True)]
    yield from dates
    if any(finding.prevents for finding in dates):
        return
    try:
        names = _handshake(client, server)
    except ssl.SSLError as error:
        reason = getattr(error, "verify_message", None) or error.reason
        advice = (
            f"it must be signed by a CA in {settings.ca}, be followed by any intermediate certificates, and allow both "
            "serverAuth and clientAuth"
        )
        yield Finding(CERTIFICATES, f"other nodes would reject {settings.certificate}: {reason}", advice, prevents=True)
        return
    if node not in names:
        found = f"{settings.certificate} names {', '.join(sorted(names)) or 'no host'}"
        yield Finding(
            CERTIFICATES, found, f"it must have {node} as a DNS name among its subject alternative names", True
        )


def _handshake(client_context: ssl.SSLContext, server_context: ssl.SSLContext) -> frozenset[str]:
    """Connects the node to itself in memory, and returns the DNS names that its peers would see."""
    to_client, to_server = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = client_context.wrap_bio(to_client, to_server)
    server = server_context.wrap_bio(to_server, to_client, server_side=True)
    for side in (client, server) * HANDSHAKE_ROUNDS:
        with suppress(ssl.SSLWantReadError):
            side.do_handshake()
    return certified_names(server.getpeercert() or {})


def _validity(file: Path, *, is_ca: bool) -> Finding:
    """Judges a chain by its first certificate, and a CA bundle by the valid certificate that lasts longest."""
    try:
        certificates = certificates_in(file)
    except PemError as error:
        return Finding(CERTIFICATES, str(error), "its expiry date cannot be monitored; issue it again")
    now = datetime.now(UTC)
    judged = certificates[0]
    if is_ca:
        judged = max(certificates, key=lambda each: (each.not_valid_before_utc <= now, each.not_valid_after_utc))
    starts, expires = judged.not_valid_before_utc, judged.not_valid_after_utc
    if now < starts:
        advice = "check this machine's clock, or wait until then"
        return Finding(CERTIFICATES, f"{file} is not valid before {starts:%Y-%m-%d %H:%M} UTC", advice, prevents=True)
    if expires < now:
        return Finding(CERTIFICATES, f"{file} expired on {expires:%Y-%m-%d %H:%M} UTC", RENEW, prevents=True)
    is_due = expires - now < timedelta(days=DAYS_LEFT_MIN)
    return Finding(CERTIFICATES, f"{file} is valid for {(expires - now).days} more days", RENEW if is_due else None)
