"""A WfSpec without a fingerprint, as LittleHorse's clients send it, is registered again after a deploy."""

import pytest

from konik.api.pb.metadata_requests_pb2 import GetLatestWfSpecRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import Workflow, task, workflow
from konik.sdk.client.deployment.plans import _request_of
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_served
from konik.statemachine import limits, version
from konik.testing.client import EngineClient
from konik.testing.engine import Engine

pytestmark = pytest.mark.usefixtures("any_version")


@task
def work(n: int) -> None:
    print(n)


@workflow(name="order")
def deployed() -> None:
    work(0)


def plain(n, **options):
    return Workflow("order", lambda wf: wf.execute("work", n, retries=0, **options)).compile()


class Registry:
    def __init__(self, active_version=version.KNOWN):
        self.engine = Engine(active_version=active_version)
        self.client = EngineClient(self.engine)
        run_blocking(register_served(self.client, [work]))

    def put(self, request):
        return self.engine.call("PutWfSpec", request, WfSpec)

    def deploy(self):
        return run_blocking(self.client.deploy(deployed))[0]

    @property
    def current(self):
        return self.engine.get("GetLatestWfSpec", GetLatestWfSpecRequest(name="order"), WfSpec)


VERSIONS = pytest.mark.parametrize("active", [8, version.KNOWN])
TIMEOUTS = pytest.mark.parametrize("options", [{}, {"timeout_seconds": 5}], ids=["default timeout", "own timeout"])


@TIMEOUTS
def test_an_earlier_version_replaces_a_deploy_as_on_littlehorse(options):
    registry = Registry()
    first = registry.put(plain(1, **options))
    registry.deploy()
    again = registry.put(plain(1, **options))
    assert (again, again.thread_specs, again.id.revision) == (registry.current, first.thread_specs, 2)


def test_a_rollback_restores_a_version_without_a_fingerprint():
    registry = Registry()
    first = registry.put(plain(1))
    registry.deploy()
    restored = run_blocking(registry.client.rollback("order", "0.0"))
    assert (restored, restored.thread_specs) == (registry.current, first.thread_specs)
    assert run_blocking(registry.client.rollback("order", "0.0")) == restored


@TIMEOUTS
def test_in_version_8_an_earlier_version_does_not_replace_a_deploy_or_a_rollback(options):
    registry = Registry(8)
    first, second = registry.put(plain(1, **options)), registry.put(plain(2, **options))
    current = registry.deploy()
    assert [registry.put(plain(n, **options)) for n in (1, 2)] == [first, second]
    assert registry.current == current

    restored = run_blocking(registry.client.rollback("order", "0.0"))
    assert restored.thread_specs == first.thread_specs and restored.id.revision == current.id.revision + 1
    assert [registry.put(plain(n, **options)) for n in (1, 2)] == [restored, second]
    assert run_blocking(registry.client.rollback("order", "0.0")) == registry.current == restored


@VERSIONS
def test_new_code_without_a_fingerprint_becomes_current(active):
    registry = Registry(active)
    registry.put(plain(1))
    registry.deploy()
    assert registry.put(plain(2)) == registry.current


@VERSIONS
def test_without_a_deploy_an_earlier_version_becomes_current_again_as_on_littlehorse(active):
    registry = Registry(active)
    assert [registry.put(plain(n)).id.revision for n in (1, 2, 1)] == [0, 1, 2]
    assert not run_blocking(registry.client.rollback("order")).fingerprint
    assert registry.put(plain(1)).id.revision == 4


def test_version_8_recognises_the_rollback_of_release_0_2():
    registry = Registry(8)
    first = registry.put(plain(1))
    registry.deploy()
    assert registry.put(_request_of(first)) == registry.current != first


@pytest.mark.usefixtures("any_version")
def test_version_2_makes_the_earlier_version_current_again():
    registry = Registry(active_version=2)
    registry.put(plain(1))
    registry.deploy()
    assert registry.put(plain(1)) == registry.current
    marked = plain(1)
    marked.fingerprint = "copy"
    assert "only be used in a WfSpec that has a module" in registry.engine.refusal("PutWfSpec", marked).message


@pytest.mark.parametrize(("limit", "value"), [("COMPARED_WF_SPECS_MAX", 2), ("COMPARED_WF_SPEC_BYTES_MAX", 1)])
def test_version_8_compares_only_recent_versions(limit, value, monkeypatch):
    monkeypatch.setattr(limits, limit, value)
    registry = Registry(8)
    registry.put(plain(1))
    registry.put(plain(2))
    registry.deploy()
    assert registry.put(plain(1)) == registry.current
