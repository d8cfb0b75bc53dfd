"""What the tests with real processes share."""

import uuid
from collections.abc import Iterator

import pytest

from konik.api.pb.security_pb2 import PutTenantRequest, Tenant
from konik.sdk import SyncClient
from tests.processes.client_clusters import client_cluster
from tests.processes.identity_provider import IdentityProvider
from tests.processes.ports import Ports
from tests.processes.server_processes import Cluster


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--rounds", type=int, help="how often test_crash.py kills all nodes at once")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Three nodes, for all tests of a module."""
    with client_cluster(tmp_path_factory.mktemp("cluster")) as cluster:
        yield cluster.bootstrap()


@pytest.fixture(scope="session")
def _shared_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with client_cluster(tmp_path_factory.mktemp("shared"), size=1) as cluster:
        yield cluster.bootstrap()


@pytest.fixture(scope="module")
def shared_cluster(_shared_cluster: Cluster) -> Iterator[Cluster]:
    """One node for all modules that do it no harm. `konik` and `from_environment` use the module's own tenant."""
    tenant = f"t{uuid.uuid4().hex[:12]}"
    with SyncClient(_shared_cluster.addresses) as client:
        client.wait_for(client.client.call("PutTenant", PutTenantRequest(id=tenant), Tenant))
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("KONIK_SERVERS", _shared_cluster.addresses[0])
        patch.setenv("LHC_TENANT_ID", tenant)
        yield _shared_cluster


@pytest.fixture(scope="module")
def ports(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ports]:
    """One node with a listener of each kind, for all tests of a module."""
    directory = tmp_path_factory.mktemp("ports")
    with IdentityProvider(directory / "provider") as provider, Ports(directory, provider) as ports:
        yield ports
