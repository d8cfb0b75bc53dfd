"""The runbooks for a caller's certificate and for failing tasks, on one real node."""

import pytest

from konik.sdk import SyncClient
from konik.sdk.client.environment import from_environment
from konik.sdk.errors import RequestError
from konik.server.pki import ca
from tests.operations.machines import Machines, blocks
from tests.operations.runbooks import addresses, page
from tests.polling import eventually
from tests.processes.health import health
from tests.processes.published_client import PublishedClient

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def machines(tmp_path_factory):
    with Machines(tmp_path_factory.mktemp("machines"), ["konik-1"]) as machines:
        machines.start()
        yield machines


def test_caller_certificate(machines, monkeypatch):
    def issue(years):
        monkeypatch.setattr(ca, "CERTIFICATE_YEARS", years)
        monkeypatch.setattr(ca, "CLOCK_SKEW", ca.YEAR)
        directory = ca.issue_for_client(machines.directory / "cluster" / "certificates", "billing")
        monkeypatch.undo()
        return from_environment({"KONIK_CERTIFICATES": str(directory), "LHC_API_HOST": machines.host("konik-1")})

    with SyncClient(**issue(0.01)) as client:
        client.subscriptions()
    [problem] = eventually(lambda: health(addresses(machines)).problems, "health warns")
    assert (problem.kind, problem.subject) == ("caller-certificate-expires", "billing")

    with SyncClient(**issue(-0.01), timeout_s=3) as client:
        with pytest.raises(RequestError, match="expired at"):
            client.subscriptions()
        machines.follow(*blocks(problem.runbook))
        client.subscriptions()


async def declines() -> None:
    raise ConnectionError("the bank is down")


def test_failing_tasks(machines):
    with PublishedClient(machines.nodes["konik-1"].client) as client:
        client.work(declines, "charge-card")
        client.deploy("pays", lambda wf: wf.execute("charge-card"))
        client.ended(client.run("pays"))
    assert 'outcome="error",task_def="charge-card",tenant="default"} 1.0' in page(machines, "konik-1", "/metrics")[1]
    assert "the bank is down" in machines.follow(*blocks("failing-tasks"))
