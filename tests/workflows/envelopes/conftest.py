import pytest

from konik.sdk import configure_values
from tests.workflows.envelopes.clinic import KEY


@pytest.fixture(autouse=True)
def objects(tmp_path, monkeypatch):
    """The directory of the stored values."""
    monkeypatch.delenv("KONIK_OBJECTS", raising=False)
    monkeypatch.delenv("KONIK_SEALING_KEYS", raising=False)
    configure_values(objects=tmp_path / "objects", keys={"one": KEY})
    yield tmp_path / "objects"
    configure_values()
