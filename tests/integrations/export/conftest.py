"""A cluster with two partitions, and a tenant in it for each test."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from tests.integrations.export.exporters import Site
from tests.processes.partitioned import PartitionedCluster


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with PartitionedCluster(tmp_path_factory.mktemp("konik"), size=1, partitions=2) as cluster:
        yield cluster.bootstrap().addresses[0]


@pytest.fixture
def site(server: str, tmp_path: Path) -> Iterator[Site]:
    with closing(Site(server, tmp_path)) as site:
        yield site
