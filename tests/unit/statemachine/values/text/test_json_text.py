import json
import math
import re
from itertools import accumulate
from random import Random
from unittest.mock import patch

import pytest
from hypothesis import given
from hypothesis import strategies as st

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.values_pb2 import Array, Map, VariableValue
from konik.statemachine.limits import JSON_DEPTH_MAX
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.text import json_text
from konik.statemachine.values.text.json_text import Json
from konik.statemachine.values.value import NULL, of_bytes, of_double, of_int, of_str
from tests.unit.statemachine.known_struct_defs import struct

SCALARS = st.one_of(
    st.none(),
    st.booleans(),
    st.integers(min_value=-(2**63), max_value=2**63 - 1),
    st.floats(allow_nan=False, allow_infinity=False),
    st.text(max_size=5),
)
DOCUMENTS = st.recursive(
    SCALARS, lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.text(max_size=3), inner, max_size=4)
)


@pytest.mark.parametrize(
    ("text", "normalised"),
    [
        ('{ "b" : 1 , "a" : [ ] }', '{"b":1,"a":[]}'),
        ("[5,-0]", "[5,0]"),
        ("[1.0,1e3,1.10]", "[1.0,1000.0,1.1]"),
        ("[9223372036854775807]", "[9223372036854775807]"),
        ("[12345678901234567890]", "[1.2345678901234567E19]"),
        ('{"a":null}', '{"a":null}'),
        ("[12345678.9,0.0001,-0.0]", "[1.23456789E7,1.0E-4,-0.0]"),
        ('["é\\u00e9\\ud83d\\ude00\\/"]', '["éé😀/"]'),
        ('["\\n\\t\\u0000\\u007f"]', '["\\n\\t\\u0000\x7f"]'),
        ('{"<>":"&=\'\u2028\u2029"}', '{"\\u003c\\u003e":"\\u0026\\u003d\\u0027\\u2028\\u2029"}'),
    ],
)
def test_a_document_has_one_text(text: str, normalised: str) -> None:
    assert json_text.write(json_text.parse(text)) == normalised


@pytest.mark.parametrize("text", ["", "null", " null "])
def test_an_empty_text_and_null_hold_nothing(text: str) -> None:
    assert json_text.parse(text) is None


