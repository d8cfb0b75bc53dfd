import math

import pytest
from google.protobuf.timestamp_pb2 import Timestamp
from hypothesis import given
from hypothesis import strategies as st

from konik.api.pb.enums_pb2 import (
    BOOL,
    BYTES,
    DOUBLE,
    INT,
    STR,
    WF_RUN_ID,
    VariableType,
)
from konik.api.pb.values_pb2 import Array, VariableValue
from konik.statemachine.limits import WF_RUN_ID_ANCESTORS_MAX
from konik.statemachine.values.casts import cast, coerce, to_text
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.types import primitive
from konik.statemachine.values.value import of_bytes, of_double, of_int, of_str
from tests.unit.statemachine.values.samples import CHILD

V = VariableValue


@pytest.mark.parametrize(
    ("source", "target", "expected"),
    [
        pytest.param(of_int(5), DOUBLE, of_double(5.0), id="INT-DOUBLE"),
        pytest.param(of_int(2**53 + 1), DOUBLE, of_double(2.0**53), id="INT-DOUBLE-nearest"),
        pytest.param(of_double(2.9), INT, of_int(2), id="DOUBLE-INT-truncates"),
        pytest.param(of_double(-2.9), INT, of_int(-2), id="DOUBLE-INT-truncates-toward-zero"),
        pytest.param(of_double(1e300), INT, of_int(2**63 - 1), id="DOUBLE-INT-saturates-above"),
        pytest.param(of_double(-math.inf), INT, of_int(-(2**63)), id="DOUBLE-INT-saturates-below"),
        pytest.param(of_double(math.nan), INT, of_int(0), id="DOUBLE-INT-nan"),
        pytest.param(of_str("05"), INT, of_int(5), id="STR-INT-leading-zero"),
        pytest.param(of_str("+5"), INT, of_int(5), id="STR-INT-plus"),
        pytest.param(of_str(str(-(2**63))), INT, of_int(-(2**63)), id="STR-INT-least"),
        pytest.param(of_str(" 1e3\n"), DOUBLE, of_double(1000.0), id="STR-DOUBLE-exponent-and-blanks"),
        pytest.param(of_str("Infinity"), DOUBLE, of_double(math.inf), id="STR-DOUBLE-infinity"),
        pytest.param(of_str("-.5"), DOUBLE, of_double(-0.5), id="STR-DOUBLE-no-whole"),
        pytest.param(of_str(" TrUe "), BOOL, V(bool=True), id="STR-BOOL-any-case"),
        pytest.param(of_str("false"), BOOL, V(bool=False), id="STR-BOOL-false"),
        pytest.param(of_str("né"), BYTES, of_bytes("né".encode()), id="STR-BYTES"),
        pytest.param(of_str("parent_child"), WF_RUN_ID, V(wf_run_id=CHILD), id="STR-WF_RUN_ID"),
        pytest.param(of_int(-12), STR, of_str("-12"), id="INT-STR"),
        pytest.param(V(bool=True), STR, of_str("true"), id="BOOL-STR"),
        pytest.param(V(wf_run_id=CHILD), STR, of_str("parent_child"), id="WF_RUN_ID-STR"),
        pytest.param(of_bytes("né".encode()), STR, of_str("né"), id="BYTES-STR"),
    ],
)
def test_a_cast_converts(source: VariableValue, target: VariableType, expected: VariableValue) -> None:
    assert cast(source, primitive(target)) == expected


@pytest.mark.parametrize(
    ("number", "text"),
    [
        (100.0, "100.0"),
        (3.14, "3.14"),
        (0.001, "0.001"),
        (0.0, "0.0"),
        (-0.0, "-0.0"),
        (9999999.0, "9999999.0"),
        (1e7, "1.0E7"),
        (1e-4, "1.0E-4"),
        (0.0009999, "9.999E-4"),
        (123456789.125, "1.23456789125E8"),
        (-1e22, "-1.0E22"),
        (1.7976931348623157e308, "1.7976931348623157E308"),
        (math.nan, "NaN"),
        (math.inf, "Infinity"),
        (-math.inf, "-Infinity"),
    ],
)
def test_a_double_is_written_in_the_form_of_the_java_clients(number: float, text: str) -> None:
    assert to_text(of_double(number)) == text


@pytest.mark.parametrize(
    ("source", "target"),
    [
        (text, target)
        for target, texts in (
            (INT, ("5.0", " 5", "", "1_000", "٣", "9223372036854775808", "abc", "0x5")),
            (DOUBLE, ("", "1_0", "inf", "nan", "1,5", "abc", "0x1p3", "1e")),
            (BOOL, ("yes", "1", "")),
        )
        for text in texts
    ],
)
def test_a_text_that_is_no_such_value_cannot_be_cast(source: str, target: VariableType) -> None:
    name = VariableType.Name(target)
    with pytest.raises(EvaluationError) as caught:
        cast(of_str(source), primitive(target))
    assert str(caught.value).startswith(f"Failed to cast value to {name}: Cannot parse STR as {name}; ")


def test_a_moment_outside_of_the_calendar_has_no_text() -> None:
    with pytest.raises(EvaluationError, match="TIMESTAMP"):
        to_text(V(utc_timestamp=Timestamp(seconds=2**60)))


def test_bytes_that_are_no_text_cannot_become_one() -> None:
    with pytest.raises(EvaluationError, match="UTF-8"):
        cast(of_bytes(b"\xff"), primitive(STR))


def test_a_wf_run_id_with_too_many_ancestors_is_not_made() -> None:
    deepest = "_".join("a" * (WF_RUN_ID_ANCESTORS_MAX + 1))
    assert to_text(cast(of_str(deepest), primitive(WF_RUN_ID))) == deepest
    with pytest.raises(EvaluationError, match="WF_RUN_ID"):
        cast(of_str(f"{deepest}_a"), primitive(WF_RUN_ID))


def test_values_that_are_not_primitive_have_no_conversion() -> None:
    array = V(array=Array())
    for convert in (lambda: cast(array, primitive(STR)), lambda: coerce(array, primitive(STR)), lambda: to_text(array)):
        with pytest.raises(EvaluationError, match="ARRAY"):
            convert()


@given(st.floats(allow_nan=False))
def test_a_double_survives_its_text(number: float) -> None:
    back = cast(cast(of_double(number), primitive(STR)), primitive(DOUBLE)).double
    assert back == number and math.copysign(1, back) == math.copysign(1, number)


@given(st.integers(min_value=-(2**63), max_value=2**63 - 1))
def test_an_int_survives_its_text(number: int) -> None:
    assert cast(cast(of_int(number), primitive(STR)), primitive(INT)) == of_int(number)


@given(st.text())
def test_a_text_survives_its_bytes(text: str) -> None:
    assert cast(cast(of_str(text), primitive(BYTES)), primitive(STR)) == of_str(text)


@given(st.lists(st.text(alphabet="ab-", min_size=1), min_size=1, max_size=5))
def test_a_wf_run_id_survives_its_text(parts: list[str]) -> None:
    text = "_".join(parts)
    wf_run_id = cast(of_str(text), primitive(WF_RUN_ID))
    assert wf_run_id.wf_run_id.id == parts[-1]
    assert to_text(wf_run_id) == text
