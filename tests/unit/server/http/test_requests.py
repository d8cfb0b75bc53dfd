"""HTTP serves every service, and drops nothing that a request says about a field which the node knows."""

import json

import pytest

from konik.api.pb.bulk_job_pb2 import CreateBulkJobRequest
from konik.api.pb.enums_pb2 import ERROR
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.queries_pb2 import SearchWfRunRequest
from konik.server.grpc.reflection import published_api
from konik.server.http.connect import SERVED
from konik.server.http.json_messages import InvalidJson, from_json


def test_every_published_service_is_served():
    assert set(SERVED) == {name for name in published_api()[1] if not name.startswith("grpc.")}


@pytest.mark.parametrize("is_connect_client", [True, False])
@pytest.mark.parametrize(
    ("kind", "document", "field"),
    [
        (SearchWfRunRequest, {"status": "FAILED"}, "status"),
        (SearchWfRunRequest, {"status": "error"}, "status"),
        (SearchWfRunRequest, {"statuses": ["ERROR", "FAILED"]}, "statuses"),
        (CreateBulkJobRequest, {"bulk_delete_wf_run": {"wfRunStatus": "DONE"}}, "bulkDeleteWfRun.wfRunStatus"),
        (
            PutWfSpecRequest,
            {"threadSpecs": {"main": {"variableDefs": [{"accessLevel": "ALL"}]}}},
            "threadSpecs.variableDefs.accessLevel",
        ),
    ],
)
def test_an_unknown_enum_name_is_refused_with_the_known_ones(kind, document, field, is_connect_client):
    with pytest.raises(InvalidJson, match=rf"the field {field} has no value '\w+'; write one of \w+, \w+"):
        from_json(json.dumps(document).encode(), kind, ignore_unknown=is_connect_client)


@pytest.mark.parametrize("status", ["ERROR", ERROR, str(ERROR)])
def test_a_newer_client_may_send_unknown_fields_also_with_enums(status):
    document = {"status": status, "mood": "FAILED", "inputFilters": [{"path": "a", "mode": "LIKE"}], "statuses": None}
    read = from_json(json.dumps(document).encode(), SearchWfRunRequest, ignore_unknown=True)
    assert SearchWfRunRequest.FromString(read) == SearchWfRunRequest(status=ERROR, input_filters=[{"path": "a"}])
