"""Making a value one of a declared type, without a cast and to any depth."""

import pytest

from konik.api.pb.enums_pb2 import DOUBLE, INT, JSON_ARR, STR, VariableType
from konik.api.pb.values_pb2 import Array, InlineMapDef, Map, TypeDefinition, VariableValue
from konik.statemachine.values.conform import assign, conform
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.types import PRIMITIVES, array_of, compatible, map_of, primitive, type_of
from konik.statemachine.values.value import NULL, of_double, of_int, of_str
from tests.unit.statemachine.known_struct_defs import STRUCT_DEFS, struct, struct_type
from tests.unit.statemachine.values.samples import SAMPLES

V = VariableValue
INTS, DOUBLES = array_of(primitive(INT)), array_of(primitive(DOUBLE))
STOCK = map_of(primitive(STR), primitive(DOUBLE))


@pytest.mark.parametrize("target", PRIMITIVES, ids=VariableType.Name)
@pytest.mark.parametrize("source", PRIMITIVES, ids=VariableType.Name)
def test_what_needs_no_cast_is_converted(source: VariableType, target: VariableType) -> None:
    value = SAMPLES[source]
    if compatible(primitive(target), primitive(source)):
        assert type_of(conform(value, primitive(target), STRUCT_DEFS)) == primitive(target)
    else:
        with pytest.raises(EvaluationError) as caught:
            conform(value, primitive(target), STRUCT_DEFS)
        assert VariableType.Name(source) in str(caught.value) and VariableType.Name(target) in str(caught.value)


def test_arrays_and_maps_carry_their_types_and_what_is_in_them_has_them() -> None:
    rows = conform(V(array=Array(items=[V(array=Array(items=[of_int(1), NULL]))])), array_of(DOUBLES), STRUCT_DEFS)
    (row,) = rows.array.items
    assert list(row.array.items) == [of_double(1), NULL]
    assert (type_of(rows), type_of(row)) == (array_of(DOUBLES), DOUBLES)
    stock = conform(V(map=Map(entries=[Map.Entry(key=of_int(1), value=of_int(2))])), STOCK, STRUCT_DEFS)
    assert list(stock.map.entries) == [Map.Entry(key=of_str("1"), value=of_double(2))]
    assert type_of(stock) == STOCK


def test_a_struct_gets_the_version_and_the_masks_of_its_type_at_any_depth() -> None:
    given = struct("car", 7, owner=struct("person", 0, name=of_str("Ada"), secret=of_str("1815"), pet=of_int(1)))
    car = conform(given, struct_type("car", 0), STRUCT_DEFS).struct
    owner = car.struct.fields["owner"].value.struct
    assert (car.struct_def_id.version, owner.struct_def_id.version) == (0, 1)
    assert {name: field.masked for name, field in owner.struct.fields.items()} == {
        "name": False,
        "secret": True,
        "pet": False,
    }


def test_the_value_that_was_given_stays_as_it_is() -> None:
    given = V(array=Array(items=[of_int(1)]))
    before = given.SerializeToString()
    conform(given, DOUBLES, STRUCT_DEFS)
    assert given.SerializeToString() == before


def test_an_array_that_says_what_it_holds_is_assigned_only_to_one_of_the_same() -> None:
    ints = conform(V(array=Array(items=[of_int(1)])), INTS, STRUCT_DEFS)
    assert assign(ints, INTS, STRUCT_DEFS) is ints
    with pytest.raises(EvaluationError, match="Array<INT> is not compatible with expected type Array<DOUBLE>"):
        assign(ints, DOUBLES, STRUCT_DEFS)
    assert type_of(assign(V(array=Array(items=[of_int(1)])), DOUBLES, STRUCT_DEFS)) == DOUBLES


def test_a_struct_is_checked_anew_against_another_version() -> None:
    old = conform(struct("person", 0, name=of_str("Ada")), struct_type("person", 0), STRUCT_DEFS)
    new = assign(old, struct_type("person", 1), STRUCT_DEFS)
    assert new.struct.struct_def_id.version == 1
    with pytest.raises(EvaluationError, match="StructDef person with version 9 does not exist"):
        assign(old, struct_type("person", 9), STRUCT_DEFS)


@pytest.mark.parametrize(
    ("value", "declared"),
    [
        (V(json_arr="[1]"), INTS),
        (V(array=Array()), primitive(JSON_ARR)),
        (V(map=Map()), INTS),
        (V(array=Array()), TypeDefinition(inline_map_def=InlineMapDef())),
        (struct("person", 0, name=of_str("Ada")), struct_type("car", 0)),
        (of_str("Ada"), struct_type("person", 0)),
    ],
)
def test_kinds_of_values_are_never_mixed(value: VariableValue, declared: TypeDefinition) -> None:
    for convert in (conform, assign):
        with pytest.raises(EvaluationError, match="is not compatible with expected type"):
            convert(value, declared, STRUCT_DEFS)
