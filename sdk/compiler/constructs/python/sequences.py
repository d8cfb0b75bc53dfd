"""Lets the sequence patterns of `match` accept a deque.

Only a workflow that makes a deque can meet one. A move compares the programs of all others with those of stored
versions, so the patterns are widened once the whole workflow is translated.
"""

from dataclasses import dataclass

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.translation.translator import Translator

_DEQUE = "collections.deque"


@dataclass
class _Widenable(ir.Wrapper):
    with_deques: tree.Expression


def is_sequence(subject: tree.Expression) -> tree.Expression:
    classes = "list", "tuple", "range"
    return _Widenable(tree.IsInstance(subject, classes), tree.IsInstance(subject, (*classes, _DEQUE)))


def sliced(subject: tree.Expression, bounds: tree.SliceIndex) -> tree.Expression:
    """The items for a starred name. A deque has no slices."""
    return _Widenable(tree.Item(subject, bounds), tree.Item(ir.call("list", subject), bounds))


def admit_deques(to: Translator) -> None:
    if any(each.name == _DEQUE for each in walker.find(to.bodies(), tree.BuiltInCall)):
        for each in walker.find(to.bodies(), _Widenable):
            each.code = each.with_deques
