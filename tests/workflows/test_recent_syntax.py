"""What Python 3.14 and 3.15 have added gives Python's result in a workflow, or is refused with its line."""

import textwrap

import pytest

from konik.sdk import WorkflowSyntaxError
from tests.workflows.python import both_outcomes, module_of

PROGRAM = """
from collections import Counter
from datetime import datetime
from konik.sdk import parallel, task, workflow

RATES = frozendict(low=1, high=2)
MISSING = sentinel("MISSING")

@task
def pair(number: int) -> list[int]:
    return [number, number]

HANDLERS = frozendict(a=pair)

def or_zero(number=MISSING):
    return 0 if number is MISSING else number

@workflow
def flow(numbers: list[int], text: str):
"""


@pytest.mark.parametrize(
    "body",
    [
        "try:\n    int(text)\nexcept KeyError, ValueError:\n    return 2",
        "match numbers[0]:\n    case +1:\n        return 1",
        "def first(items: Undefined) -> Undefined:\n    return items[0]\nreturn first(numbers)",
        "return RATES['high'] + or_zero()",
        "return {numbers[0]} ^ {2}, numbers[0] ^ 3",
        "return RATES[text]",
        "return RATES.get(text, 0), list(RATES.items()), text in RATES, repr(RATES), repr(frozendict())",
        "kept = frozendict(RATES, a=numbers)\npair(1)\nreturn repr(kept), kept == {**kept}, dict(kept)",
        "rates = same = RATES\nrates |= {text: 3}\nreturn repr([rates, same, {text: 1} | rates])",
        "return {frozendict(a=text, b=1): 1}[frozendict(b=1.0, a=text)]",
        "return {frozendict(a=numbers): 1}",
        "rates = frozendict(a=text)\nreturn [isinstance(rates, dict), isinstance(rates, frozendict)]",
        "rates = frozendict(a=text)\nrates[text] = 1",
        "rates = frozendict(a=text)\ndel rates[text]",
        "rates = frozendict(a=text)\nrates.pop(text)",
        "return frozendict({text: numbers})",
        "return HANDLERS[text](1)",
        "return [*pair(number) for number in numbers if number], sorted({*text for _ in numbers})",
        "return [*pair(number) for number in parallel(numbers)]",
        "return {**{text: pair(number)} for number in parallel(numbers)}",
        "return {**{text: number, str(number): 0} for number in numbers}",
        "return sum(*[number, 1] for number in numbers), any(*pair(number) for number in numbers)",
        "return [*[*[a, b] for a in numbers] for b in numbers], [*(a for a in numbers) for _ in text]",
        "return [*number for number in numbers]",
        "return {**[(text, number)] for number in numbers}",
    ],
)
def test_it_gives_the_result_of_python(body):
    found, expected = both_outcomes(PROGRAM + textwrap.indent(body, "    "), "([1, 2], 'a')")
    assert found == expected


@pytest.mark.parametrize(
    ("value", "reason"),
    [
        ("t'{text}'", "t-string"),
        ("{text: 1}.get('b', MISSING)", "sentinel"),
        ("list(map(max, numbers, numbers, strict=True))", "strict"),
        ("f'{numbers[0] / 7:,.6_f}'", "fraction"),
        ("format(numbers[0] / 7, '._f')", "fraction"),
        ("Counter(numbers) ^ Counter(text)", "counters"),
        ("bytes.fromhex(b'61')", "fromhex"),
        ("datetime.strptime(text, '%m-%d')", "without a year"),
    ],
)
def test_it_is_refused_with_its_line(value, reason):
    with pytest.raises(WorkflowSyntaxError, match=reason) as refusal:
        module_of(f"{PROGRAM}    return {value}").flow.compile()
    assert refusal.value.lineno == PROGRAM.count("\n") + 1


def test_the_source_of_a_version_lists_the_value_that_it_reads_from_a_frozendict():
    request = module_of(f"{PROGRAM}    return RATES['high']").flow.compile()
    (constants,) = (source.text for source in request.sources if source.name == "constants")
    assert constants.startswith("RATES['high'] = 2  #")
