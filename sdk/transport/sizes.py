"""The size limits of requests, for the one refusal that a node cannot word.

gRPC drops a request above `RECEIVED_BYTES_MAX` before the node sees it, and names that size. Most requests have a lower
limit, which is the one that the caller must meet. A test compares this table with `statemachine/limits/admission.py`.
"""

from typing import Final

RECEIVED_BYTES_MAX: Final = 8 << 20

_DEFAULT_BYTES_MAX: Final = 2 << 20
_BYTES_MAX: Final = {
    "RunWfRequest": 8 << 20,
    "RunWfsRequest": 8 << 20,
    "ScheduleWfRequest": 4 << 20,
    "PutCheckpointRequest": 4 << 20,
    "PutExternalEventRequest": 4 << 20,
    "PutCorrelatedEventRequest": 4 << 20,
    "PutRequestRequest": 4 << 20,
    "RepairWfRunRequest": 4 << 20,
    "CompleteTaskRequest": 1_047_000,
}
_WITH_VALUES: Final = {*_BYTES_MAX, "ReportTaskRun", "CompleteUserTaskRunRequest"}

USE_STORED: Final = "Declare a large value as Annotated[T, Stored()]"


def too_large(request: str, size: int) -> str:
    """Returns the message with which a node refuses a request of this type and size."""
    message = f"the {request} has {size:,} bytes; the limit is {_BYTES_MAX.get(request, _DEFAULT_BYTES_MAX):,}"
    return f"{message}. {USE_STORED}" if request in _WITH_VALUES else message
