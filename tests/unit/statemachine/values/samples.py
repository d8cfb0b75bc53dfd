"""One value of each primitive type."""

from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.enums_pb2 import BOOL, BYTES, DOUBLE, INT, JSON_ARR, JSON_OBJ, STR, TIMESTAMP, WF_RUN_ID
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.values.value import of_bytes, of_double, of_int, of_str

V = VariableValue
CHILD = WfRunId(id="child", parent_wf_run_id=WfRunId(id="parent"))
MOMENT = Timestamp(seconds=1_700_000_000, nanos=123_456_789)


SAMPLES = {
    INT: of_int(7),
    DOUBLE: of_double(2.5),
    STR: of_str("true"),
    BOOL: V(bool=True),
    BYTES: of_bytes(b"abc"),
    WF_RUN_ID: V(wf_run_id=CHILD),
    TIMESTAMP: V(utc_timestamp=MOMENT),
    JSON_OBJ: V(json_obj='{"a": 1}'),
    JSON_ARR: V(json_arr="[1]"),
}
