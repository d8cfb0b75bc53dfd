"""The size limits of requests, for the one refusal that a node cannot word.

gRPC drops a request above `RECEIVED_BYTES_MAX` before the node sees it, and names that size. Most requests have a lower
limit, which is the one that the caller must meet. A test compares this table with `statemachine/limits/admission.py`.
"""

from typing import Final

RECEIVED_BYTES_MAX: Final = 12 << 20

LARGE_VALUE_BYTES_MAX: Final = 8_400_000
"""An input or a result of a `@workflow` or a job."""
LARGE_REQUEST_BYTES_MAX: Final = 10 << 20

_DEFAULT_BYTES_MAX: Final = 2 << 20
_WITH_LARGE_VALUES: Final = """
    RunWfRequest RunWfsRequest ScheduleWfRequest EditScheduleRequest RepairWfRunRequest CompleteTaskRequest
    SupplyResultRequest
    ConvertInputsRequest ConvertCallRequest ConvertReportRequest
""".split()
_BYTES_MAX: Final = dict.fromkeys(_WITH_LARGE_VALUES, LARGE_REQUEST_BYTES_MAX) | {
    "PutCheckpointRequest": 4 << 20,
    "PutExternalEventRequest": 4 << 20,
    "PutCorrelatedEventRequest": 4 << 20,
    "PutRequestRequest": 4 << 20,
}
_WITH_VALUES: Final = {*_BYTES_MAX, "ReportTaskRun", "CompleteUserTaskRunRequest"}

USE_STORED: Final = "Declare a large value as Annotated[T, Stored()]"


def too_large(request: str, size: int) -> str:
    """Returns the message with which a node refuses a request of this type and size."""
    message = f"the {request} has {size:,} bytes; the limit is {_BYTES_MAX.get(request, _DEFAULT_BYTES_MAX):,}"
    return f"{message}. {USE_STORED}" if request in _WITH_VALUES else message
