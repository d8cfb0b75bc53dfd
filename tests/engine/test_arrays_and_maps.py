"""Native arrays and maps: typed when they come in, computed with, and walked over by threads."""

from collections.abc import Callable
from typing import Any

import pytest
from google.protobuf import text_format
from littlehorse.workflow import WorkflowThread

from konik.api.pb.expressions_pb2 import VariableMutation
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.values_pb2 import TypeDefinition, VariableValue
from konik.statemachine.rejection import Code
from konik.testing.engine import Refused
from tests.engine.reading import last_failure, run_of, status_of, variable
from tests.engine.workshop import Cluster, value

TYPES = {
    "ints": "inline_array_def { array_type { primitive_type: INT } }",
    "doubles": "inline_array_def { array_type { primitive_type: DOUBLE } }",
    "rows": "inline_array_def { array_type { inline_array_def { array_type { primitive_type: INT } } } }",
    "stock": "inline_map_def { key_type { primitive_type: STR } value_type { primitive_type: INT } }",
    "names": "inline_map_def { key_type { primitive_type: INT } value_type { primitive_type: STR } }",
    "n": "primitive_type: INT",
    "s": "primitive_type: STR",
    "b": "primitive_type: BOOL",
    "j": "primitive_type: JSON_OBJ",
}


def array(*items: Any) -> VariableValue:
    made = VariableValue()
    made.array.items.extend(map(value, items))
    return made


def mapping(entries: dict[Any, Any]) -> VariableValue:
    made = VariableValue()
    made.map.SetInParent()
    for key, content in entries.items():
        made.map.entries.add(key=value(key), value=value(content))
    return made


def plain(of: VariableValue) -> Any:
    """A value as Python has it."""
    match of.WhichOneof("value"):
        case None:
            return None
        case "array":
            return [plain(item) for item in of.array.items]
        case "map":
            return {plain(entry.key): plain(entry.value) for entry in of.map.entries}
        case kind:
            return getattr(of, kind)


def computing(*mutations: str) -> Callable[[PutWfSpecRequest], None]:
    """Declares a variable of each type, and lets the first edge carry out what is written in protobuf's text format."""

    def change(compiled: PutWfSpecRequest) -> None:
        thread = compiled.thread_specs["entrypoint"]
        for name, type in TYPES.items():
            declared = thread.variable_defs.add().var_def
            text_format.Parse(f"name: '{name}' type_def {{ {type} }}", declared)
        (edge,) = thread.nodes["0-entrypoint-ENTRYPOINT"].outgoing_edges
        edge.variable_mutations.extend(text_format.Parse(text, VariableMutation()) for text in mutations)

    return change


def nothing(thread: WorkflowThread) -> None:
    """Whatever is computed is added to it."""


def computed(cluster: Cluster, name: str, *mutations: str, **given: Any) -> Any:
    """What is in the variable of that name behind these mutations."""
    cluster.put_workflow(nothing, change=computing(*mutations))
    cluster.start(**given)
    assert status_of(cluster) == "COMPLETED", last_failure(cluster, 0, 0).message
    return plain(variable(cluster, name))


def operation(target: str, operation: str, right: str) -> str:
    return f"lhs_name: '{target}' operation: {operation} rhs_assignment {{ {right} }}"


def assignment(target: str, right: str) -> str:
    return operation(target, "ASSIGN", right)


def at(name: str, *path: str) -> str:
    """What a path leads to in a variable."""
    return f"variable_name: '{name}' lh_path {{ {' '.join(f'path {{ {selector} }}' for selector in path)} }}"


# --- Coming in ------------------------------------------------------------------------------------------------------


def test_what_is_in_them_gets_the_declared_type(cluster: Cluster) -> None:
    cluster.put_workflow(nothing, change=computing())
    wrong = array(1, 2)
    wrong.array.element_type.primitive_type = wrong.array.element_type.primitive_type
    cluster.start(doubles=wrong, stock=mapping({1: 5}), rows=array(array(1), array()))
    doubles, stock, rows = (variable(cluster, name) for name in ("doubles", "stock", "rows"))
    assert (plain(doubles), plain(stock), plain(rows)) == ([1.0, 2.0], {"1": 5}, [[1], []])
    assert text_format.MessageToString(doubles.array.element_type, as_one_line=True) == "primitive_type: DOUBLE"
    assert all(row.array.HasField("element_type") for row in rows.array.items)


@pytest.mark.parametrize(
    ("name", "given", "reason"),
    [
        ("ints", array(1, "two"), "item 1: Value of type STR is not compatible with expected type INT"),
        ("rows", array(array(1), array(1.5)), "item 1: item 0: Value of type DOUBLE"),
        ("stock", mapping({"a": "b"}), "value 0: Value of type STR"),
        ("names", mapping({"a": "b"}), "key 0: Value of type STR"),
        ("ints", value(1), "Value of type INT is not compatible with expected type Array<INT>"),
        ("ints", VariableValue(json_arr="[1]"), "Value of type JSON_ARR"),
        ("stock", array(), "is not compatible with expected type Map<STR, INT>"),
        ("stock", mapping({1: 1, "1": 2}), "a key is given twice"),
    ],
)
def test_what_does_not_fit_is_refused_with_its_place(
    cluster: Cluster, name: str, given: VariableValue, reason: str
) -> None:
    cluster.put_workflow(nothing, change=computing())
    with pytest.raises(Refused) as refused:
        cluster.start(**{name: given})
    assert refused.value.code is Code.INVALID_ARGUMENT
    assert reason in refused.value.message


