"""Which members of a carrier a worker serves, and whose slots they use."""

import grpc
import pytest

from konik.api.pb.security_pb2 import Principal
from konik.api.pb.task_requests_pb2 import TaskSet
from konik.sdk import Client, Limit
from konik.sdk.worker.carriers import Carrier, fitting
from konik.sdk.worker.slots import Slots


def dispatch(function: str) -> None:
    pass


class Mail(Carrier):
    def functions(self):
        return {"shop.send_all": True, "shop.send.all": True, "shop.was_here": False, "shop.elsewhere": False}


mail = Mail(dispatch, "mail").options(queue="e_mail", retries=2, limit=Limit("mail", concurrent=3))


def test_a_member_has_its_carriers_options_and_a_valid_name():
    assert mail.member("shop.send").node() == mail.node()
    names = [mail.member(path).name for path in ("shop._send_", "\u0436.\u0436", "x" * 900 + ".send")]
    assert names == ["mail--shop-send", "mail--task", f"mail--{'x' * 75}-send"]


@pytest.mark.asyncio
@pytest.mark.parametrize("acl", [{}, {"prefix": "mail"}, {"name": "other"}, {"name": "mail"}, {"name": "task:mail"}])
async def test_declared_and_registered_members_are_served_unless_an_acl_names_the_carrier(nodes, acl):
    async def whoami(request, context):
        return Principal(per_tenant_acls={"default": {"acls": [acl]}}).SerializeToString()

    async def task_def(request, context):
        if b"was-here" not in request:
            await context.abort(grpc.StatusCode.NOT_FOUND, "no such task")
        return b""

    nodes[0].answers |= {"Whoami": whoami, "GetTaskDef": task_def}
    async with Client(nodes[0].address) as client:
        names = [each.name for each in await mail.members(client)]
    assert names == ([] if "mail" in acl.get("name", "") else ["mail--shop-was-here", "mail--shop-send-all"])


def test_members_never_make_a_task_set_too_large(caplog):
    members = [mail.member(each) for each in "abc"]
    one = TaskSet(queues=[{"task_def": "mail--z", "queue": "e_mail", "revision": 1, "job_version": 0}])
    assert fitting(members, one, 4, 4 * one.ByteSize()) == members and not caplog.records
    assert fitting(members, one, 3, 1_000) == fitting(members, one, 9, 3 * one.ByteSize()) == members[:2]
    assert "mail--c" in caplog.text


def test_a_member_counts_towards_every_limit_of_its_carrier():
    slots, (carrier, other, member) = Slots(), (1, 2, 4)
    for queues, most in ((carrier, 1), (other, 2), (carrier | other, 2)):
        slots.add_limit(queues, most)
    slots.add_beside(carrier, member)
    assert slots.free == carrier | other | member
    slots.count(member, running=1)
    assert slots.free == other
    slots.count(other, running=1)
    assert not slots.free
