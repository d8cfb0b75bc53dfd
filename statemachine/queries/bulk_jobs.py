"""Reading bulk jobs and their progress."""

from konik.api.pb.bulk_job_pb2 import BulkJob, BulkJobIdList, GetBulkJobRequest, SearchBulkJobRequest
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.pagination import everything, fill, ids_of, in_key
from konik.statemachine.registry import query
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import BULK_JOBS, bulk_job_key


@query("GetBulkJob", GetBulkJobRequest, (ACL_WORKFLOW, READ), "id")
def get_bulk_job(reader: Reader, request: GetBulkJobRequest) -> BulkJob:
    return get(reader, BULK_JOBS, bulk_job_key(reader.tenant, request.id), f"Couldn't find BulkJob {request.id.id}")


@query("SearchBulkJob", SearchBulkJobRequest, (ACL_WORKFLOW, READ))
def search_bulk_job(reader: Reader, request: SearchBulkJobRequest) -> BulkJobIdList:
    """Finds the jobs with a status, ordered by creation time, or all jobs, ordered by id."""
    if not request.HasField("status"):
        wanted = everything(keys.BULK_JOB + keys.text(reader.tenant))
        return fill(reader, request, BulkJobIdList(), wanted, pick=ids_of(BULK_JOBS))
    if not in_key(request.status):
        return BulkJobIdList()
    return fill(reader, request, BulkJobIdList(), everything(indexes.bulk_jobs(reader.tenant, request.status)))