def test_values_are_nested_only_so_deep_that_clients_can_read_them(cluster: Cluster) -> None:
    cluster.put_event_def("any")
    nested = array()
    for _ in range(11):
        nested = array(nested)
    assert cluster.event("any", nested).content == nested
    with pytest.raises(Refused, match="nested more than 12 deep"):
        cluster.event("any", array(nested))


# --- Computing ------------------------------------------------------------------------------------------------------

AB = mapping({"a": 1, "b": 2})
LITERAL_STOCK = "map_builder { entries { key { literal_value { str: 'a' } } value { literal_value { int: 9 } } } }"


@pytest.mark.parametrize(
    ("mutation", "given", "result"),
    [
        (operation("ints", "EXTEND", "literal_value { int: 3 }"), {"ints": array(1, 2)}, [1, 2, 3]),
        (operation("ints", "EXTEND", "variable_name: 'ints'"), {"ints": array(1, 2)}, [1, 2, 1, 2]),
        (operation("rows", "EXTEND", "variable_name: 'ints'"), {"rows": array(), "ints": array(1)}, [[1]]),
        (operation("rows", "EXTEND", "variable_name: 'rows'"), {"rows": array(array(1))}, [[1], [1]]),
        (operation("ints", "REMOVE_IF_PRESENT", "literal_value { int: 1 }"), {"ints": array(1, 2, 1)}, [2]),
        (operation("ints", "REMOVE_INDEX", "literal_value { int: 1 }"), {"ints": array(5, 6, 7)}, [5, 7]),
        (operation("stock", "EXTEND", LITERAL_STOCK), {"stock": AB}, {"a": 9, "b": 2}),
        (
            operation("stock", "REMOVE_KEY", "literal_value { str: 'a' }"),
            {"stock": AB},
            {"b": 2},
        ),
        (operation("stock", "REMOVE_KEY", "literal_value { str: 'z' }"), {"stock": mapping({"a": 1})}, {"a": 1}),
        (assignment("stock", LITERAL_STOCK), {}, {"a": 9}),
        (assignment("n", "size_of { operand { variable_name: 'ints' } }"), {"ints": array(1, 1, 1)}, 3),
        (assignment("n", at("ints", "index: 1")), {"ints": array(5, 6)}, 6),
        (assignment("n", at("stock", "key: 'a'")), {"stock": mapping({"a": 1})}, 1),
        (assignment("n", at("stock", "key: 'z'")), {"stock": mapping({"a": 1})}, None),
        (assignment("s", at("names", "key: '1'")), {"names": mapping({1: "x"})}, None),
        (
            assignment("s", at("names", "dynamic { variable_name: 'n' }")),
            {"names": mapping({1: "x"}), "n": 1},
            "x",
        ),
        (
            assignment("n", at("rows", "index: 0", "dynamic { variable_name: 'n' }")),
            {"rows": array(array(7, 8)), "n": 1},
            8,
        ),
        (assignment("n", at("j", "key: 'a.b'", "index: -1")), {"j": {}}, 2),
        (
            assignment(
                "s", "format_string { format { literal_value { str: '{0}' } } args { variable_name: 'stock' } }"
            ),
            {"stock": mapping({"a": 1})},
            '{"a":1}',
        ),
    ],
)
def test_what_is_computed_with_them(cluster: Cluster, mutation: str, given: dict[str, Any], result: Any) -> None:
    target = mutation.split("'")[1]
    if "j" in given:
        given = {"j": VariableValue(json_obj='{"a.b":[1,2]}')}
    assert computed(cluster, target, mutation, **given) == result


@pytest.mark.parametrize(
    ("path", "right", "given", "result"),
    [
        ("stock", "key: 'a'", {"stock": AB}, {"a": 7, "b": 2}),
        ("stock", "key: 'new'", {"stock": mapping({"a": 1})}, {"a": 1, "new": 7}),
        ("ints", "index: 0", {"ints": array(1, 2)}, [7, 2]),
        ("rows", "index: 0 } path { index: 1", {"rows": array(array(1, 2))}, [[1, 7]]),
        ("stock", "dynamic { variable_name: 's' }", {"stock": mapping({"a": 1}), "s": "a"}, {"a": 7}),
        (
            "j",
            "key: \"it's\" } path { key: 'b'",
            {"j": VariableValue(json_obj='{"it\'s":{}}')},
            '{"it\\u0027s":{"b":7}}',
        ),
    ],
)
def test_one_part_is_changed(cluster: Cluster, path: str, right: str, given: dict[str, Any], result: Any) -> None:
    mutation = f"{assignment(path, 'literal_value { int: 7 }')} lhs_lh_path {{ path {{ {right} }} }}"
    assert computed(cluster, path, mutation, **given) == result


