"""PutTenant. Each tenant has its own definitions, runs and workers. The contract has no call that deletes one."""

from konik.api.pb.security_pb2 import ACL_TENANT, WRITE_METADATA, PutTenantRequest, Tenant
from konik.statemachine.context import Context
from konik.statemachine.names import require_tenant_id
from konik.statemachine.plan.intake import admitted
from konik.statemachine.registry import command
from konik.statemachine.storage.tables import TENANTS, tenant_key
from konik.statemachine.timing.timestamps import set_timestamp


@command("PutTenant", PutTenantRequest, (ACL_TENANT, WRITE_METADATA), "id")
def put_tenant(context: Context, request: PutTenantRequest) -> Tenant:
    """Creates the tenant, or replaces its output topic configuration. A request without one clears it.

    The configuration is only stored: Konik writes no topic. Raises INVALID_ARGUMENT.
    """
    require_tenant_id(request.id)
    request = admitted(request, f"Tenant {request.id}", context)
    key = tenant_key(request.id)
    tenant = context.load(TENANTS, key)
    if tenant is None:
        tenant = Tenant()
        tenant.id.id = request.id
        set_timestamp(tenant.created_at, context.now_ms)
    tenant.ClearField("output_topic_config")
    if request.HasField("output_topic_config"):
        tenant.output_topic_config.CopyFrom(request.output_topic_config)
    context.save(TENANTS, key, tenant)
    return tenant
