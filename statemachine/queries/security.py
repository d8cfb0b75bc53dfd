"""Reads and searches of tenants, principals and quotas."""

from konik.api.pb.ids_pb2 import PrincipalId, QuotaId, TenantId
from konik.api.pb.queries_pb2 import (
    PrincipalIdList,
    QuotaIdList,
    SearchPrincipalRequest,
    SearchQuotaRequest,
    SearchTenantRequest,
    TenantIdList,
)
from konik.api.pb.security_pb2 import ACL_PRINCIPAL, ACL_QUOTA, ACL_TENANT, READ, Principal, Quota, Tenant
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.pagination import created, everything, fill, ids_of, within
from konik.statemachine.registry import query
from konik.statemachine.rejection import invalid
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import PRINCIPALS, QUOTAS, TENANTS, principal_key, quota_key, tenant_key


@query("GetTenant", TenantId, (ACL_TENANT, READ), "id")
def get_tenant(reader: Reader, request: TenantId) -> Tenant:
    return get(reader, TENANTS, tenant_key(request.id), f"Could not find tenant {request.id}")


@query("SearchTenant", SearchTenantRequest, (ACL_TENANT, READ))
def search_tenant(reader: Reader, request: SearchTenantRequest) -> TenantIdList:
    """Lists tenants, ordered by id."""
    return fill(reader, request, TenantIdList(), everything(keys.TENANT), pick=ids_of(TENANTS))


@query("GetPrincipal", PrincipalId, (ACL_PRINCIPAL, READ), "id")
def get_principal(reader: Reader, request: PrincipalId) -> Principal:
    return get(reader, PRINCIPALS, principal_key(request.id), f"Could not find Principal {request.id}")


@query("SearchPrincipal", SearchPrincipalRequest, (ACL_PRINCIPAL, READ))
def search_principal(reader: Reader, request: SearchPrincipalRequest) -> PrincipalIdList:
    """Finds principals by admin status or by tenant, ordered by creation time, or all of them, ordered by id."""

    def pick(raw: bytes) -> bytes | None:
        principal = PRINCIPALS.parse(raw)
        return principal.id.SerializeToString() if within(principal.created_at, request) else None

    match request.WhichOneof("principal_criteria"):
        case "is_admin":
            wanted = created(indexes.principals(request.is_admin), request)
        case "tenant_id":
            wanted = created(indexes.principals_of_tenant(request.tenant_id), request)
        case _:
            return fill(reader, request, PrincipalIdList(), everything(keys.PRINCIPAL), pick=pick)
    return fill(reader, request, PrincipalIdList(), wanted)


@query("GetQuota", QuotaId, (ACL_QUOTA, READ), "tenant.id")
def get_quota(reader: Reader, request: QuotaId) -> Quota:
    tenant, principal = request.tenant.id, request.principal.id
    missing = f"Could not find quota {tenant}{principal and f'/{principal}'}"
    return get(reader, QUOTAS, quota_key(tenant, principal), missing)


@query("SearchQuota", SearchQuotaRequest, (ACL_QUOTA, READ), "tenant_id")
def search_quota(reader: Reader, request: SearchQuotaRequest) -> QuotaIdList:
    """Finds quotas, ordered by id: a tenant's own quota comes before those of its principals.

    Raises INVALID_ARGUMENT for a principal without its tenant.
    """
    if request.HasField("principal") and not request.HasField("tenant_id"):
        raise invalid("Must provide tenant_id when searching by principal")
    prefix = keys.QUOTA
    if request.HasField("tenant_id"):
        prefix += keys.text(request.tenant_id)
    if request.HasField("principal"):
        prefix += keys.text(request.principal.id)
    return fill(reader, request, QuotaIdList(), everything(prefix), pick=ids_of(QUOTAS))
