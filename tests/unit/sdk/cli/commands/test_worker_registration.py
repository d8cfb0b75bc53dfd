"""A worker that starts undoes no deploy, and registers only what a deploy would accept."""

import pytest

from konik.sdk.admin.roles import ROLES
from konik.sdk.cli.commands import worker
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.specs import latest_version, version_text
from konik.sdk.resources.modules import LANGUAGE
from konik.statemachine import version
from konik.testing import Cluster
from tests.earlier_versions import activate, sdk_of_any_version
from tests.security.principals import act_with
from tests.unit.sdk.cli.runner import konik
from tests.workflows.shop import NEW, OLD, edited, release


@pytest.fixture
def load(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    return lambda text: release(text, tmp_path, "shop")


@pytest.fixture
def work(monkeypatch):
    """Starts a worker, which ends before it takes a call. Returns the current versions of the parent and the child."""

    async def end(*arguments):
        pass

    def start(cluster, program, *options):
        monkeypatch.setattr("konik.sdk.cli.connection.Client", lambda **options: cluster.client())
        assert "working on" in konik("worker", program.__file__, *options).stdout
        found = (run_blocking(latest_version(cluster.client(), name)) for name in ("shop-buy", "shop-price"))
        return [each and version_text(each.id) for each in found]

    monkeypatch.setattr(worker, "_run", end)
    monkeypatch.setattr(worker, "log_to_stderr", lambda level: None)
    return start


def test_it_makes_new_code_current(load, work):
    cluster = Cluster()
    assert work(cluster, load(OLD), "--no-register") == [None, None]
    assert work(cluster, load(OLD)) == work(cluster, load(OLD)) == ["0.0", "0.0"]
    assert work(cluster, load(NEW)) == ["0.1", "1.0"]


def test_it_refuses_code_that_a_deploy_refuses(load, work):
    cluster = Cluster(load(OLD).price)
    cluster.start(load(OLD).price.every("0 8 * * *"), 100)
    new = load(edited(OLD, ("discount: int = 0", "discount: int")))
    with pytest.raises(AssertionError, match="--no-register"):
        work(cluster, new)
    assert work(cluster, new, "--no-register") == [None, "0.0"]


def test_it_undoes_neither_a_deploy_nor_a_rollback(load, work):
    cluster = Cluster(load(OLD).buy)
    cluster.deploy(load(edited(OLD, ("= 30", "= 40"))).buy)
    assert work(cluster, load(OLD))[0] == "0.1"
    cluster.rollback("shop-buy")
    assert work(cluster, load(edited(OLD, ("= 30", "= 40"))))[0] == "0.2"


@pytest.mark.parametrize("is_deployed", [True, False])
@pytest.mark.parametrize("decorator", ["@dataclass", "@struct\n@dataclass"])
def test_it_needs_only_the_role_of_a_worker(load, work, is_deployed, decorator):
    program = load(edited(OLD, ("@dataclass", decorator), ("Event, task", "Event, struct, task")))
    cluster = Cluster(program.buy if is_deployed else program.charge)
    act_with(cluster, *ROLES["worker"].acls.acls)
    assert work(cluster, program)[0] == ("0.0" if is_deployed else None)


@pytest.mark.parametrize("pair", [("= 30", "= 40"), ("cents - discount", "cents + discount")], ids=["parent", "child"])
def test_a_later_sdk_does_not_bring_back_code_that_a_deploy_has_replaced(load, work, pair):
    old, new = load(OLD), load(edited(OLD, pair))
    cluster = Cluster()
    activate(cluster, LANGUAGE - 1)
    with sdk_of_any_version("-earlier"):
        cluster.deploy(old.buy)
    activate(cluster, version.KNOWN)
    cluster.deploy(new.buy)
    assert work(cluster, old) == ["0.1", "0.1"]
