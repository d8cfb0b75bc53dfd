"""The runbook for a sick object store, on one real node."""

import httpx2
import pytest

from tests.mock_s3 import LOCATION, MockS3
from tests.operations.machines import Machines, blocks
from tests.operations.runbooks import HTTP_PORT, addresses, configure, page
from tests.polling import eventually
from tests.processes.health import health
from tests.s3_server import use_s3

pytestmark = pytest.mark.slow


def test_a_sick_store_is_named_until_it_recovers_and_does_not_keep_the_node_from_exiting(tmp_path, monkeypatch):
    with MockS3() as s3, Machines(tmp_path, ["konik-1"]) as machines:
        use_s3(s3.url, monkeypatch)
        configure(machines, lambda text: f'http_files = "{LOCATION}"\n{text}')
        machines.start()
        url = f"http://{machines.host('konik-1')}:{HTTP_PORT}/v1/workflows/claim/a/files?filename=a.txt"

        s3.status = 403
        assert httpx2.post(url, content=b"text").status_code == 503
        [problem] = eventually(lambda: health(addresses(machines)).problems, "health warns")
        assert (problem.kind, problem.nodes) == ("object-store-failing", ["konik-1"])
        assert problem.message.startswith("uploads of files fail on konik-1")
        assert 'requests_total{operation="write",outcome="error"} 1.0' in page(machines, "konik-1", "/metrics")[1]
        assert "403 Forbidden" in machines.follow(*blocks(problem.runbook))

        s3.status = None
        eventually(lambda: not health(addresses(machines)).problems, "the problem ends without a caller")

        s3.is_hanging = True
        with pytest.raises(httpx2.ReadTimeout):
            httpx2.post(url, content=b"text", timeout=httpx2.Timeout(30, read=0.1))
        eventually(lambda: s3.hung, "the store has the request")
        machines.nodes["konik-1"].terminate()
