"""Who may use a new cluster, and the runbooks that close an open one and bind an admin."""

import json
import os
from contextlib import contextmanager
from functools import partial

import pytest

from konik.server.pki.ca import issue_for_client, issue_for_node
from tests.operations.machines import Machines, blocks
from tests.polling import eventually
from tests.ports import free_ports
from tests.processes.fork_server import run_konik
from tests.processes.server_processes import Cluster
from tests.security.provider import AUDIENCE, mock_provider

pytestmark = pytest.mark.slow

LISTENERS = """
[listeners.clients]
listen = "127.0.0.1:{certificates}"
certificate = "{files}/server.pem"
key = "{files}/server.key"
client_ca = "{files}/clients-ca.pem"

[listeners.people]
listen = "127.0.0.1:{tokens}"
certificate = "{files}/server.pem"
key = "{files}/server.key"
oauth = {{ issuer = "{issuer}", audience = "{audience}" }}
"""
KINDS = ("certificate", "login", "service")
CREATE_TENANT = ("call", "PutTenant", "id=a")


@contextmanager
def mixed_cluster(directory, **settings):
    """A node that accepts every kind of credential. `konik(kind, name, …)` runs a command as that caller."""
    certificates, tokens = free_ports(2)
    files = issue_for_node(directory, "node-1", [])

    def konik(kind, name, *words):
        own = issue_for_client(directory, name)
        if kind == "certificate":
            return run_konik(*words, "--server", f"127.0.0.1:{certificates}", "--certificates", str(own))
        token = provider.sign({"sub": name, "scope": "openid"} if kind == "login" else {"client_id": name})
        variables = {"KONIK_TOKEN": token, "LHC_API_PROTOCOL": "TLS", "LHC_CA_CERT": str(own / "ca.pem")}
        return run_konik(*words, "--server", f"127.0.0.1:{tokens}", env=os.environ | variables)

    with mock_provider() as provider:
        table = LISTENERS.format(
            certificates=certificates, tokens=tokens, files=files, issuer=provider.issuer, audience=AUDIENCE
        )
        with Cluster(directory / "nodes", size=1, tables=lambda node: table) as cluster:
            cluster.configure(listen=cluster.nodes[0].client, **settings)
            cluster.bootstrap()
            yield cluster, konik


def allowed_kinds(konik, name, *words):
    results = {kind: konik(kind, name, *words) for kind in KINDS}
    errors = [result.stderr for result in results.values() if result.returncode]
    assert all("Missing permissions" in error for error in errors), errors
    return [kind for kind, result in results.items() if result.returncode == 0]


def problems(konik):
    report = json.loads(konik("certificate", "operator", "health", "--output", "json").stdout)
    return [problem["kind"] for problem in report["problems"]]


def runbook(section):
    """Returns the arguments of the section's command, without the server."""
    [block] = blocks(section)
    return block.split()[1:-2]


@pytest.mark.parametrize("kind", KINDS)
def test_only_the_first_administrators_credential_may_use_a_new_cluster(tmp_path, kind):
    with mixed_cluster(tmp_path, administrator="operator", administrator_credential=kind) as (cluster, konik):
        assert allowed_kinds(konik, "operator", *CREATE_TENANT) == [kind]
        assert "Missing permissions" in konik(kind, "intern", *CREATE_TENANT).stderr
        denied = run_konik("backup", str(tmp_path / "copy"), "--server", cluster.nodes[0].client)
        assert denied.returncode == 1 and "anonymous may not do this" in denied.stderr
        assert konik(kind, "operator", "backup", str(tmp_path / "copy")).returncode == 0


def test_a_role_is_granted_to_one_kind_of_credential(tmp_path):
    with mixed_cluster(tmp_path, administrator="operator") as (_, konik):
        grant = partial(konik, "certificate", "operator", "role", "grant", "auditor", "--user", "ada")
        assert "--credential certificate or login or service" in grant().stderr
        assert "applies only to the login" in grant("--credential", "login").stderr
        assert "is bound to the kind login" in grant("--credential", "service").stderr
        assert "already has" in grant().stdout
        assert allowed_kinds(konik, "ada", "call", "SearchTaskDef") == ["login"]
        assert problems(konik) == []


def test_an_existing_open_cluster_locks_nobody_out_until_the_runbook_closes_it(tmp_path):
    with mixed_cluster(tmp_path) as (cluster, konik):
        assert problems(konik) == []
        cluster.nodes[0].terminate()
        cluster.configure(administrator="operator")
        cluster.nodes[0].start()
        eventually(lambda: konik("login", "intern", *CREATE_TENANT).returncode == 0, "the node serves an intern")
        assert problems(konik) == ["cluster-open"]
        for said in ("anonymous callers have no permissions", "nothing was changed"):
            assert said in konik("certificate", "operator", *runbook("open-cluster")).stdout
        assert allowed_kinds(konik, "operator", *CREATE_TENANT) == ["certificate"]
        eventually(lambda: problems(konik) == [], "the problem ends")


def test_an_unbound_admin_keeps_its_rights_until_the_runbook_binds_it(tmp_path):
    with mixed_cluster(tmp_path, administrator="root") as (_, konik):
        everything = {"acls": [{"resources": ["ACL_ALL_RESOURCES"], "allowedActions": ["ALL_ACTIONS"]}]}
        konik("certificate", "root", "call", "PutPrincipal", "id=operator", f"global_acls={json.dumps(everything)}")
        assert allowed_kinds(konik, "operator", *CREATE_TENANT) == list(KINDS)
        assert problems(konik) == ["admin-unbound"]
        assert "would lose its permissions" in konik("login", "operator", *runbook("unbound-admin")).stderr
        assert konik("certificate", "operator", *runbook("unbound-admin")).returncode == 0
        assert allowed_kinds(konik, "operator", *CREATE_TENANT) == ["certificate"]
        eventually(lambda: problems(konik) == [], "the problem ends")


@pytest.mark.parametrize("partitions", [1, 2])
def test_every_partition_of_a_cluster_from_konik_init_is_closed(tmp_path, partitions):
    with Machines(tmp_path, ["konik-1", "konik-2"], is_closed=True) as machines:
        for node in machines.nodes.values():
            node.configuration.write_text(f"partitions = {partitions}\n{node.configuration.read_text()}")
        machines.start()
        machines.type("konik certs client intern --directory cluster")
        intern = next(tmp_path.rglob("intern/key.pem")).parent
        server = f"{machines.host('konik-2')}:2023"

        def errors(certificates):
            words = ("--server", server, "--certificates", str(certificates))
            return [run_konik("call", "GetWfRun", f"id={id}", *words).stderr for id in "abcd"]

        own = tmp_path / "cluster" / "operator"
        assert all("not found" in error for error in errors(own))
        assert all("Missing permissions" in error for error in errors(intern))
        machines.type(f"konik role grant auditor --user intern --server {server}")
        listed = map(json.loads, machines.type(f"konik role list --output json --server {server}").splitlines())
        assert {row["name"]: row["credential"] for row in listed} == dict.fromkeys(
            ("intern", "operator"), "certificate"
        )
