"""What `konik dev` finds out before it starts a process."""

import socket
import subprocess
import sys
from pathlib import Path

import pytest

from konik.bench.cluster import DEV_PORT_OFFSETS
from konik.cluster.config import ConfigurationError, load
from konik.server.cli.dev import DevCluster
from tests.ports import free_ports

PORT = 15_500
"""Below the ports of other tests' nodes, which run at the same time."""


@pytest.mark.parametrize(
    ("offset", "flag"),
    list(zip(DEV_PORT_OFFSETS, ("--port", "--peer-port", "--http-port", "--public-port"), strict=True)),
)
def test_a_port_that_is_taken_is_named_before_anything_is_made(tmp_path: Path, offset: int, flag: str) -> None:
    directory = tmp_path / "data"
    first, _, last = free_ports(3, DEV_PORT_OFFSETS)
    with socket.create_server(("127.0.0.1", taken := last + offset)):
        with pytest.raises(ConfigurationError, match=f"127.0.0.1:{taken} cannot be used .*with {flag},"):
            DevCluster(3, first, directory, tls=False)
    assert not directory.exists()


def test_a_directory_keeps_its_ports(tmp_path: Path) -> None:
    DevCluster(1, PORT, tmp_path, tls=False)
    with pytest.raises(ConfigurationError, match="the same --nodes and ports"):
        DevCluster(1, PORT + 1, tmp_path, tls=False)


def test_ports_that_overlap_or_do_not_exist_are_refused(tmp_path: Path) -> None:
    with pytest.raises(ConfigurationError, match=f"{PORT + 2} cannot be used for peers .--port takes it too"):
        DevCluster(3, PORT, tmp_path, tls=False, peer_port=PORT + 2)
    with pytest.raises(ConfigurationError, match="66000 cannot be used for HTTP .the highest port is 65535"):
        DevCluster(1, 64_000, tmp_path, tls=False)


def test_the_directory_may_have_any_name(tmp_path: Path) -> None:
    directory = tmp_path / 'Zoë "\N{HORSE}"'
    DevCluster(1, PORT, directory, tls=False)
    assert load(directory / "node-1.toml").data_dir == directory / "node-1"


def test_the_peer_ports_of_further_partitions_must_be_free_too(tmp_path: Path) -> None:
    with pytest.raises(ConfigurationError, match=rf"{PORT} cannot be used for peers \(--port takes it too"):
        DevCluster(1, PORT, tmp_path, tls=False, peer_port=PORT - 20, partitions=3)


@pytest.mark.slow
def test_the_command_imports_no_server_before_it_starts_one() -> None:
    heavy = ["konik.statemachine.context", "konik.server.process", "starlette", "structlog", "cryptography.x509"]
    program = (
        "import sys; from importlib.metadata import entry_points; entry_points(group='konik.commands')['dev'].load(); "
        f"print([name for name in {heavy} if name in sys.modules])"
    )
    assert subprocess.check_output([sys.executable, "-P", "-c", program], text=True) == "[]\n"
