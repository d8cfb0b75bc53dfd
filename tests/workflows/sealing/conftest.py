from tests.workflows.envelopes.conftest import objects  # noqa: F401
