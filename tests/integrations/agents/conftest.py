import pytest

from tests.integrations.agents.model_server import ModelServer


@pytest.fixture
def server(monkeypatch):
    """The only server that the frameworks' clients know."""
    with ModelServer() as server:
        for name, value in server.environment.items():
            monkeypatch.setenv(name, value)
        yield server
