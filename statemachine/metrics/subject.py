"""The subject of a metric window: a version of a WfSpec, a TaskDef, a whole tenant, or a quota."""

from typing import NamedTuple

from konik.api.pb.enums_pb2 import QUOTA_USAGE_METRIC, TASK_METRIC, WORKFLOW_METRIC, MetricWindowType
from konik.api.pb.ids_pb2 import MetricWindowId, QuotaId
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import set_timestamp


class Subject(NamedTuple):
    """Without a name, the subject is the tenant's total for that type. A quota's name is that of its principal."""

    tenant: str
    type: MetricWindowType
    name: str = ""
    major: int = 0
    revision: int = 0

    @property
    def total(self) -> Subject:
        """The tenant's total that includes this subject."""
        return Subject(self.tenant, self.type)

    def id(self, start_ms: int) -> MetricWindowId:
        """Returns the id of the subject's window for the minute that starts at `start_ms`."""
        id = MetricWindowId(metric_type=self.type)
        id.tenant_id.id = self.tenant
        set_timestamp(id.window_start, start_ms)
        if self.type == QUOTA_USAGE_METRIC:
            id.quota_id.tenant.id = self.tenant
            if self.name:
                id.quota_id.principal.id = self.name
        elif self.name and self.type == WORKFLOW_METRIC:
            spec = id.wf_spec_id
            spec.name, spec.major_version, spec.revision = self.name, self.major, self.revision
        elif self.name:
            id.task_def_id.name = self.name
        return id

    @property
    def key(self) -> bytes:
        """The subject, encoded as a part of a key."""
        return _key(*self)


@keys.cached(4096)
def _key(tenant: str, type: MetricWindowType, name: str, major: int, revision: int) -> bytes:
    numbers = keys.number(major) + keys.number(revision)
    return keys.text(tenant) + keys.number(type) + keys.text(name) + numbers


def prefix(tenant: str, type: MetricWindowType, name: str) -> bytes:
    """Returns the start of the keys of all versions of one subject. Without a name, of all subjects of that type."""
    return keys.text(tenant) + keys.number(type) + (keys.text(name) if name else b"")


def of_window(tenant: str, id: MetricWindowId) -> Subject:
    """Returns the subject of a window's id. Only totals need `metric_type`; for others the id implies it."""
    match id.WhichOneof("id"):
        case "wf_spec_id":
            spec = id.wf_spec_id
            return Subject(tenant, WORKFLOW_METRIC, spec.name, spec.major_version, spec.revision)
        case "task_def_id":
            return Subject(tenant, TASK_METRIC, id.task_def_id.name)
        case "quota_id":
            return of_quota(id.quota_id)
        case _:
            return Subject(tenant, id.metric_type)


def of_quota(id: QuotaId) -> Subject:
    return Subject(id.tenant.id, QUOTA_USAGE_METRIC, id.principal.id)
