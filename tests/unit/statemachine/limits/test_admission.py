"""Every field of every request has a limit, which is checked before the log."""

import pytest
from google.protobuf.message_factory import GetMessageClass

from konik.api.pb.enums_pb2 import TASK_OUTPUT_SERDE_ERROR, TASK_PENDING, TASK_RUNNING, TASK_SUCCESS
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import RunWfRequest, ScheduleWfRequest
from konik.api.pb.task_requests_pb2 import PutCheckpointRequest, ReportTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.verdicts_pb2 import ValueVerdict
from konik.api.pb.worker_pb2 import WorkRequest
from konik.statemachine.limits import USE_STORED, admission
from konik.statemachine.rejection import Code, Rejection
from tests.limits.contract import REQUESTS, descend, sized_fields

ADMITTED = [ValueVerdict.DESCRIPTOR, *REQUESTS]
"""A worker's verdict is admitted apart from its stream's message."""
FIELDS = {name: (request, path) for request in ADMITTED for name, path in sized_fields(request).items()}
FIELDS |= {
    name: (ValueVerdict.DESCRIPTOR, path)
    for name, path in sized_fields(ValueVerdict.DESCRIPTOR).items()
    if FIELDS[name][0] is WorkRequest.DESCRIPTOR
}


def read(request):
    return admission.read(type(request), request.SerializeToString())


def refusal(request):
    with pytest.raises(Rejection) as refused:
        read(request)
    return refused.value


def test_the_table_has_exactly_the_strings_lists_and_maps_of_the_contract():
    assert set(admission.FIELDS) == set(FIELDS)
    assert set(admission.TOTALS) <= {request.name for request in ADMITTED}


def test_no_field_has_two_limits():
    assert sum(len(names.split()) for names in admission._FIELDS_BY_LIMIT.values()) == len(admission.FIELDS)


def filled(name, size):
    descriptor, (*parents, field) = FIELDS[name]
    request = GetMessageClass(descriptor)()
    message = descend(request, parents)
    content, is_map = getattr(message, field.name), field.message_type and field.message_type.GetOptions().map_entry
    if not field.is_repeated:
        setattr(message, field.name, (b"x" if field.type == field.TYPE_BYTES else "x") * size)
    elif is_map:
        for key in ["x" * size] if name.endswith("[]") else map(str, range(size)):
            content.get_or_create(key)
    elif name.endswith("[]"):
        content.append((b"x" if field.type == field.TYPE_BYTES else "x") * size)
    elif field.message_type:
        for _ in range(size):
            content.add()
    else:
        content.extend([{field.TYPE_STRING: "", field.TYPE_BYTES: b""}.get(field.type, 0)] * size)
    return request


@pytest.mark.parametrize("is_long_list", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_each_field_is_admitted_at_its_limit_and_refused_beyond_it(is_long_list):
    for name, limit in admission.FIELDS.items():
        if is_long_list != (limit.unit == "items" and limit.most > 1_000):
            continue
        descriptor = FIELDS[name][0]
        totals = admission.TOTALS.get(descriptor.name, admission.Totals())
        if descriptor is ReportTaskRun.DESCRIPTOR or limit.most >= totals.bytes_max:
            continue
        if name in admission._LARGE_FIELDS and admission.takes_large_values(GetMessageClass(descriptor)):
            continue  # Only the request's total limits it.
        refused = refusal(filled(name, limit.most + 1))
        expected = f"{name.removesuffix('[]')} has {limit.most + 1:,} {limit.unit}; the limit is "
        expected += limit.wording or f"{limit.most:,}"
        expected += f". {USE_STORED}" if name.startswith("VariableValue.") else ""
        assert (refused.code, refused.message.endswith(expected)) == (limit.code, True), refused.message
        if limit is not admission.VALUE_ITEMS_MAX:
            read(filled(name, limit.most))


def test_a_string_is_measured_in_bytes():
    assert "has 2,050 bytes" in refusal(ScheduleWfRequest(cron_expression="é" * 1025)).message


@pytest.mark.parametrize(
    ("value", "count", "message"),
    [
        ({"str": "x" * 1_200_000}, 9, "the RunWfRequest has 10,800,135 bytes; the limit is 10,485,760"),
        ({"json_arr": f"[{'0,' * 400_000}0]"}, 7, "has 2,800,007 JSON elements; the limit is 2,500,000"),
        ({"array": {"items": [{}] * 200_000}}, 2, "has 400,004 or more messages and list items; the limit is 301,000"),
    ],
    ids=["bytes", "JSON", "items"],
)
def test_a_request_has_limits_for_all_its_fields_together(value, count, message):
    refused = refusal(RunWfRequest(variables=dict.fromkeys("abcdefghi"[:count], VariableValue(**value))))
    message += f". {USE_STORED}"
    assert (refused.code, refused.message.endswith(message)) == (Code.RESOURCE_EXHAUSTED, True), refused.message


def test_nesting_has_a_limit():
    id = at = WfRunId()
    for _ in range(admission.DEPTH_MAX):
        at = at.parent_wf_run_id
    at.id = "root"
    assert read(id) == id
    at.parent_wf_run_id.id = "deeper"
    assert "nests more than 100 messages" in refusal(id).message


def test_a_map_cannot_hide_behind_another_member_of_its_oneof():
    hidden = VariableValue(struct={"struct": {"fields": {str(number): {} for number in range(20_001)}}})
    raw = b"".join(PutCheckpointRequest(value=each).SerializeToString() for each in (hidden, VariableValue(int=1)))
    with pytest.raises(Rejection, match="InlineStruct.fields has 20,001 items"):
        admission.read(PutCheckpointRequest, raw)


def test_small_requests_are_not_walked(monkeypatch):
    monkeypatch.delattr(admission, "_check")
    read(RunWfRequest(variables={"a": VariableValue(str="x" * 900)}))
    admission.canonical_report(ReportTaskRun(output=VariableValue(str="x" * 900)))


@pytest.mark.parametrize(
    ("result", "cause"),
    [
        ({"output": {"str": "x" * 11_000_000}}, "the ReportTaskRun has 11,000,0"),
        ({"error": {"classes": ["x"] * 1_001}}, "LHTaskError.classes has 1,001 items"),
    ],
    ids=["bytes", "items"],
)
def test_a_report_beyond_a_limit_becomes_the_report_of_that_failure(result, cause):
    report = ReportTaskRun(task_run_id={"task_guid": "0-1"}, attempt_number=2, status=TASK_SUCCESS, **result)
    (in_stream,) = read(WorkRequest(reports=[report])).reports
    for admitted in (read(report), ReportTaskRun.FromString(admission.canonical_report(in_stream))):
        assert (admitted.task_run_id, admitted.attempt_number) == (report.task_run_id, 2)
        assert admitted.status == TASK_OUTPUT_SERDE_ERROR
        assert admitted.error.message.startswith("RESOURCE_EXHAUSTED") and cause in admitted.error.message


@pytest.mark.parametrize("status", [TASK_RUNNING, TASK_PENDING])
def test_a_heartbeat_or_a_returned_attempt_beyond_a_limit_keeps_its_meaning(status):
    assert read(ReportTaskRun(status=status, log_output={"str": "x" * 11_000_000})) == ReportTaskRun(status=status)


def test_a_report_for_an_id_that_cannot_be_stored_is_refused():
    assert "TaskRunId.task_guid has" in refusal(ReportTaskRun(task_run_id={"task_guid": "x" * 2_000_000})).message
