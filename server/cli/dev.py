"""`konik dev`: a cluster on this machine. Each node is a process that is restarted when it exits.

The nodes start only after this module is imported, so it imports neither the state machine nor the API server.
"""

import asyncio
import json
import os
import signal
import sys
import time
from contextlib import nullcontext
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Annotated

import grpc
import lmdb  # noqa: F401  # Without the server's packages, the command must fail instead of each node.
import typer
from rich.console import Console

from konik.api.inputs.documents import parse_json, read_text
from konik.api.inputs.pem import read_certificates, read_key
from konik.api.pb.cluster_pb2 import DESCRIPTOR, LEADER, NodeStatus, StatusRequest
from konik.cluster.config import ConfigurationError
from konik.cluster.config.address import PORT_MAX, Address
from konik.cluster.partitions.layout import PORT_STEP
from konik.cluster.peers import removal
from konik.server.cli.errors import CommandError
from konik.statemachine.topology.routing import PARTITIONS_MAX
lazy from konik.cluster.data_directory import has_data_directory
lazy from konik.sdk.cli.main import main
lazy from konik.server.auth import visitors
lazy from konik.server.pki.ca import issue_for_client, issue_for_node
lazy from konik.server.supervisor.child import exit_reason

RESTART_SECONDS = 1.0
STOP_SECONDS_MAX = 10.0
POLL_SECONDS = 0.05
PEER_PORT_OFFSET = 1000
HTTP_PORT_OFFSET = 2000
PUBLIC_PORT_OFFSET = 3000
HOST = "127.0.0.1"
PORTS = {
    "client": ("--port", "clients"),
    "peer": ("--peer-port", "peers"),
    "http": ("--http-port", "HTTP"),
    "public": ("--public-port", "guests and webhooks"),
}
"""For each port of a node, the flag that chooses it and what it is for."""

DIRECT = (("grpc.enable_http_proxy", 0),)
"""gRPC would send even a call to this machine through the proxy that the environment names."""

STATUS_PATH = f"/{DESCRIPTOR.services_by_name['Cluster'].full_name}/Status"

console = Console(highlight=False, markup=False)

CERTIFICATES = "certificates"
"""The subdirectory of the cluster's directory that holds them."""

PRINCIPAL = "dev"
"""The principal of the generated client certificate."""


def dev(
    nodes: Annotated[int, typer.Option(min=1, max=9, help="How many nodes to run, each as a process.")] = 1,
    port: Annotated[
        int, typer.Option(min=1, max=65_535, help="The client port of the first node. Each further node adds 1.")
    ] = 2023,
    peer_port: Annotated[
        int | None, typer.Option(min=1, max=65_535, help="The first port for other nodes; by default --port + 1000.")
    ] = None,
    http_port: Annotated[
        int | None,
        typer.Option(min=1, max=65_535, help="The first port for the console and metrics; by default --port + 2000."),
    ] = None,
    public_port: Annotated[
        int | None,
        typer.Option(min=1, max=65_535, help="The first port for guests and webhooks; by default --port + 3000."),
    ] = None,
    data_dir: Annotated[
        Path | None,
        typer.Option(file_okay=False, help="Keep the data here. By default it is deleted when the cluster stops."),
    ] = None,
    tls: Annotated[
        bool, typer.Option("--tls", help="Require client certificates. Issues one and prints its directory.")
    ] = False,
    partitions: Annotated[
        int, typer.Option(min=1, max=PARTITIONS_MAX, help="How many partitions a new cluster has, each as a process.")
    ] = 1,
) -> None:
    """Run a cluster on this machine, for development.

    Prints a line that starts with "ready" once every partition has a leader. Nodes that exit are restarted. Ctrl-C
    stops it.
    """
    try:
        with TemporaryDirectory(prefix="konik-dev-") if data_dir is None else nullcontext(data_dir) as place:
            cluster = DevCluster(nodes, port, Path(place), tls, peer_port, http_port, partitions, public_port)
            asyncio.run(cluster.run())
    except ConfigurationError as error:
        raise CommandError(error, 1) from error


class DevNode:
    """One node of the cluster, and its process."""

    def __init__(self, name: str, configuration: Path, client: str, http: str) -> None:
        self.name = name
        self.client, self.http = client, http
        self._configuration = configuration
        self.log = configuration.parent / f"{self.name}.log"
        self.process: asyncio.subprocess.Process | None = None

    @property
    def is_removed(self) -> bool:
        return (self._configuration.parent / self.name / removal.MARKER).exists()

    async def start(self) -> None:
        arguments = ["server", "--config", str(self._configuration), "--node", self.name]
        code = "from konik.server.cli.dev import run_node; run_node()"
        with self.log.open("ab") as output:
            self.process = await asyncio.create_subprocess_exec(
                sys.executable, "-c", code, *arguments, stdout=output, stderr=output, start_new_session=True
            )


