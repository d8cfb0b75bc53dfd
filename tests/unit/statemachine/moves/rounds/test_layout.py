"""No comment and no formatting changes a verdict."""

import ast
import re
from random import Random

import pytest

from konik.statemachine.moves.analysis.rounds.comparison import compare
from tests.fuzzing import FIRST_SEED
from tests.samples import sample
from tests.unit.statemachine.moves.rounds.edits import EDITS
from tests.unit.statemachine.moves.rounds.plans import plan_of, summary

COMMENTS = ("  # changed", "  # if x: for y in z", "  # def flow(", "", "")
_SIMPLE = re.compile(r" +(?!@)\S.*[^:]")


def reformatted(source, random):
    """Adds comments, blank lines and parentheses, and breaks and joins lines. The syntax tree stays the same."""
    lines = []
    for line in ast.unparse(ast.parse(source)).splitlines():
        is_sibling = lines and re.match(" *", line)[0] == re.match(" *", lines[-1])[0]
        if is_sibling and _SIMPLE.fullmatch(line) and _SIMPLE.fullmatch(lines[-1]) and random.random() < 0.3:
            lines[-1] += f"; {line.strip()}"
        else:
            lines.append(line)
    text = ""
    for line in lines:
        if random.random() < 0.4:
            line = re.sub(r"^( *(?:if|elif|while|for \w+ in)) (.*):$", r"\1(\2):", line)
        if random.random() < 0.4:
            line = re.sub(r"^( *)([^'\"(]*\()", r"\1\2\n\1    ", line)
        text += line + random.choice(COMMENTS) + random.choice(("\n", "\n", "\n\n"))
    assert ast.dump(ast.parse(text)) == ast.dump(ast.parse(source))
    return text


def verdict(old, new):
    """Returns all that a plan decides or says, also after each `set`, without the numbers of lines."""
    compared, found = compare(plan_of(old), plan_of(new)), []
    for loop in compared.loops.values():
        for each in (loop, *(loop.after_set([name]) for name in (loop.carry.overrides if loop.carry else ()))):
            remarks = each.obstacles or (*each.carry.consents, *each.carry.notes)
            found += summary(each), {re.sub(r"(flows\.py:\d+( or )?)+", "", it.text) for it in remarks}
            found.append(each.carry and (each.carry.target, each.carry.unbound, each.carry.renamed))
    return found, compared.has_no_loop


@pytest.mark.sampled(8)
@pytest.mark.parametrize("name", sample(EDITS, every=40))
@pytest.mark.filterwarnings("ignore:.*can still lose after")
def test_the_layout_of_either_version_changes_nothing(name):
    random, (old, new) = Random(f"{FIRST_SEED} {name}"), map(EDITS[name].source, (False, True))
    assert verdict(reformatted(old, random), reformatted(new, random)) == verdict(old, new)
