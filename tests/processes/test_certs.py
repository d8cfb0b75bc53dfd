"""The certificates that `konik dev --tls` and `konik init` make."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from littlehorse.model import LHStatus

from konik.bench.cluster import DEV_PORT_OFFSETS
from tests.operations.machines import Machines
from tests.ports import free_ports
from tests.processes.published_client import PublishedClient

KONIK = (sys.executable, "-m", "konik.sdk.cli")


@pytest.mark.slow
def test_who_has_the_certificate_of_a_development_cluster_comes_in(tmp_path: Path) -> None:
    (port,) = free_ports(1, DEV_PORT_OFFSETS)
    command = [*KONIK, "dev", "--tls", "--port", str(port), "--data-dir", str(tmp_path)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as cluster:
        try:
            assert cluster.stdout is not None
            name, _, directory = next(line for line in cluster.stdout if "export " in line).split()[-1].partition("=")
            status = [*KONIK, "status", "--server", f"127.0.0.1:{port}"]
            known = subprocess.run(status, env={**os.environ, name: directory}, capture_output=True, text=True)
            assert "leader" in known.stdout, known
            assert subprocess.run(status, capture_output=True).returncode == 1
        finally:
            cluster.terminate()


@pytest.mark.slow
def test_a_published_client_comes_in_with_what_konik_init_has_written(tmp_path: Path) -> None:
    with Machines(tmp_path) as machines:
        machines.start()
        own = tmp_path / "cluster" / "operator"
        files = {"CA_CERT": own / "ca.pem", "CLIENT_CERT": own / "certificate.pem", "CLIENT_KEY": own / "key.pem"}
        settings = {f"LHC_{key}": file for key, file in files.items()}
        with PublishedClient(f"{machines.host('konik-2')}:2023", LHC_API_PROTOCOL="TLS", **settings) as client:
            client.deploy("nothing", lambda wf: None)
            assert client.ended(client.run("nothing")).status == LHStatus.COMPLETED
        shown = machines.type("konik status --server konik-1.example.org:2023")
        assert shown.count("follower") == 2 and "leader" in shown
