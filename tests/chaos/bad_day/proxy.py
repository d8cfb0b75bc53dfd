"""nginx with deploy/nginx/grpc.conf, as the only way from workers to a cluster."""

import re
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from tests.chaos.bad_day.workers import ROOT
from tests.ports import free_ports
from tests.processes.server_processes import Cluster
from tests.programs import require

_FOLDERS = " ".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))


@contextmanager
def nginx(cluster: Cluster, host: str = "127.0.0.1", body_timeout: str = "1d") -> Iterator[str]:
    """Yields its address, which the three nodes advertise. Call it before they start."""
    address, folder = f"{host}:{free_ports(1)[0]}", cluster.directory
    site = (ROOT / "deploy/nginx/grpc.conf").read_text().replace("127.0.0.1:2023", address)
    site = site.replace("client_body_timeout 1d", f"client_body_timeout {body_timeout}")
    for number, node in enumerate(cluster.nodes, 1):
        site = site.replace(f"konik-{number}.example.org:2023", node.client)
        settings = re.sub(r"(?m)^client = .*", f'client = "{address}"', node.configuration.read_text())
        node.configuration.write_text(f'listen = "{node.client}"\n{settings}')
    main = "daemon off; master_process off; pid nginx.pid; error_log nginx.log; events { worker_connections 4096; }"
    (folder / "nginx.conf").write_text(f"{main} http {{ {_FOLDERS}\n{site} }}")
    with subprocess.Popen([require("nginx"), "-e", "stderr", "-p", folder, "-c", "nginx.conf"]) as process:
        try:
            yield address
        finally:
            process.kill()
