"""A worker gets access as docs/security.md says, and LittleHorse's client can close a cluster."""

import subprocess
from pathlib import Path
from typing import Any

import grpc
import pytest
from google.protobuf.empty_pb2 import Empty
from littlehorse.model import (
    DeletePrincipalRequest,
    PrincipalId,
    PutPrincipalRequest,
    SearchTaskRunRequest,
    SearchWfRunRequest,
    ServerACL,
    ServerACLs,
)

from tests.operations.machines import PROGRAMS, Machines
from tests.ports import free_ports
from tests.processes.authority import Authority
from tests.processes.documents import blocks
from tests.processes.fork_server import run_konik
from tests.processes.published_client import configuration
from tests.processes.server_processes import Cluster

pytestmark = pytest.mark.slow

SHOP = """
from konik.sdk import task, workflow

@task
def price() -> int:
    return 4711

@workflow
def buy() -> int:
    return price()
"""


def test_a_worker_gets_access_as_the_page_says(tmp_path, monkeypatch):
    (block,) = blocks("docs/security.md", "sh")
    export, issue, grant, deploy, work = block.splitlines()
    (tmp_path / "shop.py").write_text(SHOP)
    with Machines(tmp_path, ["konik-1"], is_closed=True) as machines:
        machines.start()
        monkeypatch.setenv(*export.replace("konik-1.example.org", machines.host("konik-1")).split()[1].split("="))
        machines.type(issue)
        denied = run_konik(*work.split()[1:], cwd=tmp_path)
        assert denied.returncode == 1 and "`konik role grant ROLE --user billing`" in denied.stderr
        machines.type(grant)
        machines.type(deploy)
        with subprocess.Popen([PROGRAMS / "konik", *work.split()[1:]], cwd=tmp_path) as worker:
            try:
                assert "4711" in machines.type("konik start buy --wait")
            finally:
                worker.terminate()


def test_a_cluster_is_closed_through_the_api(tmp_path: Path) -> None:
    everything = ServerACL(resources=["ACL_ALL_RESOURCES"], allowed_actions=["ALL_ACTIONS"])
    tasks = ServerACL(resources=["ACL_TASK"], allowed_actions=["READ", "RUN"])
    authority = Authority(tmp_path / "authority")
    outside = f"127.0.0.1:{free_ports(1)[0]}"
    certificate, key = authority.issue("server", "127.0.0.1")
    listener = f"""
[listeners.outside]
listen = "{outside}"
certificate = "{certificate}"
key = "{key}"
client_ca = "{authority.root}"
"""

    def known_as(name: str) -> Any:
        """The stub of a client with a certificate for that name."""
        certificate, key = authority.issue(name, name, common_name=name)
        files = {"LHC_CA_CERT": authority.root, "LHC_CLIENT_CERT": certificate, "LHC_CLIENT_KEY": key}
        return configuration(outside, LHC_API_PROTOCOL="TLS", **files).stub()

    with Cluster(tmp_path / "nodes", size=1, tables=lambda node: listener) as cluster:
        cluster.configure(listen=cluster.nodes[0].client)
        plain = configuration(cluster.bootstrap().addresses[0]).stub()
        plain.PutPrincipal(PutPrincipalRequest(id="boss", global_acls=ServerACLs(acls=[everything])))
        plain.PutPrincipal(PutPrincipalRequest(id="worker", per_tenant_acls={"default": ServerACLs(acls=[tasks])}))
        boss, able, unknown = known_as("boss"), known_as("worker"), known_as("stranger")
        assert boss.Whoami(Empty()).id.id == "boss"
        unknown.SearchWfRun(SearchWfRunRequest())

        plain.PutPrincipal(PutPrincipalRequest(id="anonymous", overwrite=True))
        for closed in (unknown, plain):
            assert refusal(lambda stub=closed: stub.SearchWfRun(SearchWfRunRequest())) is PERMISSION_DENIED
            assert closed.Whoami(Empty()).id.id == "anonymous"
            closed.GetServerVersion(Empty())
        able.SearchTaskRun(SearchTaskRunRequest(task_def_name="print"))
        boss.DeletePrincipal(DeletePrincipalRequest(id=PrincipalId(id="worker")))
        assert refusal(lambda: able.SearchTaskRun(SearchTaskRunRequest(task_def_name="print"))) is PERMISSION_DENIED


PERMISSION_DENIED = grpc.StatusCode.PERMISSION_DENIED


def refusal(call: Any) -> grpc.StatusCode:
    with pytest.raises(grpc.RpcError) as refused:
        call()
    code: grpc.StatusCode = refused.value.code()
    return code