def test_integers_and_fractions_stay_apart() -> None:
    assert [type(x) for x in json_text.parse("[1,1.0,1e0,12345678901234567890]")] == [int, float, float, float]  # type: ignore[union-attr]


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ('{"a":1,"a":2}', "twice"),
        ("[1]x", "strict"),
        ("{a:1}", "strict"),
        ("{'a':1}", "strict"),
        ("[1,]", "strict"),
        ('{"a"=1}', "strict"),
        ("[NaN]", "NaN"),
        ("[-Infinity]", "Infinity"),
        ("[1e400]", "too large"),
        ("[" + "9" * 400 + "]", "too large"),
        ('["\\ud800"]', "surrogate"),
        ('["a\nb"]', "strict"),
        ("[01]", "strict"),
        ('["', "strict"),
        ("[" * (JSON_DEPTH_MAX + 1) + "]" * (JSON_DEPTH_MAX + 1), "deep"),
        ("[" * 100_000, "deep"),
    ],
)
def test_what_is_not_strict_json_is_refused(text: str, reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        json_text.parse(text)


def test_brackets_in_texts_do_not_count_as_depth() -> None:
    text = json.dumps(["[" * 500, '\\"[{' * 500, "}"])
    assert json_text.parse(text) == json.loads(text)


def test_the_deepest_document_can_be_read_and_written() -> None:
    text = "[" * JSON_DEPTH_MAX + "]" * JSON_DEPTH_MAX
    assert json_text.write(json_text.parse(text)) == text


def test_a_text_of_many_open_quotes_is_refused_quickly() -> None:
    with pytest.raises(ValueError):
        json_text.parse("[" * 101 + '"' + '\\"' * 200_000)


def test_a_document_too_deep_is_not_written() -> None:
    document: Json = []
    for _ in range(JSON_DEPTH_MAX):
        document = [document]
    with pytest.raises(EvaluationError, match="deep"):
        json_text.write(document)


def test_a_document_too_large_is_not_written() -> None:
    with pytest.raises(EvaluationError, match="longer"):
        json_text.write(["x" * 1_000_000, "y" * 1_000_000])


@pytest.mark.parametrize("number", [math.nan, math.inf, -math.inf])
def test_what_is_no_json_number_is_not_written(number: float) -> None:
    with pytest.raises(EvaluationError, match="NaN"):
        json_text.write([number])
    with pytest.raises(EvaluationError, match="NaN"):
        json_text.from_value(of_double(number))


@pytest.mark.parametrize(
    ("value", "member"),
    [
        (NULL, None),
        (of_int(1), 1),
        (of_double(1.0), 1.0),
        (VariableValue(bool=False), False),
        (of_str("a"), "a"),
        (VariableValue(json_obj='{"a": [1]}'), {"a": [1]}),
        (VariableValue(json_arr="[1, 2.0]"), [1, 2.0]),
        (of_bytes(b"\x00\xff"), "AP8="),
        (VariableValue(wf_run_id=WfRunId(id="c", parent_wf_run_id=WfRunId(id="p"))), "p_c"),
        (VariableValue(utc_timestamp={"seconds": 0}), "1970-01-01T00:00:00Z"),
    ],
)
def test_a_value_becomes_a_member(value: VariableValue, member: Json) -> None:
    assert json_text.identical(json_text.from_value(value), member)


def test_structs_and_maps_become_objects_and_arrays_lists() -> None:
    entries = [Map.Entry(key=of_int(2), value=NULL), Map.Entry(value=of_int(1))]
    nested = VariableValue(array=Array(items=[VariableValue(map=Map(entries=entries))]))
    assert json_text.from_value(struct("person", name=of_str("Ada"), about=nested)) == {
        "about": [{"2": None, "null": 1}],
        "name": "Ada",
    }


def test_malformed_json_inside_the_machine_is_an_evaluation_error() -> None:
    with pytest.raises(EvaluationError, match="Malformed"):
        json_text.document(VariableValue(json_obj="{"))


@pytest.mark.parametrize(
    ("a", "b", "equal", "identical"),
    [
        (1, 1.0, True, False),
        (1, True, False, False),
        (0, False, False, False),
        (0, None, False, False),
        ([1, 2], [2, 1], False, False),
        ([1], [1, 2], False, False),
        ({"a": 1, "b": [2.0]}, {"b": [2], "a": 1}, True, False),
        ({"a": 1, "b": 2}, {"b": 2, "a": 1}, True, True),
        ({"a": 1}, {"a": 1, "b": 2}, False, False),
        ("1", 1, False, False),
        (2**53 + 1, 2.0**53, False, False),
    ],
)
def test_deep_equality(a: Json, b: Json, equal: bool, identical: bool) -> None:
    assert json_text.equal(a, b) == json_text.equal(b, a) == equal
    assert json_text.identical(a, b) == json_text.identical(b, a) == identical


@given(DOCUMENTS)
def test_a_document_survives_its_text(document: Json) -> None:
    assert json_text.identical(json_text.parse(json_text.write(document)), document)


@given(DOCUMENTS)
def test_a_document_survives_as_a_value(document: Json) -> None:
    assert json_text.identical(json_text.from_value(json_text.to_value(document)), document)


@given(st.text(alphabet='{}[]",:\\u0129.eE-+ntrfalsuNd8 \n', max_size=40))
def test_a_text_is_parsed_or_refused_and_nothing_else(text: str) -> None:
    try:
        document = json_text.parse(text)
    except ValueError:
        return
    assert not text or json_text.identical(document, json.loads(text, parse_int=_int64))


def _int64(digits: str) -> int | float:
    return int(digits) if -(2**63) <= int(digits) < 2**63 else float(digits)


PIECES = [
    *'[]{}",: \\\n<é',
    *('"a":', '"a":1,', "null", "-0", "1.50", "1e2", "12345678.5", "0.0001", "1e999", "NaN", "9" * 19, "9" * 18),
    *("\\u0022", '\\"', "\\ud800", "\\ud83d\\ude00", "\\u003c", "\\/", "[" * JSON_DEPTH_MAX),
]


def outcome(work, argument):
    try:
        return work(argument)
    except (ValueError, EvaluationError) as error:
        return type(error), str(error)


def slowly(work, text):
    """The outcome with the standard library's parser and the serialiser in Python."""
    with patch.object(json_text, "_read_quickly", lambda text: None):
        return outcome(work, text)


@pytest.mark.slow
def test_the_quick_parser_agrees_on_every_character_and_on_numbers():
    random = Random(2)
    characters = [chr(code) for code in (*range(0xD800), *range(0xE000, 0x10000), 0x10FFFF) if chr(code) != '"']
    floats = [round(10 ** random.uniform(-3, 6.99), random.randrange(3, 20)) for _ in range(5_000)]
    integers = [sign * 10**digits + step for sign in (1, -1) for digits in range(18) for step in (-1, 0, 1)]
    for document in (characters, dict.fromkeys(characters), floats, integers, [2**63 - 1, -(2**63), 0.001, -0.0]):
        for text in (json.dumps(document), json.dumps(document, ensure_ascii=False)):
            assert json_text._read_quickly(text) is not None
            assert (stored := json_text.normalise(text)) == slowly(json_text.normalise, text)
            assert json_text.identical(json_text.parse_stored(stored), document)


@pytest.mark.slow
def test_the_quick_parser_changes_no_result_and_no_error():
    random, deep = Random(1), "[" * (JSON_DEPTH_MAX - 1) + '"]", 1' + "]" * (JSON_DEPTH_MAX - 1)
    for _ in range(6_000):
        text = random.choice(('{"a": [1, 2.5, "x"], "b": {"a": "[y"}}', '[1,{"a":0.5},""]', f"[{deep}, []]"))
        for _ in range(random.randrange(3)):
            start = random.randrange(len(text))
            text = text[:start] + random.choice(PIECES) + text[start + random.randrange(2) :]
        assert outcome(json_text.normalise, text) == slowly(json_text.normalise, text)
        assert repr(outcome(json_text.parse, text)) == repr(slowly(json_text.parse, text))
        skeleton = re.sub(r'"(?:[^"\\]|\\.)*"?|[^][{}"]', "", text, flags=re.DOTALL)
        is_too_deep = max(accumulate(1 if each in "[{" else -1 for each in skeleton), default=0) > JSON_DEPTH_MAX
        assert ("nested" in str(outcome(json_text.parse, text))) == is_too_deep


@given(DOCUMENTS)
def test_a_stored_document_is_parsed_like_any_other(document):
    assert json_text.identical(json_text.parse_stored(json_text.write(document)), document)


@given(DOCUMENTS | st.lists(st.floats()))
def test_a_tree_is_written_like_any_document(document):
    assert outcome(json_text.write_tree, document) == outcome(json_text.write, document)


@pytest.mark.parametrize("number", ["1.5", "0.0005", "1E7", "2e-4", "9999999.99999999999", "12345678.5"])
def test_a_float_has_one_stored_form_in_a_long_text_and_a_short_one(number):
    padding = f'"{"x" * 60_000}",'
    assert json_text.normalise(f"[{padding}{number}]").replace(padding, "") == json_text.normalise(f"[{number}]")
