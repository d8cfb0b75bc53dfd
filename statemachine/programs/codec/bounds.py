"""Checks the bounds of a packed value on its JSON, so that it can stay packed.

A test gets only a document that has matched its type's pattern. If it fails, decoding the value names the cause.
"""

from collections.abc import Callable, Collection, Iterable
from decimal import Decimal
from typing import Any

from konik.api.programs.constraints import NUMBERS, RELATIONS, like
from konik.statemachine.programs.codec.choices import UnionType
from konik.statemachine.programs.codec.containers import ArrayType, DictType
from konik.statemachine.programs.codec.messages import Document
from konik.statemachine.programs.codec.models import CheckedType
from konik.statemachine.programs.codec.scalars import ScalarType
from konik.statemachine.programs.codec.wire_type import LAX, PYDANTIC, WireType
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import Meter
from konik.statemachine.yielding import paced

Test = Callable[[Document], bool]


def test_of(checked: WireType, meter: Meter) -> Test | None:
    """Returns None unless all bounds are of a number or a length."""
    assert isinstance(checked, CheckedType)
    inner = checked.inner
    inner = inner.members[0] if isinstance(inner, UnionType) and len(inner.members) == 1 else inner
    kind: Any = inner.kind if isinstance(inner, ScalarType) else None
    is_sized = kind is str or isinstance(inner, ArrayType | DictType)
    if not is_sized and kind not in NUMBERS:
        return None
    measure, relations = len if is_sized else kind, []
    for relation, of, document in checked.constraints:
        try:
            bound = of.read(document, meter, PYDANTIC, LAX)
            is_number = type(bound) in NUMBERS and Decimal(bound).is_finite()
            if not is_number or relation.endswith("_length") != is_sized:
                return None
            relations.append((RELATIONS[relation], like(0 if is_sized else kind(0), bound)))
        except Raised, OverflowError:
            return None

    def test(document: Document) -> bool:
        if document is not None:
            measured = measure(document)
            for satisfies, bound in relations:
                if not satisfies(measured, bound):
                    return False
        return True

    return test


def of_each(test: Test | None) -> Test | None:
    """Returns the test of a list or a dict whose items have this one."""
    return test and (lambda document: all(map(test, paced(_items(document)))))


def _items(document: Document) -> Collection[Document]:
    items: Collection[Document] = document.values() if type(document) is dict else document
    return items


def of_parts(tests: Iterable[tuple[str | int, Test | None]]) -> Test | None:
    """Returns the test of an object or a tuple, from those of its keys or positions."""
    known = [(key, each) for key, each in tests if each]

    def test(document: Document) -> bool:
        for key, passes in known:
            if (type(key) is int or key in document) and not passes(document[key]):
                return False
        return True

    return test if known else None