@pytest.mark.parametrize(
    ("left", "comparator", "right", "holds"),
    [
        ("literal_value { int: 2 }", "IN", "variable_name: 'ints'", True),
        ("literal_value { str: '2' }", "IN", "variable_name: 'ints'", False),
        ("literal_value { str: 'a' }", "IN", "variable_name: 'stock'", True),
        ("literal_value { int: 1 }", "NOT_IN", "variable_name: 'stock'", True),
        ("variable_name: 'ints'", "IN", "variable_name: 'rows'", True),
        ("variable_name: 'ints'", "EQUALS", "variable_name: 'ints'", True),
        ("variable_name: 'stock'", "NOT_EQUALS", LITERAL_STOCK, True),
    ],
)
def test_how_they_are_compared(cluster: Cluster, left: str, comparator: str, right: str, holds: bool) -> None:
    comparison = f"expression {{ lhs {{ {left} }} comparator: {comparator} rhs {{ {right} }} }}"
    given = {"ints": array(1, 2), "rows": array(array(1, 2)), "stock": mapping({"a": 1})}
    assert computed(cluster, "b", assignment("b", comparison), **given) is holds


@pytest.mark.parametrize(
    ("mutation", "reason"),
    [
        (operation("ints", "EXTEND", "literal_value { str: '5' }"), r"Cannot extend a Array<INT> with a STR"),
        (operation("ints", "ADD", "literal_value { int: 5 }"), "Cannot add to a Array<INT>"),
        (operation("stock", "EXTEND", "variable_name: 'names'"), "Cannot extend a Map<STR, INT> with a Map<INT, STR>"),
        (operation("stock", "REMOVE_IF_PRESENT", "literal_value { str: 'a' }"), "Cannot remove an element from a Map"),
        (assignment("ints", "variable_name: 'doubles'"), "Cannot assign Array<DOUBLE> to Array<INT>"),
        (assignment("n", "size_of { operand { variable_name: 'stock' } }"), r"size\(\) only supports"),
        (assignment("n", at("stock", "index: 1")), "Expected key selector for Map type"),
        (assignment("n", at("ints", "key: 'a'")), "Expected numeric index selector"),
        (assignment("n", at("s", "key: 'a'")), "Failed fetching LHPath to 'a' on Type"),
        (
            assignment(
                "stock",
                "map_builder { entries { key { literal_value { str: 'a' } } value { literal_value { int: 1 } } }"
                " entries { key { literal_value { str: 'b' } } value { literal_value { str: 'c' } } } }",
            ),
            "The values of a map builder must be of one type",
        ),
    ],
)
def test_what_can_never_work_is_not_registered(cluster: Cluster, mutation: str, reason: str) -> None:
    with pytest.raises(Refused, match=reason) as refused:
        cluster.put_workflow(nothing, change=computing(mutation))
    assert refused.value.code is Code.INVALID_ARGUMENT


@pytest.mark.parametrize(
    ("mutation", "reason"),
    [
        (assignment("n", at("ints", "index: 9")), "Index out of bounds"),
        (assignment("n", at("ints", "index: -1")), "Array index cannot be negative"),
        (operation("ints", "REMOVE_INDEX", "literal_value { int: 9 }"), "Index out of bounds"),
        (operation("ints", "EXTEND", "variable_name: 'n'"), "NULL cannot be added to an ARRAY"),
        (
            assignment("n", at("rows", "index: 0")).replace("'n'", "'ints'"),
            "Cannot 'get'",
        ),
        (assignment("ints", "variable_name: 'j' json_path: '$.list'"), "Value of type JSON_ARR"),
    ],
)
def test_what_fails_when_it_is_computed(cluster: Cluster, mutation: str, reason: str) -> None:
    cluster.put_workflow(nothing, change=computing(mutation))
    cluster.start(ints=array(1), j=VariableValue(json_obj='{"list":[1]}'))
    failure = last_failure(cluster, 0, 0)
    assert failure.failure_name == "VAR_SUB_ERROR"
    assert reason in failure.message


# --- Threads --------------------------------------------------------------------------------------------------------


def test_a_thread_is_started_for_each_item_of_an_array(cluster: Cluster) -> None:
    cluster.put_task_def("work", "on:INT")

    def workflow(thread: WorkflowThread) -> None:
        def each(child: WorkflowThread) -> None:
            child.execute("work", child.declare_int("INPUT"))

        thread.wait_for_threads(thread.spawn_thread_for_each(thread.declare_json_arr("items"), each, "each"))

    def change(compiled: PutWfSpecRequest) -> None:
        items = compiled.thread_specs["entrypoint"].variable_defs[0]
        items.var_def.type_def.CopyFrom(text_format.Parse(TYPES["ints"], TypeDefinition()))

    cluster.put_workflow(workflow, change=change)
    cluster.start(items=array(4, 5))
    assert len(run_of(cluster).thread_runs) == 3
    given = [cluster.poll("work") for _ in range(2)]
    assert [task and task.variables[0].value.int for task in given] == [4, 5]