class DevCluster:
    """The nodes of a cluster on this machine."""

    def __init__(
        self,
        nodes: int,
        port: int,
        directory: Path,
        tls: bool,
        peer_port: int | None = None,
        http_port: int | None = None,
        partitions: int = 1,
        public_port: int | None = None,
    ) -> None:
        """Writes the configuration into the directory, which may already hold a cluster.

        With `tls`, it also issues certificates there, and nodes and clients use mutual TLS.

        Raises:
            ConfigurationError: the directory holds a cluster of another size or on other ports, or a port is taken.
        """
        self._directory = directory
        first = {
            "peer": peer_port or port + PEER_PORT_OFFSET,
            "client": port,
            "http": http_port or port + HTTP_PORT_OFFSET,
            "public": public_port or port + PUBLIC_PORT_OFFSET,
        }
        self._ports = {kind: range(start, start + nodes) for kind, start in first.items()}
        self._partitions = partitions
        _require_free(self._ports, partitions)
        members = {
            f"node-{index + 1}": {kind: f"{HOST}:{self._ports[kind][index]}" for kind in ("peer", "client", "http")}
            for index in range(nodes)
        }
        directory.mkdir(parents=True, exist_ok=True)
        self._check(members)
        self._certificates: Path | None = None
        if tls:
            self._certificates = issue_for_client(directory / CERTIFICATES, PRINCIPAL)
        self.nodes = []
        self._public_url = f"http://{HOST}:{first['public']}"
        self._secrets = (directory / "webhooks").absolute()
        self._secrets.mkdir(exist_ok=True)
        for (name, member), public in zip(members.items(), self._ports["public"], strict=True):
            configuration = directory / f"{name}.toml"
            text = _toml(members, name, directory, partitions) + _public(public, self._public_url, self._secrets)
            if tls:
                text += _tls(issue_for_node(directory / CERTIFICATES, name, []), member["client"])
            configuration.write_text(text, encoding="utf-8")
            self.nodes.append(DevNode(name, configuration, member["client"], member["http"]))

    def _check(self, members: dict[str, dict[str, str]]) -> None:
        record = self._directory / "cluster.json"
        if record.exists() and _recorded(record) != members:
            raise ConfigurationError(
                f"{self._directory} holds a cluster with other nodes or ports: give the same --nodes and ports as "
                "when it was made (see its cluster.json), or another --data-dir"
            )
        record.write_text(json.dumps(members, indent=2))

    async def run(self) -> None:
        """Runs until SIGTERM or SIGINT."""
        stop = asyncio.Event()
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, stop.set)
        for node in self.nodes:
            await node.start()
        supervisors = [asyncio.ensure_future(self._supervise(node)) for node in self.nodes]
        announcing = asyncio.ensure_future(self._announce())
        await stop.wait()
        for task in (announcing, *supervisors):
            task.cancel()
        await self._stop()

    async def _supervise(self, node: DevNode) -> None:
        """Restarts the node a second after each exit."""
        while node.process is not None:
            code = await node.process.wait()
            if node.is_removed:
                console.print(f"{node.name} was removed from the cluster, and has stopped")
                return

            console.print(f"{node.name} ended ({exit_reason(code)}); starting it again (its log: {node.log})")
            await asyncio.sleep(RESTART_SECONDS)
            await node.start()

    async def _announce(self) -> None:
        started = time.monotonic()
        while not (partitions := await self._led_partitions()):
            await asyncio.sleep(POLL_SECONDS)
        servers = ",".join(node.client for node in self.nodes)
        console.print(
            f"ready after {time.monotonic() - started:.1f} s: clients on {servers}, data and logs in {self._directory}",
            soft_wrap=True,
        )
        if self._certificates is None:
            console.print(f"console: http://{self.nodes[0].http}", soft_wrap=True)
        else:
            console.print(f"for clients: export KONIK_CERTIFICATES={self._certificates}", soft_wrap=True)
        used = (f"{_span(self._ports[kind])} for {purpose} ({flag})" for kind, (flag, purpose) in PORTS.items())
        console.print(f"ports: {', '.join(used)}", soft_wrap=True)
        console.print(f"files: KONIK_OBJECTS={_objects(self._directory)}", soft_wrap=True, markup=False)
        console.print(f"guests and webhooks: {self._public_url}, secrets in {self._secrets}", soft_wrap=True)
        if (count := len(partitions)) > 1:
            console.print(f"partitions: {count}; each uses the peer ports of the one before it plus {PORT_STEP}")
        if self._partitions not in (1, count):
            console.print(f"--partitions is ignored: this cluster exists and has {count}; see `konik partition split`")

    def _channel(self, node: DevNode) -> grpc.aio.Channel:
        if self._certificates is None:
            return grpc.aio.insecure_channel(node.client, DIRECT)
        ca, key, certificate = (self._certificates / name for name in ("ca.pem", "key.pem", "certificate.pem"))
        credentials = grpc.ssl_channel_credentials(read_certificates(ca), read_key(key), read_certificates(certificate))
        return grpc.aio.secure_channel(node.client, credentials, DIRECT)

    async def _led_partitions(self) -> set[int]:
        """Returns the numbers of all partitions if each has a leader that can serve, and otherwise none."""
        led = set[int]()
        for node in self.nodes:
            async with self._channel(node) as channel:
                ask = channel.unary_unary(STATUS_PATH, StatusRequest.SerializeToString, NodeStatus.FromString)
                try:
                    status = await ask(StatusRequest(), timeout=1.0)
                except grpc.aio.AioRpcError:
                    continue
            replicas = {each.partition: each.replica for each in status.partitions} or {0: status}
            led.update(number for number, replica in replicas.items() if _is_leading(replica))
            if led == replicas.keys():
                return led
        return set()

    async def _stop(self) -> None:
        running = [node.process for node in self.nodes if node.process is not None and node.process.returncode is None]
        for process in running:
            process.terminate()
        ended = asyncio.gather(*(process.wait() for process in running))
        try:
            await asyncio.wait_for(ended, STOP_SECONDS_MAX)
        except TimeoutError:
            for process in running:
                if process.returncode is None:
                    process.kill()
        console.print("stopped")


