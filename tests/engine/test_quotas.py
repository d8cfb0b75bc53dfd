"""Quotas as objects of the state; that callers keep to them is for the nodes to see to."""

import pytest
from google.protobuf.message import Message

from konik.api.pb.ids_pb2 import PrincipalId, QuotaId, TenantId
from konik.api.pb.queries_pb2 import QuotaIdList, SearchQuotaRequest
from konik.api.pb.security_pb2 import DeleteQuotaRequest, PutQuotaRequest, PutTenantRequest, Quota
from konik.statemachine.rejection import Code
from konik.testing.engine import Refused
from tests.engine.workshop import Cluster

DEFAULT, SHOP = TenantId(id="default"), TenantId(id="shop")
ANONYMOUS = PrincipalId(id="anonymous")


def put(cluster: Cluster, tenant: TenantId, rate: int, principal: PrincipalId | None = None) -> Quota:
    request = PutQuotaRequest(tenant=tenant, principal=principal, write_requests_per_second=rate)
    quota: Quota = cluster.call("PutQuota", request, Quota)
    return quota


def found(cluster: Cluster, **criteria: object) -> list[QuotaId]:
    page: QuotaIdList = cluster.get("SearchQuota", SearchQuotaRequest(**criteria), QuotaIdList)
    return list(page.results)


def test_a_quota_that_is_put_again_has_another_rate_and_its_old_age(cluster: Cluster) -> None:
    first = put(cluster, DEFAULT, 5)
    cluster.wait(10)
    second = put(cluster, DEFAULT, 7)
    assert (first.write_requests_per_second, second.write_requests_per_second) == (5, 7)
    assert second.created_at == first.created_at
    assert cluster.get("GetQuota", QuotaId(tenant=DEFAULT), Quota) == second


def test_a_tenant_and_principals_in_it_have_quotas_of_their_own(cluster: Cluster) -> None:
    cluster.call("PutTenant", PutTenantRequest(id="shop"))
    quotas = [put(cluster, DEFAULT, 1), put(cluster, SHOP, 2), put(cluster, SHOP, 3, ANONYMOUS)]
    ids = [quota.id for quota in quotas]
    assert found(cluster) == ids
    assert found(cluster, tenant_id="shop") == ids[1:]
    assert found(cluster, tenant_id="shop", principal=ANONYMOUS) == ids[2:]
    cluster.call("DeleteQuota", DeleteQuotaRequest(id=ids[1]))
    assert found(cluster, tenant_id="shop") == ids[2:]


@pytest.mark.parametrize(
    ("method", "request_", "code"),
    [
        ("PutQuota", PutQuotaRequest(write_requests_per_second=1), Code.INVALID_ARGUMENT),
        ("PutQuota", PutQuotaRequest(tenant=DEFAULT), Code.INVALID_ARGUMENT),
        ("PutQuota", PutQuotaRequest(tenant=DEFAULT, write_requests_per_second=-1), Code.INVALID_ARGUMENT),
        ("PutQuota", PutQuotaRequest(tenant=SHOP, write_requests_per_second=1), Code.INVALID_ARGUMENT),
        (
            "PutQuota",
            PutQuotaRequest(tenant=DEFAULT, principal=PrincipalId(id="nobody"), write_requests_per_second=1),
            Code.INVALID_ARGUMENT,
        ),
        (
            "PutQuota",
            PutQuotaRequest(tenant=DEFAULT, principal=PrincipalId(), write_requests_per_second=1),
            Code.INVALID_ARGUMENT,
        ),
        ("DeleteQuota", DeleteQuotaRequest(), Code.INVALID_ARGUMENT),
        ("DeleteQuota", DeleteQuotaRequest(id=QuotaId(tenant=DEFAULT)), Code.NOT_FOUND),
    ],
)
def test_a_quota_is_for_somebody_who_exists(cluster: Cluster, method: str, request_: Message, code: Code) -> None:
    assert cluster.refusal(method, request_).code is code
    assert not found(cluster)


def test_what_cannot_be_found_is_refused(cluster: Cluster) -> None:
    cluster.wait(0)
    with pytest.raises(Refused) as refused:
        cluster.get("GetQuota", QuotaId(tenant=DEFAULT, principal=ANONYMOUS), Quota)
    assert refused.value.code is Code.NOT_FOUND
    with pytest.raises(Refused) as refused:
        found(cluster, principal=ANONYMOUS)
    assert refused.value.code is Code.INVALID_ARGUMENT


def test_a_quota_or_tenant_that_must_be_new_replaces_none(cluster: Cluster) -> None:
    tenant = PutTenantRequest(id="shop", must_be_new=True)
    quota = PutQuotaRequest(tenant=SHOP, write_requests_per_second=5, must_be_new=True)
    for method, request in (("PutTenant", tenant), ("PutQuota", quota)):
        cluster.call(method, request)
        with pytest.raises(Refused, match=r"tenant shop .*already") as refused:
            cluster.call(method, request)
        assert refused.value.code is Code.ALREADY_EXISTS
