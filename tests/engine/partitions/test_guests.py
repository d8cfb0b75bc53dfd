"""A guest's link and draft, through a split and a failover."""

import json

import pytest

from konik.api.pb.internal_pb2 import SetRandomSecret
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_workflows
from konik.testing.client import EngineClient
from konik.testing.guests import provide_public_url
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.splitting import Splitting
from tests.workflows.guests.harness import ADDRESS, Guest, PublicGateway, mail, onboard


def new_secret(partition, number):
    partition.call("konik.SetRandomSecret", SetRandomSecret(secret=bytes([number]) * 32))


def invited(cluster, id):
    home = cluster.home(id)
    home.call("RunWf", RunWfRequest(wf_spec_name=onboard.name, id=id, variables={"address": {"str": ADDRESS}}))
    call = home.poll(mail.name)
    home.report(call)
    return json.loads(call.variables[0].value.json_obj)["url"]


@pytest.mark.slow
def test_links_from_before_and_after_a_split_outlast_a_failover():
    cluster = Partitioned(1)
    first = cluster.partitions[0]
    new_secret(first, 1)
    provide_public_url(first, onboard.compiled.request)
    run_blocking(register_workflows(EngineClient(first), [onboard.compiled], is_deploy=True))
    links = {f"run-{number}": invited(cluster, f"run-{number}") for number in range(6)}
    for id, link in links.items():
        Guest(PublicGateway(first), link).save(name=id)

    split = Splitting(cluster.partitions)
    split.fork()
    split.finish()
    cluster.fail_over()
    for number, partition in enumerate(cluster.partitions, 2):
        new_secret(partition, number)
    assert {cluster.home(id) for id in links} == set(cluster.partitions)

    gateway = PublicGateway(*cluster.partitions)
    for id, link in links.items():
        guest = Guest(gateway, link)
        assert guest.draft() == {"name": id} and guest.answer().status == 204
    assert Guest(gateway, invited(cluster, cluster.run_id(1, "later"))).answer().status == 204
