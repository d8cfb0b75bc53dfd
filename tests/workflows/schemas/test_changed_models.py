"""A deploy compares the constraints that only pydantic applies with those of the earlier class."""

import pytest

from konik.sdk import DeployError
from konik.testing import Cluster
from tests.workflows.shop import edited, release

SOURCE = """\
from pydantic import BaseModel, ConfigDict, Field

from konik.sdk import Event, task, workflow

class Claim(BaseModel):
    model_config = ConfigDict(str_strip_whitespace=True)
    description: str = Field(max_length=80)

approved = Event("approved", Claim)

@task
def pay(claim: Claim) -> Claim:
    return claim

@workflow
def check(claim: Claim) -> Claim:
    return claim

@workflow
def settle(claim: Claim) -> None:
    pay(check(approved.wait("key")))
"""


def deploy_beside_a_live_run(tmp_path, edit):
    before = release(SOURCE, tmp_path)
    cluster = Cluster(before.settle)
    run = cluster.start(before.settle, before.Claim(description="roof"))
    after = release(edited(SOURCE, edit), tmp_path)
    cluster.deploy(after.settle)
    cluster.send(after.approved, "key", after.Claim(description="roof"))
    return run


def test_a_model_with_such_a_constraint_can_gain_an_optional_field(tmp_path):
    run = deploy_beside_a_live_run(tmp_path, ("max_length=80)", "max_length=80)\n    channel: str = 'web'"))
    assert run.result is None


def test_such_a_constraint_cannot_become_tighter(tmp_path):
    with pytest.raises(DeployError, match="max_length=40"):
        deploy_beside_a_live_run(tmp_path, ("80", "40"))
