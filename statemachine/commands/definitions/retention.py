"""PutRetention, which stores an operator's retention for a WfSpec or a tenant."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.retention_pb2 import PutRetentionRequest, Retention, RetentionRules
from konik.api.pb.security_pb2 import ACL_WORKFLOW, WRITE_METADATA
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.definitions import version_ids
from konik.statemachine.registry import command
from konik.statemachine.rejection import invalid, not_found
from konik.statemachine.storage.tables import RETENTION_RULES, retention_rules_key


@command(
    "PutRetention", PutRetentionRequest, (ACL_WORKFLOW, WRITE_METADATA), "wf_spec_name", since=version.RETENTION_RULES
)
def put_retention(context: Context, request: PutRetentionRequest) -> Empty:
    """Raises INVALID_ARGUMENT, or NOT_FOUND. A deleted WfSpec is found, because its runs outlive it."""
    name, key = request.wf_spec_name, retention_rules_key(context.tenant)
    rules = context.load(RETENTION_RULES, key) or RetentionRules()
    if name and name not in rules.by_name and not any(version_ids(context, name)):
        raise not_found(f"there is no workflow or job {name}")
    if request.retention.HasField("seconds") and not 0 < request.retention.seconds <= limits.TIME_MS_MAX // 1000:
        raise invalid(f"the retention is {request.retention.seconds} s; it must be positive, and under 8,000 years")
    if request.HasField("retention"):
        rules.by_name[name].CopyFrom(request.retention)
        rules.by_name[name].source = Retention.OVERRIDE if name else Retention.TENANT
    elif name in rules.by_name:
        del rules.by_name[name]
    context.save(RETENTION_RULES, key, rules if rules.by_name else None)
    return Empty()
