"""What is masked stays hidden in whatever holds it."""

import pytest
from google.protobuf.message import Message

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.node_run_pb2 import Failure, NodeRun
from konik.api.pb.queries_pb2 import VariableList
from konik.api.pb.task_run_pb2 import TaskRun, VarNameAndVal
from konik.api.pb.values_pb2 import Array, Map, VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import ThreadRun, WfRun
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.values.value import MASK, NULL, of_int, of_json_obj, of_str

V = VariableValue


def secretive() -> VariableValue:
    """A struct with a masked field."""
    made = V()
    made.struct.struct.fields["name"].value.str = "Ada"
    made.struct.struct.fields["secret"].value.str = "hunter2"
    made.struct.struct.fields["secret"].masked = True
    return made


@pytest.mark.parametrize("value", [of_int(5), NULL, of_json_obj('{"secret":1}')])
def test_the_mask_hides_value_and_type(value: VariableValue) -> None:
    assert visible(Variable(value=value, masked=True)).value == MASK == of_str("*****")
    assert visible(Variable(value=value)).value == value


@pytest.mark.parametrize(
    "holder",
    [
        Variable(value=secretive()),
        VariableList(results=[Variable(value=V(array=Array(items=[secretive()])))]),
        TaskRun(input_variables=[VarNameAndVal(value=V(map=Map(entries=[Map.Entry(value=secretive())])))]),
        NodeRun(failures=[Failure(content=secretive())]),
        WfRun(thread_runs=[ThreadRun(output=secretive())]),
        ExternalEvent(content=secretive()),
    ],
    ids=lambda holder: type(holder).__name__,
)
def test_masked_fields_of_structs_are_hidden_wherever_the_struct_is(holder: Message) -> None:
    shown = str(visible(holder))
    assert "hunter2" not in shown
    assert "*****" in shown and "Ada" in shown
