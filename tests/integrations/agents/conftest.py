import pytest

from konik.sdk import configure_values
from tests.integrations.agents.model_server import ModelServer


@pytest.fixture
def server(monkeypatch):
    """The only server that the frameworks' clients know."""
    with ModelServer() as server:
        for name, value in server.environment.items():
            monkeypatch.setenv(name, value)
        yield server


@pytest.fixture
def objects(tmp_path):
    """The directory of stored values. Sealed values have a key, too."""
    (directory := tmp_path / "objects").mkdir()
    configure_values(objects=directory, keys={"test": bytes(32)})
    yield directory
    configure_values()
