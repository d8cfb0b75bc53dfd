"""What no definition may contain, whatever it means."""

from typing import Any

import pytest
from google.protobuf import text_format
from google.protobuf.descriptor_pool import Default

from konik.api.pb.enums_pb2 import INT, JSON_OBJ
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest, PutWfSpecRequest
from konik.statemachine import limits
from konik.statemachine.plan.intake import PLACES, admitted
from konik.statemachine.rejection import Code, Rejection
from tests.unit.statemachine.known_struct_defs import STRUCT_DEFS


def refusal(definition: Any) -> Rejection:
    with pytest.raises(Rejection) as refused:
        admitted(definition, "It", STRUCT_DEFS)
    return refused.value


def content(text: str) -> str:
    """A WfSpec whose EXIT node returns the given assignment."""
    node = f"exit {{ return_content {{ {text} }} }}"
    return f"thread_specs {{ key: 't' value {{ nodes {{ key: 'n' value {{ {node} }} }} }} }}"


def variable(type: str) -> str:
    return f"thread_specs {{ key: 't' value {{ variable_defs {{ var_def {{ name: 'v' type_def {{ {type} }} }} }} }} }}"


def edge(mutation: str) -> str:
    return (
        "thread_specs { key: 't' value { nodes { key: 'n' value {"
        f" outgoing_edges {{ sink_node_name: 's' variable_mutations {{ {mutation} }} }} }} }} }} }}"
    )


def test_the_places_are_parts_of_the_contract() -> None:
    for field in PLACES:
        Default().FindFieldByName(field)


@pytest.mark.parametrize(
    "text, message",
    [
        pytest.param("allowed_updates: 9", "It: 9 is no AllowedUpdateType", id="of the request"),
        pytest.param(variable("primitive_type: 77"), "It: ThreadSpec t: Variable v: 77 is no VariableType", id="type"),
        pytest.param(
            content("expression { comparator: 8 }"), "It: ThreadSpec t: Node n: 8 is no Comparator", id="comparator"
        ),
        pytest.param(
            edge("operation: 12"),
            "It: ThreadSpec t: Node n: Edge with sink node s: 12 is no VariableMutationType",
            id="operation",
        ),
    ],
)
def test_a_number_that_the_contract_does_not_know_is_refused(text: str, message: str) -> None:
    refused = refusal(text_format.Parse(text, PutWfSpecRequest()))
    assert refused.code == Code.INVALID_ARGUMENT
    assert refused.message == message


def nested(depth: int) -> PutWfSpecRequest:
    """A request in which an assignment has `depth` more inside of it, two messages each."""
    request = PutWfSpecRequest()
    inner = request.thread_specs["t"].nodes["n"].exit.return_content
    for _ in range(depth):
        inner = inner.size_of.operand
    inner.literal_value.int = 1
    return request


def test_a_definition_may_be_nested_up_to_the_limit() -> None:
    # The request, thread, node, exit, the outermost assignment and the innermost value are messages too.
    deepest = (limits.DEFINITION_DEPTH_MAX - 6) // 2
    admitted(nested(deepest), "It", STRUCT_DEFS)
    refused = refusal(nested(deepest + 1))
    assert refused.code == Code.INVALID_ARGUMENT
    assert f"nested deeper than {limits.DEFINITION_DEPTH_MAX} messages" in refused.message


def test_a_definition_may_have_parts_up_to_the_limit() -> None:
    request = PutTaskDefRequest()
    for _ in range(limits.DEFINITION_MESSAGES_MAX - 1):
        request.input_vars.add()
    admitted(request, "It", STRUCT_DEFS)
    request.input_vars.add()
    refused = refusal(request)
    assert refused.code == Code.INVALID_ARGUMENT
    assert refused.message == f"It has more than {limits.DEFINITION_MESSAGES_MAX} parts"


@pytest.mark.parametrize(
    "value, message",
    [
        pytest.param("json_obj: '{'", "Error deserializing JSON Obj", id="no JSON"),
        pytest.param("json_arr: '[1'", "Error deserializing JSON Arr", id="half a list"),
        pytest.param('json_obj: \'{"a": 1, "a": 2}\'', "given twice", id="a member twice"),
        pytest.param("utc_timestamp { seconds: 999999999999 }", "TIMESTAMP", id="a moment out of range"),
    ],
)
def test_a_value_that_is_none_is_refused(value: str, message: str) -> None:
    refused = refusal(text_format.Parse(content(f"literal_value {{ {value} }}"), PutWfSpecRequest()))
    assert refused.code == Code.INVALID_ARGUMENT
    assert message in refused.message


@pytest.mark.parametrize(
    ("given", "stored"),
    [
        ("json_obj: '{\"a\": 1.10}'", "json_obj: '{\"a\":1.1}'"),
        ("json_obj: '[1, 2]'", "json_obj: '[1,2]'"),
        ("json_arr: ' {}'", "json_arr: '{}'"),
    ],
)
def test_a_json_text_gets_its_one_form_and_keeps_its_type(given: str, stored: str) -> None:
    definitions = [
        text_format.Parse(content(f"literal_value {{ {text} }}"), PutWfSpecRequest()) for text in (given, stored)
    ]
    assert admitted(definitions[0], "It", STRUCT_DEFS) == definitions[1]


def test_the_deprecated_type_of_a_variable_wins() -> None:
    request = text_format.Parse(
        "input_vars { name: 'i' type: INT masked_value: true type_def { primitive_type: STR } } input_vars {}",
        PutTaskDefRequest(),
    )
    old, untyped = admitted(request, "It", STRUCT_DEFS).input_vars
    assert old.type_def.primitive_type == INT
    assert old.type_def.masked
    assert not old.HasField("type")
    assert not old.HasField("masked_value")
    assert untyped.type_def.HasField("primitive_type")
    assert untyped.type_def.primitive_type == JSON_OBJ
