from unittest.mock import Mock

import pytest

from konik.cluster.links import connection
from konik.cluster.partitions import streams
from konik.cluster.peers import connection_errors


@pytest.fixture(autouse=True)
def log(monkeypatch):
    """Records what links log. Rendering a traceback would take longer than the test that causes it."""
    log = Mock()
    for module in (connection, connection_errors, streams):
        monkeypatch.setattr(module, "log", log)
    return log
