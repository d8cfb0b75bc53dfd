"""No reader gets an envelope in place of a value."""

from typing import Any

import pytest

from konik.sdk import WorkflowSyntaxError, task, workflow
from konik.testing import Cluster
from tests.workflows.envelopes.clinic import Scan, echo


@task
def show(value: dict) -> str:
    return repr(value)


def test_the_deploy_refuses_a_stored_value_in_a_place_without_a_type():
    @workflow
    def wrapping(scan: Scan) -> dict:
        return {"scan": scan}

    with pytest.raises(WorkflowSyntaxError, match="type dict, but this value has other Stored or Sealed parts"):
        wrapping.compile()


@pytest.mark.parametrize("is_wrapped", [True, False])
def test_the_run_refuses_one_that_the_deploy_cannot_see(is_wrapped):
    @workflow
    def collecting(scan: Scan, is_wrapped: bool) -> str:
        found: list = [1]
        found.append(scan)
        return show({"scans": found} if is_wrapped else found[1])

    cluster = Cluster(collecting)
    assert cluster.start(collecting, b"a", is_wrapped).is_held
    assert "would arrive as its envelope" in cluster.incidents()[0].error


def test_a_client_without_the_type_gets_the_content():
    @workflow(name="echo")
    def untyped(scan: Scan) -> Any:
        return None

    cluster = Cluster(echo)
    cluster.start(echo.options(id="scan"), b"pixels")
    assert cluster.sync_client().run(untyped, "scan").result() == b"pixels"