def _is_leading(replica: NodeStatus) -> bool:
    return replica.role == LEADER and replica.applied_index >= replica.commit_index > 0


def _require_free(ports: dict[str, range], partitions: int) -> None:
    """Raises ConfigurationError if a port cannot be used. Its node would fail and be restarted forever."""
    flags: dict[int, str] = {}
    for kind, (flag, purpose) in PORTS.items():
        offsets = range(0, partitions * PORT_STEP, PORT_STEP) if kind == "peer" else (0,)
        for port in (first + offset for offset in offsets for first in ports[kind]):
            if port in flags:
                trouble: str | None = f"{flags[port]} takes it too; each flag takes one port per node"
            else:
                trouble = "the highest port is 65535" if port > PORT_MAX else Address(HOST, port).trouble
            if trouble is not None:
                raise ConfigurationError(
                    f"{HOST}:{port} cannot be used for {purpose} ({trouble}). Choose another port with {flag}, or stop "
                    "the other cluster if one is running"
                )
            flags[port] = flag


def _span(ports: range) -> str:
    return str(ports[0]) if len(ports) == 1 else f"{ports[0]}-{ports[-1]}"


def _recorded(file: Path) -> object:
    try:
        return parse_json(read_text(file))
    except ValueError as error:
        raise ConfigurationError(f"{file} cannot be read ({error}); delete it, or use another --data-dir") from error


def _objects(directory: Path) -> str:
    """The location of files, which clients and workers must share."""
    return os.environ.get("KONIK_OBJECTS", "").strip() or str((directory / "objects").absolute())


def _toml(members: dict[str, dict[str, str]], name: str, directory: Path, partitions: int) -> str:
    lines = [
        'cluster_id = "dev"',
        f"node = {json.dumps(name)}",
        f"data_dir = {json.dumps(str(directory / name), ensure_ascii=False)}",
        f"http = {json.dumps(members[name]['http'])}",
        f"http_files = {json.dumps(_objects(directory), ensure_ascii=False)}",
        f"partitions = {partitions}",
        "follow_clock_jumps = true",
        "",
    ]
    for id, member in members.items():
        lines += [
            f"[members.{id}]",
            f"peer = {json.dumps(member['peer'])}",
            f"client = {json.dumps(member['client'])}",
            f"http = {json.dumps(member['http'])}",
            "",
        ]
    return "\n".join(lines)


def _public(port: int, url: str, secrets: Path) -> str:
    return f"""
[public]
listen = "{HOST}:{port}"
url = "{url}"
webhook_secrets = {json.dumps(str(secrets), ensure_ascii=False)}
"""


def _tls(issued: Path, client: str) -> str:
    """Returns the TLS sections of a node's configuration."""
    files = {file.name: json.dumps(str(file), ensure_ascii=False) for file in issued.iterdir()}
    return f"""
[tls]
ca = {files["nodes-ca.pem"]}
certificate = {files["node.pem"]}
key = {files["node.key"]}

[listeners.clients]
listen = {json.dumps(client)}
certificate = {files["server.pem"]}
key = {files["server.key"]}
client_ca = {files["clients-ca.pem"]}
"""


def run_node() -> None:
    """The entry point of a node's process: `konik server`, whose callers may choose who they are.

    It founds the cluster if the node has no data directory.
    """
    *_, configuration, _, name = sys.argv
    if not has_data_directory(Path(configuration).parent / name):
        sys.argv.append("--bootstrap")
    visitors.are_allowed = True
    main()
