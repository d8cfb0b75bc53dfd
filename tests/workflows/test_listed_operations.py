"""Every operation in the tables of docs/reference/programs.md compiles, and gives Python's result."""

import re

import pytest

from konik.testing import Cluster
from tests.samples import sample
from tests.workflows.generated.examples import ARGUMENTS, FUNCTIONS, MODULE, RECEIVERS, table, use_of
from tests.workflows.shop import release

SPELLED_OTHERWISE = {"konik.has_own": "hasattr(", "shuffle": "shuffled(", "time.time": "clock.time("}

MENTIONED = {"dict", "tuple", "repr", "week", "__name__", "mode", "include", "exclude", "exclude_none", "indent"}
"""Words in the table of members that are classes or keywords, or that `USES` covers with another member."""


def assert_same_as_python(examples, directory):
    """An example is a pair: the source of `v`, and an expression. Both are compared, because `v` may change."""
    body = "\n".join(f"    v = {value}\n    found.append(repr((({use}), v)))" for value, use in examples)
    listed = release(MODULE.format(body=body), directory).listed
    actual = Cluster(listed).start(listed, *ARGUMENTS).result
    assert list(zip(examples, actual, strict=True)) == list(zip(examples, listed(*ARGUMENTS), strict=True))


@pytest.mark.parametrize(("group", "names"), sample(table("Group").items(), every=3), ids=table("Group"))
def test_every_listed_function_gives_pythons_result(group, names, tmp_path):
    examples = re.split(r"; |\n +", FUNCTIONS[group].strip())
    for name in names:
        spelled = re.escape(SPELLED_OTHERWISE[name]) if name in SPELLED_OTHERWISE else rf"\b{name}[(=]"
        assert re.search(spelled, FUNCTIONS[group]), f"{name} has no example"
    assert_same_as_python([("None", each) for each in examples], tmp_path)


@pytest.mark.parametrize(("title", "names"), sample(table("Class").items(), every=6), ids=table("Class"))
def test_every_listed_member_gives_pythons_result(title, names, tmp_path):
    scope = vars(release(MODULE.format(body=""), tmp_path)) | dict(zip("nxs", ARGUMENTS, strict=True))
    examples, used = [], set()
    for source in RECEIVERS[title]:
        value = eval(source, scope)
        for name in (each for each in names if each == "%" or hasattr(value, each)):
            examples.append((source, use_of(value, name)))
            used.add(name)
    assert set(names) - used <= MENTIONED
    assert_same_as_python(examples, tmp_path)
